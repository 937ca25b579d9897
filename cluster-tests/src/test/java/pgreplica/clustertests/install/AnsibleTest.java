package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Machine;
import pgreplica.clustertests.upgrade.Packages;
import pgreplica.harness.Await;

/** The role creates clusters, extends them, and changes their settings and package. */
@Tag("cluster")
@Tag("long")
@Timeout(1800)
class AnsibleTest extends OnAnsibleHosts {
    private static final String RAFT_TLS = "pg_replica.raft_tls: ";

    @Test
    @Guards(P11)
    void aClusterIsCreatedExtendedAndUpdatedUnderWrites() throws IOException {
        sql(machines.getFirst(), "create role app login password 'app'");
        asPostgres(machines.getFirst(), "createdb -O app app");
        dataIsReplacedOnlyOnRequest();
        assertThat(states()).isEqualTo("db1 primary, db2 streaming, db3 streaming");
        assertThat(onAll("show work_mem")).containsOnly("16MB");
        awaitMode(control, "quorum");
        asRoot(control, "systemctl reload postgresql");
        startWrites();

        aSettingCostsOneSwitchover();
        aFourthHostRestartsNoOther();
        aPackageAndASettingCostOneSwitchover();
        anotherRunChangesNothing();
        changesWithoutEffectAreNamed();

        awaitMoreWrites();
        var acknowledged = acknowledged();
        assertThat(asPostgres(control, application() + " -c 'table orders'").lines()).containsAll(acknowledged);
    }

    /** It begins with the former release, where that is built. */
    @Test
    @Guards(P11)
    void twoServersAndAWitnessAreCreatedAndUpgraded() throws IOException {
        var former = System.getenv("PGREPLICA_FORMER");
        if (former != null) offerVersion(1, former);
        for (var host : machines.subList(0, 2)) {
            makeDebiansCertificate(host);
            asRoot(host, "pg_dropcluster --stop 15 main");
            asDistributionsLeaveIt(host);
        }
        edit("    db3:\n", printedYaml(1) + "      pg_replica_node_settings: {pg_replica.zone: office}\n");
        addSetting("pg_replica.election_timeout: 3s");
        append(machines.getFirst(), "pg_hba.conf", List.of("host all reports all scram-sha-256"));
        assertThat(fails(playbook + " -e pg_replica_restart=false")).contains("do not let the same clients in");
        assertThat(fails(playbook)).contains("the nodes do not let the same clients in");
        assertThat(states()).isEqualTo("db1 primary, db2 streaming, db3 witness");
        assertThat(sql(control, "show pg_replica.zone")).isEqualTo("office");

        asPostgres(machines.getFirst(), "sed -i /reports/d /etc/postgresql/15/main/pg_hba.conf");
        edit("pg_replica_hba:\n", "pg_replica_hba:\n      - host all reports all scram-sha-256\n");
        offerVersion(2, "");
        addSetting(RAFT_TLS + "\"on\"");
        var output = succeeds(playbook);

        assertThat(output.contains("The witness db3 keeps the extension")).isEqualTo(former != null);
        assertThat(states()).isEqualTo("db1 streaming, db2 primary, db3 witness");
        assertThat(promotions()).isEqualTo(2);
        assertThat(onAll("show pg_replica.election_timeout")).containsOnly("3s");
        assertThat(sql(machines.get(1), "select 'pg_replica-' || version from pg_replica.members() union"
                + " select 'pg_replica-' || extversion from pg_extension where extname = 'pg_replica'"))
                .isEqualTo(release);
        awaitMode(machines.get(1), "quorum_available");

        edit("  vars:\n", "  vars:\n    pg_replica_sync_mode: off\n");
        edit(RAFT_TLS + "\"on\"", RAFT_TLS + "null");
        succeeds(playbook);
        assertThat(onAll("select count(*) from pg_file_settings where name ~ 'raft_tls'")).containsOnly("0");
        assertThat(sql(machines.get(1), "select sync_mode from pg_replica.status()")).isEqualTo("off");
        anotherRunChangesNothing();
    }

    /** The inventory still names the empty host as the founder. */
    @Test
    @Guards(P11)
    void theReinstalledFounderOfFiveServersJoins() throws IOException {
        for (int number = 4; number <= 5; number++) prepare(startMachine(number, Machine::boot));
        edit("    db3:\n", "    db3:\n    db4:\n    DB-5.example: {ansible_host: " + network.addressOf(5) + "}\n");
        var db1 = machines.getFirst();
        sql(db1, "create table precious as select 1");
        assertThat(fails(playbook + " --limit db1,db2,db3")).contains("without --limit");
        asRoot(machines.get(3), "systemctl stop ssh");
        assertThat(fails(playbook)).contains("unreachable=1").doesNotContain("Call found()");
        asRoot(machines.get(3), "systemctl start ssh");
        addSetting("max_connections: 50");
        succeeds(playbook);
        asRoot(db1, "pg_dropcluster --stop 15 main && rm -r /var/lib/postgresql/* && pg_createcluster 15 main");

        succeeds(playbook);

        assertThat(states()).contains("db1 streaming", "db_5 ");
        assertThat(onAll("table precious")).hasSize(5).containsOnly("1");
        assertThat(onAll("show max_connections")).containsOnly("50");
    }

