package pgreplica.clustertests.support;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

import pgreplica.harness.Await;
import pgreplica.harness.run.Crashes;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.Network;

/**
 * A machine of its own as far as its commands can see (tools/machine), which begins with the files of the one that runs
 * the tests. All that is written there vanishes with it.
 */
public record Machine(String name, Process holder, long first) {
    private static final Path TOOLS = Path.of(System.getProperty("user.dir")).resolveSibling("tools");
    /** Long enough to compile the extension, or to run a playbook, on a busy machine. */
    private static final Duration COMMAND_LIMIT = Await.scaled(Duration.ofMinutes(10));

    /** @param shared is /shared on the machine */
    public static Machine start(String name, Network network, int number, String hosts, Path home, Path shared)
            throws IOException {
        return start("machine", "sleep", name, network, number, hosts, home, shared);
    }

    /** Boots a machine with systemd as its first process (tools/boot). */
    public static Machine boot(String name, Network network, int number, String hosts, Path home, Path shared)
            throws IOException {
        var machine = start("boot", "systemd", name, network, number, hosts, home, shared);
        Await.condition("systemd of " + name + " answers", LIMIT,
                () -> machine.attempt("root", "/", "systemctl list-jobs").ok(), () -> "");
        return machine;
    }

    private static Machine start(String program, String process, String name, Network network, int number, String hosts,
            Path home, Path shared) throws IOException {
        Files.createDirectories(home);
        var command = new ArrayList<>(network.prefix(number));
        command.addAll(List.of(TOOLS.resolve(program).toString(), "/", home.toString(), shared.toString(), name,
                "sleep", "infinity"));
        var surroundings = Map.of("HOSTS", hosts);
        var log = home.resolveSibling(name + ".log").toFile();
        var holder = Exec.builder(command, surroundings).redirectErrorStream(true).redirectOutput(log).start();
        long first = Await.value(name + " runs", LIMIT, () -> firstProcess(holder, process),
                () -> readable(log.toPath()));
        var machine = new Machine(name, holder, first);
        machine.reportCrashesTo(new Crashes(shared));
        return machine;
    }

    /** Not by LD_PRELOAD: systemd and pg_ctlcluster start a server with an environment of their own. */
    private void reportCrashesTo(Crashes crashes) {
        crashes.install();
        run("root", "/usr/local/lib", ("[ -e %1$s ] || cp /shared/%1$s . && ln -sf /shared/%1$s.log ."
                + " && echo $PWD/%1$s >/etc/ld.so.preload").formatted(crashes.library().getFileName()));
    }

    private static Optional<Long> firstProcess(Process holder, String name) {
        return holder.descendants()
                .filter(child -> readable(Path.of("/proc/" + child.pid() + "/comm")).equals(name + "\n"))
                .map(ProcessHandle::pid).findFirst();
    }

    private static String readable(Path file) {
        try {
            return Files.readString(file);
        } catch (IOException gone) {
            return "";
        }
    }

    /** The output of a command that must succeed, given to a shell of this user in this directory. */
    public String run(String user, String directory, String command) {
        var result = attempt(user, directory, command);
        assertThat(result.exitCode()).as(name + "$ " + command + "\n" + result.output()).isZero();
        return result.output().strip();
    }

    public Exec.Result attempt(String user, String directory, String command) {
        // A login finds more, and other, than we have.
        var surroundings = List.of("env", "-i", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
                "LANG=C.UTF-8", "MAKEFLAGS=-j2", "DEBIAN_FRONTEND=noninteractive");
        var full = new ArrayList<>(
                List.of("nsenter", "--target", String.valueOf(first), "--mount", "--pid", "--net", "--ipc",
                        "--uts", "--root", "--wd"));
        full.addAll(List.of("runuser", "-u", user, "--"));
        full.addAll(surroundings);
        full.addAll(List.of("sh", "-c", "cd " + directory + " && " + command));
        return Exec.attempt(full, Map.of(), "", COMMAND_LIMIT);
    }

    /** Ends the machine as a power cut would. */
    public void kill() {
        Exec.attempt(List.of("kill", "-KILL", String.valueOf(first)));
        // The holder then ends by itself, and cleans up.
        holder.onExit().orTimeout(LIMIT.toSeconds(), TimeUnit.SECONDS).join();
    }
}
