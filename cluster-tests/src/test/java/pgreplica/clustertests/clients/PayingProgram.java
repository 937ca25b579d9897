package pgreplica.clustertests.clients;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.regex.Pattern;

import pgreplica.harness.Await;
import pgreplica.harness.run.Exec;

/**
 * A running program that makes the payments of {@link CommitsInDoubtTest}. It has one <i>payer</i> for each way to
 * commit, and each payer has its own pool of at most two connections. The program repeats nothing, and has no time
 * limit below 600 s.
 *
 * <ul> <li>It connects to CLUSTER_URL. With PLAIN=1, it uses the plain driver in place of the library. <li>It prints
 * "payers" and their names, in one line. <li>For each line "NAME ID" of its input, that payer inserts the ID into
 * "payments" and commits, beside all others. <li>It then prints "ID committed", or "ID SQLSTATE message". In place of
 * the SQLSTATE it prints "rolled-back" if the framework has told its listeners so without a 40001, and "wrong" if a
 * check of its own has failed. <li>The library logs to the standard error. The program exits at the end of its input.
 * </ul>
 */
final class PayingProgram implements AutoCloseable {
    private static final Pattern LOGGED_TOKEN = Pattern.compile("commit token ([0-9a-f.]+)(?=\\s)");

    private final Path log;
    private final Process process;
    private final PrintWriter input;
    private volatile List<String> payers;

    /** The listener gets the ID and the outcome of each payment. */
    PayingProgram(List<String> program, Map<String, String> environment, Path log, BiConsumer<String, String> listener)
            throws IOException {
        this.log = log;
        var command = new ArrayList<>(List.of("timeout", "--kill-after=1", "" + PrintedClients.SECONDS));
        command.addAll(program);
        process = Exec.builder(command, environment).redirectErrorStream(false).redirectError(log.toFile()).start();
        input = new PrintWriter(process.outputWriter(), true);
        Thread.ofPlatform().daemon().start(() -> process.inputReader().lines().forEach(line -> {
            var words = line.split(" ", 2);
            if (words[0].equals("payers")) payers = List.of(words[1].split(" "));
            else if (words.length == 2) listener.accept(words[0], words[1]);
        }));
    }

    List<String> awaitPayers() {
        return Await.value(log.getFileName() + " names its payers", LIMIT, () -> Optional.ofNullable(payers),
                this::describe);
    }

    void pay(String payer, String id) {
        input.println(payer + " " + id);
    }

    /** The tokens that stand in the log by themselves, as somebody would copy them. */
    List<String> loggedTokens() {
        return LOGGED_TOKEN.matcher(readLog()).results().map(token -> token.group(1)).distinct().toList();
    }

    String describe() {
        var text = readLog();
        return log.getFileName() + (process.isAlive() ? ":\n" : " has ended:\n")
                + text.substring(Math.max(0, text.length() - 1500));
    }

    private String readLog() {
        try {
            return Files.readString(log);
        } catch (IOException failure) {
            return failure.toString();
        }
    }

    @Override
    public void close() {
        input.close();
        process.destroy();
        process.onExit().join();
    }
}