    /** Commits wait for a standby, in this mode. */
    private void awaitMode(Machine node, String mode) {
        Await.condition("the mode is " + mode, LIMIT,
                () -> sql(node, "select sync_mode, left(sync_state, 5) from pg_replica.status()")
                        .equals(mode + "|ANY 1"),
                this::logs);
    }

    private void dataIsReplacedOnlyOnRequest() throws IOException {
        var db2 = machines.get(1);
        sql(db2, "create table precious as select 1");
        var before = startTimes();
        assertThat(fails(playbook + " -e pg_replica_discard=db20")).contains("table public.precious",
                "add -e pg_replica_discard=db2");
        assertThat(startTimes()).isEqualTo(before);
        assertThat(sql(db2, "table precious")).isEqualTo("1");
        assertThat(asRoot(db2, "ls /run")).doesNotContain("secret");
        // A run may also be interrupted when only some of the servers have restarted.
        asRoot(control, "systemctl restart postgresql@15-main");
        succeeds(command("Create a cluster", 1));
        assertThat(sql(db2, "select to_regclass('precious')")).isEmpty();
    }

    private void aSettingCostsOneSwitchover() throws IOException {
        addSetting("max_wal_senders: 12");
        addSetting("jit: off");
        addSetting("search_path: [public, app]");
        addSetting("log_line_prefix: \"'%m [%p] '\"");
        addSetting("app.token: it's 100%s \\ \"" + PRIVATE + "\"");
        edit("    db2:\n", "    db2:\n      pg_replica_node_settings: {work_mem: 8MB}\n");
        assertThat(succeeds(command("Change the cluster", 0))).contains("\"work_mem on db2\"", "changed=1",
                "with a switchover, for: max_wal_senders\"");
        assertThat(onAll("show jit")).containsOnly("on");
        int before = promotions();

        succeeds(playbook);

        assertThat(promotions()).isEqualTo(before + 1);
        assertThat(onAll("show max_wal_senders")).as("pg_replica adds 32").containsOnly("44");
        assertThat(onAll("show jit")).containsOnly("off");
        assertThat(onAll("show search_path")).containsOnly("public, app");
        assertThat(onAll("show app.token")).containsOnly("it's 100%s \\ \"" + PRIVATE + "\"");
        assertThat(onAll("show work_mem")).containsExactly("16MB", "8MB", "16MB");
        awaitMoreWrites();
    }

    private void aFourthHostRestartsNoOther() throws IOException {
        var before = startTimes();
        prepare(startMachine(4, Machine::boot));
        edit("    db3:\n", "    db3:\n    db4:\n");
        succeeds(playbook);
        assertThat(states()).endsWith("db4 streaming");
        assertThat(startTimes().subList(0, 3)).isEqualTo(before);
        assertThat(onAll("show jit")).containsOnly("off");
    }

    /** The run that installs the package does not get to the restart, so the next one has to notice that it is due. */
    private void aPackageAndASettingCostOneSwitchover() throws IOException {
        var started = startTimes();
        int before = promotions();
        offerVersion(2, "");
        assertThat(succeeds(playbook + " -e pg_replica_restart=false")).contains("waits for a rolling restart");
        assertThat(startTimes()).isEqualTo(started);
        edit("{work_mem: 8MB}", "{work_mem: null, shared_buffers: 64MB}");

        succeeds(playbook);

        assertThat(promotions()).isEqualTo(before + 1);
        assertThat(startTimes()).doesNotContainAnyElementsOf(started);
        assertThat(onAll("show work_mem")).containsOnly("16MB");
        assertThat(sql(machines.get(1), "show shared_buffers")).isEqualTo("64MB");
    }

    private void changesWithoutEffectAreNamed() throws IOException {
        var before = startTimes();
        edit("max_wal_senders: 12", "max_wal_senders: 13");
        addSetting("archive_comand: upload --key '" + PRIVATE + "'");
        var rule = filledIn("host app app 10.0.0.0/24 scram-sha-256");
        append(control, "pg_hba.conf", List.of(rule));
        edit(rule, "host app app all scram-sha-256");
        assertThat(fails(playbook)).containsPattern("archive_comand: .*unrecognized configuration parameter")
                .contains("pg_hba.conf: db3: needs attention: a rule that is no longer shared still applies");
        assertThat(startTimes()).isEqualTo(before);
    }

    /** Gives the role the real package under a higher version; with a former library, if its build is named. */
    private void offerVersion(int number, String formerBuild) {
        Packages.repack(built, number, formerBuild, shared.resolve(release).resolve("pg-replica.deb"));
    }

    private static String application() {
        return "psql -XqAt 'postgresql://app:app@db1,db2,db3,db4/app?target_session_attrs=read-write'";
    }

    private void startWrites() throws IOException {
        asPostgres(control, application() + " -c 'create table orders (id uuid default gen_random_uuid())'");
        Files.writeString(shared.resolve("writer"), "while sleep 0.5; do " + application()
                + " <<'END'\ninsert into orders default values returning id \\watch 0.2\nEND\ndone\n");
        asPostgres(control, ": >/tmp/acknowledged; setsid -f sh /shared/writer >>/tmp/acknowledged 2>/dev/null");
        awaitMoreWrites();
    }

    private List<String> acknowledged() {
        return asPostgres(control, "cat /tmp/acknowledged").lines().filter(line -> !line.isEmpty()).toList();
    }

    private void awaitMoreWrites() {
        int before = acknowledged().size();
        Await.condition("the application writes", LIMIT, () -> acknowledged().size() > before, this::logs);
    }
}
