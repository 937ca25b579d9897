package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.logical.SlotExtension;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Machine;
import pgreplica.clustertests.support.OnMachines;
import pgreplica.clustertests.support.OperatorCertificate;
import pgreplica.clustertests.support.Readme;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.run.Exec;

/**
 * migration.md, line by line, while a client writes. The machines run systemd, and what managed the servers before is
 * the real program. It comes out of packages that ./dev cluster-tests fetches and that this machine need not have
 * installed.
 */
@Tag("cluster")
@Tag("long")
@Timeout(900)
class MigrationTest extends OnMachines {
    private static final String DATA = "/var/lib/postgresql/15/main";
    private static final String REPMGR = "repmgr -f /etc/postgresql/15/main/repmgr.conf ";
    private static final String SUBSCRIBER = "psql -h /tmp -p 5440 -XAtc ";
    private static final String PARAMETERS = "{wal_level: logical, archive_mode: \"on\", "
            + "archive_command: \"cp %p /tmp/archived.%f\"}";
    private static final String SYNCHRONOUS_STANDBYS = "select count(*) from pg_stat_replication "
            + "where sync_state = 'sync' and application_name ~ '^db'";

    /** A client that notes each acknowledged commit in a file. */
    private static final String WRITER = """
            while [ ! -e /tmp/stop ]; do
                i=$((i + 1))
                psql -qXAtc "insert into ledger values ($i)" \\
                    "postgresql://client@db1,db2,db3/postgres?target_session_attrs=read-write&connect_timeout=2" &&
                    echo $i >>/tmp/acknowledged
                sleep 0.1
            done
            touch /tmp/stopped
            """;

    @Test
    @Guards({P7, P11})
    void fromPlainReplicationAndBack() throws IOException {
        bootMachines();
        for (var machine : machines) asDistributionsLeaveIt(machine);
        var db1 = machines.getFirst();
        append(db1, "pg_hba.conf", List.of("host replication plain 10.0.0.0/24 trust"));
        asPostgres(db1, "psql -c \"alter system set listen_addresses = '*'\" -c 'create role plain login replication'"
                + " -c \"alter system set shared_preload_libraries = 'auto_explain', '\\$libdir/pg_stat_statements'\"");
        asRoot(db1, "systemctl restart postgresql");
        for (var standby : standbys())
            asRoot(standby,
                    "pg_ctlcluster 15 main stop && rm -rf " + DATA + " && runuser -u postgres -- pg_basebackup -R -C"
                            + " -S standby_" + standby.name().charAt(2) + " -h db1 -U plain -D " + DATA
                            + " && pg_ctlcluster 15 main start");

        var writer = startWriter();
        adopt(restart(), "standby_2", "standby_3");
        aRestartBySystemdHandsOver(writer);
        assertNothingWasLost(writer);
        backToPlainReplication();
        for (var machine : machines) {
            assertThat(ask(machine, "show shared_preload_libraries"))
                    .isEqualTo("auto_explain, \"$libdir/pg_stat_statements\"");
            assertThat(ask(machine, "select count(*) from pg_replication_slots")).isEqualTo("0");
        }
        assertThat(asPostgres(db1, Readme.installation().found())).as("once more")
                .contains("This server, db1, keeps its data");
    }

