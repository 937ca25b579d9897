package pgreplica.clustertests.support;

import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import pgreplica.harness.Await;
import pgreplica.harness.run.Exec;

/** gdb holds a process at the first of some functions of pg_replica.so that it calls, until this is closed. */
public final class Breakpoints implements AutoCloseable {
    private static final String ARE_SET = "the breakpoints are set";

    private final Process gdb;
    private final List<String> said = new CopyOnWriteArrayList<>();

    public Breakpoints(long pid, Collection<String> functions) throws IOException {
        assumeTrue(Exec.attempt(List.of("sh", "-c", "command -v gdb")).ok(), "no gdb");
        var symbols = Symbols.of(pid);
        var command = new ArrayList<>(List.of("gdb", "-q", "-nx", "--readnever", "-iex", "set auto-solib-add off",
                "-p", Long.toString(pid), "-ex", "handle all nostop noprint pass"));
        for (var function : functions) command.addAll(List.of("-ex", "break *" + symbols.addressOf(function)));
        command.addAll(List.of("-ex", "echo " + ARE_SET + "\\n", "-ex", "continue"));
        gdb = new ProcessBuilder(command).redirectErrorStream(true).start();
        Thread.ofVirtual().start(() -> gdb.inputReader().lines().forEach(said::add));
        Await.condition(ARE_SET, LIMIT, () -> said.contains(ARE_SET), this::toString);
        if (toString().contains("ptrace: ")) close();
        assumeTrue(gdb.isAlive(), "needs the right to trace a server");
    }

    public boolean holdsIt() {
        return said.stream().anyMatch(line -> line.matches("Breakpoint \\d+, .*"));
    }

    @Override
    public void close() {
        gdb.toHandle().destroy();
        Await.condition("gdb has let go", LIMIT, () -> !gdb.isAlive(), this::toString);
    }

    @Override
    public String toString() {
        return String.join("\n", said);
    }
}
