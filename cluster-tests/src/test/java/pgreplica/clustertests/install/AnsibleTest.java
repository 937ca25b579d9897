package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Machine;
import pgreplica.clustertests.support.OnMachines;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.run.Exec;

/**
 * The inventory and commands of ansible.md, with Debian's Ansible, on hosts with systemd. Ansible runs on db3, and
 * reaches all hosts by SSH as a user who may use sudo.
 */
@Tag("cluster")
@Tag("long")
@Timeout(1800)
class AnsibleTest extends OnMachines {
    private static final String PAGE = "ansible.md";
    private static final String PRIVATE = "not-for-the-output";
    private static final int HOST_FAILED = 2;

    private final Path shared = home.resolve("shared");
    private Machine control;
    private String inventory;
    private String playbook;

    @BeforeEach
    void startHosts() throws IOException {
        assumeThisIsADebianWithItsServer();
        assumeTrue(Exec.attempt(List.of("findmnt", "-t", "cgroup2")).ok(), "systemd needs cgroup2");
        var packages = root.resolve("build/ansible-hosts");
        assumeTrue(Files.isDirectory(packages), "./dev cluster-tests has not fetched Ansible and an SSH server");
        startMachines(Machine::boot);
        Exec.run(List.of("cp", "-r", packages.toString(), shared.toString()));
        control = machines.get(2);
        asRoot(control, "ssh-keygen -q -t ed25519 -N '' -f /shared/key");
        machines.forEach(this::prepare);
        asRoot(control, "install -o deploy -m 600 /shared/key ~deploy/.ssh/id_ed25519 && printf '%s\\n'"
                + " 'StrictHostKeyChecking no' 'UserKnownHostsFile /dev/null' >~deploy/.ssh/config");
        makePackage();
        offerPackage(1, root.resolve("build"));
        inventory = filledIn(printedYaml(0)).replace("version: 15", "version: " + version);
        playbook = command("Create a cluster", 0);
    }

    @Test
    @Guards(P11)
    void aClusterIsCreatedExtendedAndUpdatedUnderWrites() throws IOException {
        sql(machines.getFirst(), "create role app login password 'app'");
        asPostgres(machines.getFirst(), "createdb -O app app");
        dataIsReplacedOnlyOnRequest();
        assertThat(states()).isEqualTo("db1 primary, db2 streaming, db3 streaming");
        assertThat(onAll("show work_mem")).containsOnly("16MB");
        assertThat(onAll("show pg_replica.sync_mode")).containsOnly("quorum");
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
        if (former != null) offerPackage(1, Path.of(former));
        edit("    db3:\n", printedYaml(1) + "      pg_replica_node_settings: {pg_replica.zone: office}\n");
        edit("sync_mode: quorum", "sync_mode: off");
        addSetting("pg_replica.election_timeout: 3s");
        append(machines.getFirst(), "pg_hba.conf", List.of("host all reports all scram-sha-256"));
        assertThat(fails(playbook + " -e pg_replica_restart=false")).contains("do not let the same clients in");
        assertThat(fails(playbook)).contains("the nodes do not let the same clients in");
        assertThat(states()).isEqualTo("db1 primary, db2 streaming, db3 witness");
        assertThat(sql(control, "show pg_replica.zone")).isEqualTo("office");

        asPostgres(machines.getFirst(), "sed -i /reports/d /etc/postgresql/15/main/pg_hba.conf");
        edit("pg_replica_hba:\n", "pg_replica_hba:\n      - host all reports all scram-sha-256\n");
        offerPackage(2, root.resolve("build"));
        succeeds(playbook);

        assertThat(states()).isEqualTo("db1 streaming, db2 primary, db3 witness");
        assertThat(promotions()).isEqualTo(2);
        assertThat(onAll("show pg_replica.election_timeout")).containsOnly("3s");
        assertThat(sql(machines.get(1), "select 'pg_replica-' || version from pg_replica.members() union"
                + " select 'pg_replica-' || extversion from pg_extension where extname = 'pg_replica'"))
                .isEqualTo(release);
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
        addSetting("log_line_prefix: \"'%m [%p] '\"");
        addSetting("app.token: it's 100%s \\ \"" + PRIVATE + "\"");
        edit("    db2:\n", "    db2:\n      pg_replica_node_settings: {work_mem: 8MB}\n");
        assertThat(succeeds(command("Change the cluster", 0))).contains("\"work_mem on db2\"", "changed=1");
        assertThat(onAll("show jit")).containsOnly("on");
        int before = promotions();

        succeeds(playbook);

        assertThat(promotions()).isEqualTo(before + 1);
        assertThat(onAll("show max_wal_senders")).as("pg_replica adds 32").containsOnly("44");
        assertThat(onAll("show jit")).containsOnly("off");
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
        offerPackage(2, root.resolve("build"));
        assertThat(succeeds(playbook + " -e pg_replica_restart=false")).contains("waits for a rolling restart");
        assertThat(startTimes()).isEqualTo(started);
        edit("{work_mem: 8MB}", "{work_mem: null, shared_buffers: 64MB}");

        succeeds(playbook);

        assertThat(promotions()).isEqualTo(before + 1);
        assertThat(startTimes()).doesNotContainAnyElementsOf(started);
        assertThat(onAll("show work_mem")).containsOnly("16MB");
        assertThat(sql(machines.get(1), "show shared_buffers")).isEqualTo("64MB");
    }

