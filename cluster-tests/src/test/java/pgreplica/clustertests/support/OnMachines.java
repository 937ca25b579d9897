package pgreplica.clustertests.support;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

import org.junit.jupiter.api.AfterEach;

import pgreplica.harness.Await;
import pgreplica.harness.Homes;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Crashes;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.Json;
import pgreplica.harness.run.Namespaces;
import pgreplica.harness.run.Network;
import pgreplica.harness.run.PgInstall;
import pgreplica.harness.run.Ports;

/**
 * Machines that have nothing but a distribution's PostgreSQL and what is released, for commands of the manual. Only the
 * password, the network's addresses, a server's own name and the version of PostgreSQL are replaced in them.
 */
public abstract class OnMachines {
    private static final String DOCUMENTED_VERSION = "15";
    private static final String PASSWORD = "se-cret";
    private static final int HOSTS = 6;

    public final String version = System.getenv().getOrDefault("PGREPLICA_PG", DOCUMENTED_VERSION);
    public final Path home = Homes.ofName("install-" + ProcessHandle.current().pid());
    public final Path root = Path.of(System.getProperty("user.dir")).getParent();
    public String release;
    public final List<Machine> machines = new ArrayList<>();
    public Network network;

    public void assumeThisIsADebianWithItsServer() {
        assumeTrue(Account.isRoot(), "namespaces need root");
        assumeTrue(PgInstall.find(version).system().isEmpty(), "PostgreSQL " + version + " is not this Debian's");
        assumeTrue(Exec.attempt(List.of("sh", "-c", "command -v pg_createcluster")).ok(), "this is no Debian");
    }

    public interface Start {
        Machine start(String name, Network network, int number, String hosts, Path home, Path shared)
                throws IOException;
    }

    public void startMachines() throws IOException {
        startMachines(Machine::start);
    }

    public void startMachinesWithSystemd() throws IOException {
        assumeTrue(Exec.attempt(List.of("findmnt", "-t", "cgroup2")).ok(), "systemd needs cgroup2");
        startMachines(Machine::boot);
    }

    private void startMachines(Start how) throws IOException {
        Files.createDirectories(home.resolve("shared"));
        Exec.run(List.of("chmod", "755", home.toString()));
        release = "pg_replica-" + Json.readObject(Files.readString(root.resolve("META.json"))).get("version");
        Exec.run(List.of("tar", "-C", home.resolve("shared").toString(), "-xzf",
                root.resolve("build/" + release + ".tar.gz").toString()));
        network = Namespaces.choose(home);
        network.create(HOSTS);
        for (int number = 1; number <= 3; number++) startMachine(number, how);
    }

    public Machine startMachine(int number, Start how) throws IOException {
        var hosts = new StringBuilder();
        for (int other = 1; other <= HOSTS; other++)
            hosts.append(network.addressOf(other)).append(" db").append(other).append('\n');
        var machine = how.start("db" + number, network, number, hosts.toString(), home.resolve("db" + number),
                home.resolve("shared"));
        machines.add(machine);
        return machine;
    }

    /** Cuts the power of a machine with systemd, and boots it with the files that it had. /run and /tmp are empty. */
    public Machine reboot(Machine machine) throws IOException {
        long outside = ProcessHandle.of(machine.first()).flatMap(ProcessHandle::parent).orElseThrow().pid();
        int index = machines.indexOf(machine);
        var files = home.resolve(machine.name()).toString();
        Exec.run(List.of("mount", "--mkdir", "-t", "tmpfs", "tmpfs", files + ".disk"));
        try {
            // The working directory keeps the machine's file system, which would vanish with its last process.
            Exec.run(List.of("sh", "-ec", """
                    cd "/proc/$2/root$1"
                    kill -KILL "$3"
                    tail --pid="$3" -f /dev/null
                    cp -a upper "$1.disk"
                    """, "sh", files, "" + outside, "" + machine.first()));
            machines.remove(index).holder().onExit().join();
            startMachine(index + 1, Machine::boot);
        } finally {
            Exec.run(List.of("umount", "--lazy", files + ".disk"));
        }
        machines.add(index, machines.removeLast());
        return machines.get(index);
    }