    @Test
    @Guards({P7, P11})
    void fromPatroniAndBack() throws IOException {
        bootMachines();
        installManagers();
        for (var machine : machines)
            asRoot(machine,
                    ("install -d -o postgres -g postgres -m 2775 /run/postgresql && systemd-run --quiet --unit dcs"
                            + " etcd --name NAME --data-dir /tmp/etcd --initial-cluster-state new"
                            + " --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://NAME:2380"
                            + " --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://NAME:2379"
                            + " --initial-cluster db1=http://db1:2380,db2=http://db2:2380,db3=http://db3:2380")
                            .replace("NAME", machine.name()));
        for (var machine : machines) {
            asRoot(machine, "printf 'etcd3:\\n  hosts: db1:2379,db2:2379,db3:2379\\n' >/etc/patroni/dcs.yml"
                    + " && sed -i 's/loop_wait: 10/loop_wait: 2/; s/retry_timeout: 10/retry_timeout: 3/'"
                    + " /etc/patroni/config.yml.in && pg_createconfig_patroni --network=10.0.0.0/24 --hostip="
                    + network.addressOf(machine.name().charAt(2) - '0') + " 15 main");
            asRoot(machine,
                    "sed -i '/^      pg_hba:/a\\      - host postgres client,replicator,postgres 10.0.0.0/24 trust' "
                            + "/etc/patroni/15-main.yml");
            asRoot(machine, "sed -i 's|^      parameters:|& " + PARAMETERS + "|' /etc/patroni/15-main.yml");
            asRoot(machine, "echo 'tags: {nofailover: " + machine.name().equals("db3")
                    + "}' >>/etc/patroni/15-main.yml && systemctl enable --now patroni@15-main");
            awaitRunning(machine);
        }

        var db1 = machines.getFirst();
        var edit = "patronictl -c /etc/patroni/15-main.yml edit-config --force";
        asRoot(db1, edit + " -s synchronous_mode=true -s synchronous_mode_strict=true");
        awaitAnswer(db1, SYNCHRONOUS_STANDBYS, "1");
        ask(db1, "create publication everything for tables in schema public");
        asRoot(db1, edit
                + " -s 'slots={barman: {type: physical}, cdc: {type: logical, database: postgres, plugin: pgoutput}}'");
        // Patroni does not copy it to a member with the tag nofailover.
        for (var machine : machines.subList(0, 2))
            awaitAnswer(machine, "select count(*) from pg_replication_slots where slot_name = 'cdc'", "1");
        var writer = startWriter();
        subscribe();
        awaitSubscriber();

        var page = Recipe.blocksIn("migration.md", "From Patroni");
        var proxied = new BehindHaproxy(this, writer);
        proxied.awaitServed();
        int failures = proxied.failures().size();
        asRoot(db1, page.get(0).getFirst());
        assertThat(ask(db1, "select count(*) from pg_stat_replication where application_name ~ '^db'"))
                .as("the servers go on").isEqualTo("2");
        for (var machine : machines.subList(0, 2))
            assertThat(ask(machine, "select slot_name from pg_replication_slots where slot_type = 'logical'"))
                    .as("the logical slots that Patroni leaves on " + machine.name()).isEqualTo("cdc");
        SlotExtension.build(version, home.resolve("shared/slots"));
        for (var machine : machines) {
            asRoot(machine, "cp /shared/slots/pg_failover_slots.so /usr/lib/postgresql/15/lib");
            append(machine, "postgresql.base.conf", page.get(1));
            append(machine, "postgresql.base.conf", SlotExtension.settings().stream()
                    .map(line -> line.replace("=replicator", "=node_replicator")).toList());
        }
        append(machines.getLast(), "postgresql.base.conf", List.of("pg_replica.priority = 0"));
        assertThat(foundAndJoin()).contains(filledIn("echo auto > /etc/postgresql/15/main/start.conf"));
        proxied.awaitServed();
        assertThat(proxied.failures()).as("until the restarts, however long that is").hasSize(failures);
        withSsh(String.join("\n", page.get(2)));
        proxied.awaitServed();
        proxied.stop();
        finishAdoption("db2", "db3");
        startsAtBoot(machines.get(1));
        aRestartBySystemdHandsOver(writer);
        awaitSubscriber();
        assertThat(asRoot(db1, "cat /var/log/postgresql/*")).as("nofailover").contains("following db2")
                .doesNotContain("following db3");
        for (var machine : machines)
            awaitAnswer(machine, "select count(*) from pg_replication_slots where slot_name in ('cdc', 'barman')", "2");
        awaitOutput(db1, "ls /tmp/archived." + ask(db1, "select pg_walfile_name(pg_switch_wal())"));

        backToPlainReplication();
        awaitRows(writer, 20);
        backToPatroni();
        assertNothingWasLost(writer);
        awaitSubscriber();
        assertThat(ask(db1, "select count(*) from ledger where waits_for = ''")).as("asynchronous commits")
                .isEqualTo("0");
    }