    private void anotherRunChangesNothing() throws IOException {
        var before = startTimes();
        assertThat(succeeds(playbook)).contains("changed=0").doesNotContainPattern("changed=[1-9]");
        assertThat(startTimes()).isEqualTo(before);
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

    /** The host reaches no repository, so it gets none, and has the packages that the role would fetch. */
    private void prepare(Machine host) {
        asDistributionsLeaveIt(host);
        asRoot(host, """
                set -e
                rm -rf /etc/apt/sources.list /etc/apt/sources.list.d/* /usr/sbin/policy-rc.d /etc/ssh/sshd_config*
                for package in /shared/ansible-hosts/*.deb; do
                    dpkg -s "$(dpkg-deb --field "$package" Package)" 2>&1 | grep -q 'ok installed' &&
                        [ "${package#*openssh}" = "$package" ] || set -- "$@" "$package"
                done
                dpkg --install --force-confmiss --no-triggers "$@"
                useradd -m -p '*' deploy
                echo 'deploy ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/deploy
                install -D -m 644 /shared/key.pub ~deploy/.ssh/authorized_keys
                echo 'Subsystem sftp internal-sftp' >/etc/ssh/sshd_config
                rm -f /run/nologin
                systemctl restart ssh
                """);
    }

    /** Like Debian's package of PostgreSQL, this one restarts the server unless policy-rc.d forbids that. */
    private void offerPackage(int number, Path build) {
        Exec.run(List.of("sh", "-ec", """
                cd "$1"
                sed -i "s/^Version: .*/Version: $2/" DEBIAN/control
                printf '#!/bin/sh\\ndeb-systemd-invoke restart postgresql@%s-main.service\\n' "$5" >DEBIAN/postinst
                chmod 755 DEBIAN/postinst
                cp "$3/pg_replica.so" usr/lib/postgresql/*/lib
                cp "$3/pg_replica.control" usr/share/postgresql/*/extension
                dpkg-deb --build --root-owner-group -Znone . "$4/pg-replica.deb"
                """, "sh", home.resolve("package").toString(), String.valueOf(number), build.toString(),
                shared.resolve(release).toString(), version));
    }

    private String printedYaml(int number) throws IOException {
        return Pattern.compile("(?s)```yaml\n(.*?)```").matcher(Files.readString(root.resolve("docs").resolve(PAGE)))
                .results().toList().get(number).group(1);
    }

    private static String command(String heading, int number) throws IOException {
        return Recipe.blocksIn(PAGE, heading).get(number).getFirst();
    }

    private void edit(String text, String replacement) {
        assertThat(inventory).containsOnlyOnce(text);
        inventory = inventory.replace(text, replacement);
    }

    private void addSetting(String line) {
        edit("pg_replica_settings:\n", "pg_replica_settings:\n      " + line + "\n");
    }

    private String succeeds(String command) throws IOException {
        return play(command, 0);
    }

    private String fails(String command) throws IOException {
        return play(command, HOST_FAILED);
    }

    /** Returns the output. It has the arguments and results of all modules, and still no secret. */
    private String play(String command, int status) throws IOException {
        Files.writeString(shared.resolve(release).resolve("inventory.yml"), inventory);
        var result = control.attempt("deploy", "/shared/" + release,
                "ANSIBLE_VERBOSITY=3 ANSIBLE_DIFF_ALWAYS=1 " + command);
        var output = result.output();
        Files.writeString(root.resolve("build/ansible.log"), output);
        assertThat(result.exitCode()).as(() -> command + ", whose output is in build/ansible.log\n" + logs())
                .isEqualTo(status);
        assertThat(output.lines().filter(line -> line.contains(PRIVATE))).isEmpty();
        var secret = machines.getFirst().attempt("root", "/", "cat /var/lib/postgresql/*/main.pg_replica/secret");
        if (status != 0 && !secret.ok()) return output;
        assertThat(secret.ok()).as("the founder has a secret").isTrue();
        assertThat(output).doesNotContain(secret.output().strip());
        for (var host : machines)
            assertThat(asRoot(host, "journalctl; cat /var/log/postgresql/*")).doesNotContain(secret.output().strip());
        return output;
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

    private String states() {
        return sql(control, "select string_agg(node || ' ' || state, ', ' order by node) from pg_replica.members()");
    }

    private int promotions() {
        return Integer.parseInt(sql(machines.getFirst(), "select count(*) from pg_replica.history()"));
    }

    private List<String> startTimes() {
        return onAll("select pg_postmaster_start_time()");
    }

    private List<String> onAll(String query) {
        return machines.stream().map(host -> sql(host, query)).toList();
    }

    private String sql(Machine host, String query) {
        return asPostgres(host, "psql -XAtc \"" + query + "\"");
    }
}