    @AfterEach
    protected void endMachines() {
        var crashes = new Crashes(home.resolve("shared")).reports();
        machines.forEach(Machine::kill);
        if (network != null) network.remove();
        Ports.release(home);
        Exec.run(List.of("rm", "-rf", home.toString()));
        assertThat(crashes).as("crashes of the servers' processes").isEmpty();
    }

    /**
     * Leaves the machine with one server, as it is a minute after the package was installed, and removes all others.
     */
    public void asDistributionsLeaveIt(Machine machine) {
        asRoot(machine, "rm -rf /etc/postgresql/* /var/lib/postgresql/* /var/log/postgresql/*");
        asRoot(machine, "pg_createcluster 15 main --start");
        // Autovacuum has done this by then.
        asPostgres(machine, "vacuumdb --all --analyze --quiet");
        // The machine reaches no other one: all packages must be there already, and apt must not know of newer ones.
        asRoot(machine, "rm -rf /var/lib/apt/lists/*");
    }

    /** Debian makes this certificate when PostgreSQL is installed, and then sets ssl = on. An image may lack it. */
    public void makeDebiansCertificate(Machine machine) {
        asRoot(machine, "make-ssl-cert generate-default-snakeoil --force-overwrite");
    }

    public void installPackage(Machine machine, String command) {
        asDistributionsLeaveIt(machine);
        machine.run("root", "/shared", filledIn(command));
    }

    /** Puts the package of ./dev deb into /shared, and returns its file there. */
    public Path offerPackage() throws IOException {
        var list = root.resolve("build/debs");
        assertThat(list).as("./dev cluster-tests or ./dev deb has built the package").isNotEmptyFile();
        var name = Files.readAllLines(list).stream().filter(it -> it.startsWith("postgresql-" + version + "-"))
                .findFirst().orElseThrow();
        return Files.copy(list.resolveSibling(name), home.resolve("shared").resolve(name));
    }

    public void append(Machine machine, String file, List<String> lines) {
        asPostgres(machine,
                "cat >>/etc/postgresql/15/main/" + file + " <<'END'\n" + filledIn(String.join("\n", lines)) + "\nEND");
    }

    public String asRoot(Machine machine, String line) {
        return machine.run("root", "/shared/" + release, filledIn(line));
    }

    public String asPostgres(Machine machine, String line) {
        return machine.run("postgres", "/", filledIn(line));
    }

    /** Repeats the command until it succeeds, and returns its output. */
    public String awaitOutput(Machine machine, String line) {
        return Await.value(line + " succeeds on " + machine.name(), LIMIT,
                () -> Optional.of(machine.attempt("postgres", "/", filledIn(line))).filter(Exec.Result::ok), this::logs)
                .output().strip();
    }

    public String filledIn(String line) {
        return line.replace("nodes-password", PASSWORD).replace("10.0.0.0/24", network.range())
                .replaceAll("\\b" + DOCUMENTED_VERSION + "([ -])(main|witness)\\b", version + "$1$2")
                .replace("dev-15", "dev-" + version).replace("postgresql-15", "postgresql-" + version)
                .replace("/postgresql/15/", "/postgresql/" + version + "/");
    }

    public static boolean isWhole(Machine machine) {
        return machine
                .attempt("postgres", "/",
                        "psql -XAtc \"select count(*) from pg_replica.members() where state = 'streaming'\"")
                .output().strip().equals("2");
    }

    public String logs() {
        var said = new StringBuilder();
        for (var machine : machines) {
            said.append("== ").append(machine.name()).append('\n')
                    .append(machine
                            .attempt("root", "/", "grep -hEv 'ERROR|STATEMENT' /var/log/postgresql/* | tail -n 25")
                            .output());
        }
        return said.toString();
    }
}