    @Test
    @Guards({P7, P11})
    void fromRepmgr() throws IOException {
        bootMachines();
        installManagers();
        for (var machine : machines) {
            asDistributionsLeaveIt(machine);
            append(machine, "postgresql.conf",
                    List.of("listen_addresses = '*'", "shared_preload_libraries = 'repmgr'"));
            append(machine, "pg_hba.conf", List.of("host repmgr,replication repmgr 10.0.0.0/24 trust"));
            append(machine, "repmgr.conf", List.of("node_id=" + machine.name().charAt(2), "node_name=" + machine.name(),
                    "conninfo='host=" + machine.name() + " user=repmgr dbname=repmgr connect_timeout=2'",
                    "data_directory='" + DATA + "'", "pg_bindir='/usr/lib/postgresql/15/bin'",
                    "use_replication_slots=yes", "failover=automatic",
                    "promote_command='" + REPMGR + "standby promote'",
                    "follow_command='" + REPMGR + "standby follow --upstream-node-id=%n'"));
            asRoot(machine, "printf 'REPMGRD_ENABLED=yes\\nREPMGRD_CONF=/etc/postgresql/15/main/repmgr.conf\\n'"
                    + " >/etc/default/repmgrd && systemctl daemon-reload && systemctl restart postgresql");
        }
        asPostgres(machines.getFirst(),
                "createuser -s repmgr && createdb -O repmgr repmgr && " + REPMGR + "primary register");
        for (var standby : standbys()) {
            asRoot(standby, "pg_ctlcluster 15 main stop");
            asPostgres(standby, REPMGR + "-h db1 -U repmgr -d repmgr --force standby clone");
            asRoot(standby, "pg_ctlcluster 15 main start");
            asPostgres(standby, REPMGR + "standby register");
        }
        for (var machine : machines) asRoot(machine, "systemctl enable repmgrd && systemctl start repmgrd");
        Await.condition("repmgrd watches all three", LIMIT, () -> machines.getFirst()
                .attempt("postgres", "/", filledIn(REPMGR + "service status | grep -c ' running | [0-9]'")).output()
                .strip()
                .equals("3"), this::logs);

        var writer = startWriter();
        for (var machine : machines)
            Recipe.blocksIn("migration.md", "From repmgr").getFirst().forEach(line -> asRoot(machine, line));
        adopt(restart(), "repmgr_slot_2", "repmgr_slot_3");
        assertNothingWasLost(writer);
    }

    private void bootMachines() throws IOException {
        assumeThisIsADebianWithItsServer();
        startMachinesWithSystemd();
        offerPackage();
    }

    /** Installs only the files of the other failover managers: none of them is to start by itself. */
    private void installManagers() throws IOException {
        var packages = root.resolve("build/managers");
        assumeTrue(Files.isDirectory(packages), "the packages of Patroni, etcd and repmgr could not be fetched");
        Exec.run(List.of("cp", "-r", packages.toString(), home.resolve("shared").toString()));
        for (var machine : machines)
            asRoot(machine, "rm -rf /etc/postgresql/* /var/lib/postgresql/* /var/log/postgresql/*;"
                    + " for package in /shared/managers/*.deb; do dpkg-deb --fsys-tarfile $package"
                    + " | tar -x --keep-directory-symlink -C / || exit 1; done; systemctl daemon-reload");
    }

    private List<Machine> standbys() {
        return machines.subList(1, 3);
    }

    private void awaitRunning(Machine machine) {
        Await.condition("Patroni runs the server of " + machine.name(), LIMIT,
                () -> machine.attempt("root", "/", filledIn("patronictl -c /etc/patroni/15-main.yml list")).output()
                        .lines()
                        .anyMatch(line -> line.contains(" " + machine.name() + " ") && line.contains("running")),
                () -> machine.attempt("root", "/", "journalctl -n 30 -u 'patroni@*'").output() + logs());
    }

    private static List<String> restart() throws IOException {
        return Recipe.blocksIn("migration.md", "From plain streaming replication").get(3);
    }

    /** The way that is common to all. */
    private void adopt(List<String> restart, String... slots) throws IOException {
        foundAndJoin();
        for (var machine : machines.reversed()) restart.forEach(line -> asRoot(machine, line));
        finishAdoption(slots);
    }

    private static List<String> commonSteps() throws IOException {
        return Recipe.blocksIn("migration.md", "From plain streaming replication").stream().map(List::getFirst)
                .toList();
    }

    /** Returns the answer of found(). */
    private String foundAndJoin() throws IOException {
        var page = commonSteps();
        var db1 = machines.getFirst();
        for (var machine : machines) machine.run("root", "/shared", filledIn(page.get(0)));
        var answer = asPostgres(db1, page.get(1));
        var arguments = answer.replaceAll("(?s).*pg_replica.join\\((.*?)\\).*", "$1");
        for (var standby : standbys())
            awaitOutput(standby,
                    Readme.typing(Readme.secretIn(answer), page.get(2).replace("'db1, db2, db3'", arguments)));
        return answer;
    }

