package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;

import org.junit.jupiter.api.BeforeEach;

import pgreplica.clustertests.support.Machine;
import pgreplica.clustertests.support.OnMachines;
import pgreplica.clustertests.support.Readme;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.run.Exec;

/**
 * The inventory and commands of ansible.md, with Debian's Ansible, on hosts with systemd. Ansible runs on db3, and
 * reaches all hosts by SSH as a user who may use sudo.
 */
abstract class OnAnsibleHosts extends OnMachines {
    private static final String PAGE = "ansible.md";
    static final String PRIVATE = "not-for-the-output";
    static final String APP_RULES = "select count(*) from pg_hba_file_rules where user_name = '{app}'";
    static final int HOST_UNREACHABLE = 4;
    private static final int HOST_FAILED = 2;

    final Path shared = home.resolve("shared");
    Path built;
    Machine control;
    String inventory;
    String playbook;

    @BeforeEach
    void startHosts() throws IOException {
        assumeThisIsADebianWithItsServer();
        var packages = root.resolve("build/ansible-hosts");
        assumeTrue(Files.isDirectory(packages), "./dev cluster-tests has not fetched Ansible and an SSH server");
        startMachinesWithSystemd();
        Exec.run(List.of("cp", "-r", packages.toString(), shared.toString()));
        control = machines.get(2);
        asRoot(control, "ssh-keygen -q -t ed25519 -N '' -f /shared/key");
        machines.forEach(this::prepare);
        asRoot(control, "install -o deploy -m 600 /shared/key ~deploy/.ssh/id_ed25519 && printf '%s\\n'"
                + " 'StrictHostKeyChecking no' 'UserKnownHostsFile /dev/null' >~deploy/.ssh/config");
        built = offerPackage();
        Files.copy(built, shared.resolve(release).resolve("pg-replica.deb"));
        // Most tests begin with the role's defaults.
        inventory = printedInventory();
        edit("      pg_replica.http_listen: \"*:8008\"\n", "");
        edit("- hostssl app", "- host app");
        playbook = command("Create a cluster", 0);
    }

    void anotherRunChangesNothing() throws IOException {
        var before = startTimes();
        assertThat(succeeds(playbook)).contains("changed=0").doesNotContainPattern("changed=[1-9]");
        assertThat(startTimes()).isEqualTo(before);
    }

    /** The host reaches no repository, so it gets none, and has the packages that the role would fetch. */
    void prepare(Machine host) {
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

    void takeDown(Machine host) {
        asRoot(host, "systemctl stop ssh postgresql@15-main");
        // Ansible keeps its connections open for a minute.
        asRoot(control, "rm -f ~deploy/.ansible/cp/*");
    }

    String printedInventory() throws IOException {
        return filledIn(printedYaml(0)).replace("version: 15", "version: " + version);
    }

    String printedYaml(int number) throws IOException {
        return Pattern.compile("(?s)```yaml\n(.*?)```").matcher(Files.readString(root.resolve("docs").resolve(PAGE)))
                .results().toList().get(number).group(1);
    }

    static String command(String heading, int number) throws IOException {
        return Recipe.blocksIn(PAGE, heading).get(number).getFirst();
    }

    void edit(String text, String replacement) {
        assertThat(inventory).containsOnlyOnce(text);
        inventory = inventory.replace(text, replacement);
    }

    void addSetting(String line) {
        edit("pg_replica_settings:\n", "pg_replica_settings:\n      " + line + "\n");
    }

    String succeeds(String command) throws IOException {
        return play(command, 0);
    }

    String fails(String command) throws IOException {
        return play(command, HOST_FAILED);
    }

    /** Returns the output. It has the arguments and results of all modules, and still no secret. */
    String play(String command, int status) throws IOException {
        Files.writeString(shared.resolve(release).resolve("inventory.yml"), inventory);
        var result = control.attempt("deploy", "/shared/" + release,
                "ANSIBLE_VERBOSITY=3 ANSIBLE_DIFF_ALWAYS=1 " + command);
        var output = result.output();
        var log = "build/" + getClass().getSimpleName() + ".log";
        Files.writeString(root.resolve(log), output);
        assertThat(result.exitCode()).as(() -> command + ", whose output is in " + log + "\n" + logs())
                .isEqualTo(status);
        assertThat(output.lines().filter(line -> line.contains(PRIVATE))).isEmpty();
        var secret = machines.getFirst().attempt("root", "/", "cat /var/lib/postgresql/*/main.pg_replica/secret");
        if ((status != 0 || command.contains("--check")) && !secret.ok()) return output;
        assertThat(secret.ok()).as("the founder has a secret").isTrue();
        assertThat(output).doesNotContain(secret.output().strip());
        for (var host : machines)
            assertThat(asRoot(host, "journalctl; cat /var/log/postgresql/*")).doesNotContain(secret.output().strip());
        return output;
    }

    String states() {
        return sql(control, "select string_agg(node || ' ' || state, ', ' order by node) from pg_replica.members()");
    }

    Machine primary() {
        return machines.get(onAll("select pg_is_in_recovery()").indexOf("f"));
    }

    int promotions() {
        return Integer.parseInt(sql(machines.getFirst(), "select count(*) from pg_replica.history()"));
    }

    List<String> startTimes() {
        return onAll("select pg_postmaster_start_time()");
    }

    List<String> onAll(String query) {
        return machines.stream().map(host -> sql(host, query)).toList();
    }

    String sql(Machine host, String query) {
        return asPostgres(host, "psql -XAtc \"" + query + "\"");
    }

    /** README's steps, which are quicker than the role. db1 is the primary, and has the application's database. */
    void createClusterByHand() throws IOException {
        var readme = Readme.installation();
        var db1 = machines.getFirst();
        for (var host : machines) host.run("root", "/shared", filledIn(readme.install()));
        var secret = Readme.secretIn(asPostgres(db1, readme.found()));
        for (var host : machines.subList(1, 3)) asPostgres(host, Readme.typing(secret, readme.join()));
        for (var host : machines.reversed()) asRoot(host, readme.restart());
        Await.condition("two standbys stream", LIMIT, () -> isWhole(db1), this::logs);
        asPostgres(db1, readme.application().replace("hostssl", "host"));
    }
}
