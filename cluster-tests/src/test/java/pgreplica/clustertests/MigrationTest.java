package pgreplica.clustertests;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.Guarantee.P11;
import static pgreplica.clustertests.Guarantee.P7;

import java.io.IOException;
import java.nio.file.Files;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.harness.Await;
import pgreplica.harness.run.Exec;

/**
 * migration.md, line by line, while a client writes. The machines run systemd, and what managed the servers before is
 * the real program. It comes out of packages that ./dev cluster-tests fetches and that this machine need not have
 * installed.
 */
@Tag("cluster")
@Tag("long")
@Timeout(600)
class MigrationTest extends OnMachines {
    private static final String DATA = "/var/lib/postgresql/15/main";
    private static final String REPMGR = "repmgr -f /etc/postgresql/15/main/repmgr.conf ";

    /** A client that notes each acknowledged commit in a file. */
    private static final String WRITER = """
            while [ ! -e /tmp/stop ]; do
                i=$((i + 1))
                psql -qXAtc "insert into ledger values ($i)" \\
                    "postgresql://client@db1,db2,db3/postgres?target_session_attrs=read-write&connect_timeout=2" &&
                    echo $i >>/tmp/acknowledged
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
    }

    @Test
    @Guards({P7, P11})
    void fromPatroni() throws IOException {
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
                    + network.addressOf(machine.name().charAt(2) - '0') + " 15 main"
                    + " && systemctl enable --now patroni@15-main");
            awaitRunning(machine);
        }

        var page = Recipe.blocksIn("migration.md", "From Patroni");
        var writer = startWriter();
        asRoot(machines.getFirst(), page.get(0).getFirst());
        for (var machine : machines) page.get(1).forEach(line -> asRoot(machine, line));
        assertThat(asPostgres(machines.getFirst(), "psql -XAtc 'select count(*) from pg_stat_replication'"))
                .as("the servers go on").isEqualTo("2");
        adopt(page.get(2), "db2", "db3");
        assertNothingWasLost(writer);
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
        assumeTrue(Exec.attempt(List.of("findmnt", "-t", "cgroup2")).ok(), "systemd needs cgroup2");
        startMachines(Machine::boot);
        makePackage();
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
        var page = Recipe.blocksIn("migration.md", "From plain streaming replication").stream().map(List::getFirst)
                .toList();
        var db1 = machines.getFirst();
        for (var machine : machines) machine.run("root", "/shared", filledIn(page.get(0)));
        var arguments = asPostgres(db1, page.get(1)).replaceAll("(?s).*pg_replica.join\\((.*?)\\).*", "$1");
        for (var standby : standbys())
            awaitOutput(standby, page.get(2).replace("'db1, db2, db3', 'SECRET'", arguments));
        for (var machine : machines) restart.forEach(line -> asRoot(machine, line));
        Await.condition("two standbys stream", LIMIT, () -> isWhole(db1), this::logs);
        for (var slot : slots) asPostgres(db1, page.get(4).replace("standby_2", slot));
        for (var machine : machines) {
            assertThat(asRoot(machine, "systemctl is-active postgresql@15-main")).isEqualTo("active");
            assertThat(asRoot(machine, "cat /var/log/postgresql/*")).as("what " + machine.name() + " did")
                    .doesNotContain("cloning from").doesNotContain("rewinding to");
            assertThat(asPostgres(machine, "psql -XAtc 'select setting, problem from pg_replica.check() where not ok'"))
                    .isEmpty();
        }
    }

    /** Afterwards db1 is the primary again. */
    private void aRestartBySystemdHandsOver(Machine client) {
        var db1 = machines.getFirst();
        asRoot(db1, "systemctl restart postgresql@15-main");
        awaitRows(client, 20);
        assertThat(asRoot(db1, "cat /var/log/postgresql/*")).contains("the server is told to stop: handing over",
                "shutting Postgres down, so that its WAL ends where the next primary takes over");
        awaitOutput(db1, "psql -XAtc \"select pg_replica.switchover('db1')\"");
        Await.condition("two standbys stream", LIMIT, () -> isWhole(db1), this::logs);
    }

    private Machine startWriter() throws IOException {
        var db1 = machines.getFirst();
        asPostgres(db1, "psql -c 'create table ledger (i int)' -c 'create role client login'"
                + " -c 'grant all on ledger to client'");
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
        var page = Recipe.blocksIn("migration.md", "Back to plain streaming replication");
        var db1 = machines.getFirst();
        for (var machine : machines) page.get(0).forEach(line -> asPostgres(machine, line));
        for (var standby : standbys()) page.get(1).forEach(line -> asPostgres(standby, line));
        for (var machine : machines.reversed()) page.get(2).forEach(line -> asRoot(machine, line));
        page.get(3).forEach(line -> asRoot(db1, line));
        for (var machine : machines) page.get(4).forEach(line -> asRoot(machine, line));
        for (var machine : machines) page.get(5).forEach(line -> asPostgres(machine, line));
        page.get(6).forEach(line -> asPostgres(db1, line));
        asPostgres(db1, "psql -c 'create table afterwards as select * from ledger'");
        for (var standby : standbys()) {
            assertThat(awaitOutput(standby, "psql -XAtc 'select pg_is_in_recovery() from afterwards limit 1'"))
                    .isEqualTo("t");
        }
        for (var machine : machines) {
            assertThat(asPostgres(machine, "psql -XAtc 'show shared_preload_libraries'"))
                    .isEqualTo("auto_explain, \"$libdir/pg_stat_statements\"");
            assertThat(asPostgres(machine, "psql -XAtc 'select count(*) from pg_replication_slots'")).isEqualTo("0");
        }
        assertThat(asPostgres(db1, Recipe.blocksIn("../README.md", "Install").get(1).getFirst())).as("once more")
                .contains("This server, db1, keeps its data");
    }
}