    private void finishAdoption(String... slots) throws IOException {
        var page = commonSteps();
        var db1 = machines.getFirst();
        Await.condition("two standbys stream", LIMIT, () -> isWhole(db1), this::logs);
        for (var slot : slots) asPostgres(db1, page.get(4).replace("standby_2", slot));
        for (var machine : machines) {
            assertThat(asRoot(machine, "systemctl is-active postgresql@15-main")).isEqualTo("active");
            assertThat(asRoot(machine, "cat /var/log/postgresql/*")).as("what " + machine.name() + " did")
                    .doesNotContain("cloning from").doesNotContain("rewinding to");
            assertThat(ask(machine, "select setting, problem from pg_replica.check() where not ok"
                    + " and problem !~ '^db3 lacks 1 '"))
                    .as(() -> "but for the copy that Patroni did not make\n" + logs()).isEmpty();
        }
    }

    /** Runs a script whose "ssh" enters the machines, which have no SSH server. */
    private void withSsh(String script) {
        var ssh = new StringBuilder("ssh() { case $1 in ");
        for (var machine : machines) ssh.append("root@%s) pid=%d ;; ".formatted(machine.name(), machine.first()));
        ssh.append("*) exit 1 ;; esac; nsenter -t $pid -m -p -n -i -u -r -w"
                + " env -i PATH=/usr/bin:/bin sh -c \"$2\" || exit; }\n");
        var result = Exec.attempt(List.of("sh", "-c", ssh + filledIn(script)), Map.of(), "", LIMIT.multipliedBy(2));
        assertThat(result.ok()).as(() -> result.output() + logs()).isTrue();
    }

    private void startsAtBoot(Machine migrated) throws IOException {
        var fix = "select fix from pg_replica.check() where setting = 'start.conf' and not ok";
        var standby = reboot(migrated);
        assertThat(runsAfterBoot(standby)).isTrue();
        asRoot(standby, "echo manual >/etc/postgresql/15/main/start.conf");
        var command = ask(standby, fix).replace("Run as root: ", "");
        standby = reboot(standby);
        assertThat(runsAfterBoot(standby)).as("as Patroni left it").isFalse();
        asRoot(standby, command);
        standby = reboot(standby);
        assertThat(runsAfterBoot(standby)).isTrue();
        assertThat(ask(standby, fix)).isEmpty();
        Await.condition("two standbys stream", LIMIT, () -> isWhole(machines.getFirst()), this::logs);
    }

    /** Starts the database's services that are enabled. All other enabled ones are those of the testing machine. */
    private boolean runsAfterBoot(Machine machine) {
        asRoot(machine, "for unit in postgresql@15-main postgresql patroni@15-main; do"
                + " [ $(systemctl is-enabled $unit) != enabled ] || systemctl start $unit; done"
                + " && ! systemctl is-active patroni@15-main");
        return machine.attempt("root", "/", filledIn("systemctl is-active postgresql@15-main")).ok();
    }

    /** Afterwards db1 is the primary again. */
    private void aRestartBySystemdHandsOver(Machine client) {
        var db1 = machines.getFirst();
        asRoot(db1, "systemctl restart postgresql@15-main");
        awaitRows(client, 20);
        assertThat(asRoot(db1, "cat /var/log/postgresql/*")).contains("the server is told to stop: switching over",
                "shutting PostgreSQL down, so that its WAL ends where the next primary takes over");
        awaitOutput(db1, "psql -XAtc \"select pg_replica.switchover('db1')\"");
        Await.condition("two standbys stream", LIMIT, () -> isWhole(db1), this::logs);
    }

    private Machine startWriter() throws IOException {
        var db1 = machines.getFirst();
        ask(db1, "create table ledger (i int, waits_for text default current_setting('synchronous_standby_names')); "
                + "create role client login replication; grant all on ledger to client");
        for (var machine : machines) {
            append(machine, "pg_hba.conf", List.of("host postgres client 10.0.0.0/24 trust"));
            asPostgres(machine, "psql -c 'select pg_reload_conf()'");
        }
        Files.writeString(home.resolve("shared/writer"), WRITER);
        var client = machines.getLast();
        client.run("postgres", "/", "setsid sh /shared/writer >/tmp/said 2>&1 </dev/null &");
        awaitRows(client, 20);
        return client;
    }

    private void awaitRows(Machine client, int more) {
        int before = rows(client);
        Await.condition(more + " more rows are acknowledged", LIMIT, () -> rows(client) >= before + more,
                () -> client.run("root", "/", "tail /tmp/said") + logs());
    }

    private static int rows(Machine client) {
        return Integer.parseInt(client.run("postgres", "/", "touch /tmp/acknowledged && wc -l </tmp/acknowledged"));
    }

    private void assertNothingWasLost(Machine client) {
        awaitRows(client, 20);
        client.run("postgres", "/", "touch /tmp/stop");
        Await.condition("the writer ends", LIMIT, () -> client.attempt("postgres", "/", "test -e /tmp/stopped").ok(),
                this::logs);
        var acknowledged = client.run("postgres", "/", "cat /tmp/acknowledged").lines().toList();
        assertThat(asPostgres(machines.getFirst(), "psql -XAtc 'select i from ledger'").lines())
                .containsAll(acknowledged);
    }

    private void backToPlainReplication() throws IOException {
        var page = Recipe.blocksIn("runbooks.md", "Return to plain streaming replication").stream()
                .map(block -> String.join("\n", block)).toList();
        var db1 = machines.getFirst();
        var user = ask(db1, "show pg_replica.replication_user");
        for (var standby : standbys()) asPostgres(standby, page.get(0));
        var certificate = Recipe.blocksIn("runbooks.md", OperatorCertificate.HEADING);
        for (var machine : machines) {
            if (!ask(machine, "select count(*) from pg_file_settings where name = 'ssl'").equals("0")) continue;
            asPostgres(machine, String.join("\n", certificate.get(0)));
            append(machine, "postgresql.conf", certificate.get(1));
        }
        for (var machine : machines.reversed()) asRoot(machine, page.get(1));
        for (var machine : machines) {
            asPostgres(machine, page.get(2));
            asPostgres(machine,
                    "sed -Ei '/^pg_replica[.]|standby_slot_names/d; /^shared_preload/s/, pg_replica|pg_replica, //' "
                            + "/etc/postgresql/15/main/postgresql*.conf "
                            + DATA + "/postgresql.auto.conf");
            asPostgres(machine,
                    "cat >>" + DATA + "/postgresql.auto.conf <<'END'\n"
                            + page.get(3).replace("=db2", "=" + machine.name()).replace("=replicator", "=" + user)
                            + "\nEND");
        }
        asPostgres(db1, page.get(4));
        for (var machine : machines) asRoot(machine, page.get(5));
        awaitAnswer(db1, "select count(*) from pg_stat_replication where sync_state = 'quorum'", "2");
        for (var machine : machines) asPostgres(machine, page.get(6));
        asPostgres(db1, page.get(7));
        asPostgres(db1, "psql -c 'create view afterwards as select * from ledger'");
        for (var standby : standbys()) awaitAnswer(standby, "select pg_is_in_recovery() from afterwards limit 1", "t");
    }

    private void backToPatroni() throws IOException {
        var page = Recipe.blocksIn("migration.md", "Go back");
        var db1 = machines.getFirst();
        for (var machine : machines) {
            page.get(0).forEach(line -> asRoot(machine, line));
            awaitRunning(machine);
        }
        asRoot(db1, page.get(1).getFirst());
        for (var machine : machines) asPostgres(machine, page.get(2).getFirst());
        awaitAnswer(db1, SYNCHRONOUS_STANDBYS, "1");
    }

    /** A second server on db3 subscribes to the ledger, through Patroni's permanent slot. */
    private void subscribe() {
        var programs = "/usr/lib/postgresql/15/bin/";
        asPostgres(machines.getLast(), programs + "initdb -N /tmp/subscriber && " + programs
                + "pg_ctl -D /tmp/subscriber -l /tmp/subscriber.log -o '-p 5440 -k /tmp' start && "
                + SUBSCRIBER
                + "'create table ledger (i int, waits_for text)' -c \"create subscription cdc "
                + "connection 'host=db1,db2,db3 port=5432 user=client dbname=postgres"
                + " target_session_attrs=read-write' publication everything with (create_slot = false)\"");
    }

    private void awaitSubscriber() {
        var rows = ask(machines.getFirst(), "select i from ledger").lines().toList();
        Await.condition("the subscriber has all rows", LIMIT,
                () -> asPostgres(machines.getLast(), SUBSCRIBER + "'select i from ledger'").lines().toList()
                        .containsAll(rows),
                () -> asPostgres(machines.getLast(), "tail /tmp/subscriber.log") + logs());
    }

    private String ask(Machine machine, String sql) {
        return awaitOutput(machine, "psql -XAtc \"" + sql + "\"");
    }

    private void awaitAnswer(Machine machine, String sql, String answer) {
        Await.condition(sql + " is " + answer + " on " + machine.name(), LIMIT.multipliedBy(2),
                () -> ask(machine, sql).equals(answer),
                () -> ask(machine, sql) + machine.attempt("root", "/", "journalctl -n 15 -u 'patroni@*'").output()
                        + logs());
    }
}
