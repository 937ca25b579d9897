package pgreplica.clustertests.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P7;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.TreeMap;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Loops;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;

/**
 * Primaries crash under load again and again, with replication held up for a moment before, and some of their machines
 * lose power. A server that cuts its WAL is then the same as the new primary, block for block, and takes over from it
 * in the next round.
 *
 * <p>{@code -Dpgreplica.rounds=100 -Dpgreplica.seed=7}: this many rounds, from this seed on. The outcome of each is in
 * {@code cluster-tests/target/retracted.txt}.
 */
@Tag("cluster")
class RetractRoundsTest {
    /** After this many rounds the servers are replaced by new ones, so that they do not grow. */
    private static final int ROUNDS_OF_A_PAIR = 25;
    private static final Path REPORT = Path.of("target/retracted.txt");

    private final Map<String, Integer> outcomes = new TreeMap<>();
    private final List<String> wrong = new ArrayList<>();
    private final Map<Node, LostWrites> machines = new HashMap<>();
    /** The settings with which each server runs. */
    private final Map<Node, Map<String, String>> settings = new HashMap<>();

    @Test
    @Guards({P7, P11})
    @Timeout(36000)
    @Tag("long")
    void aServerThatCutsItsWalEqualsTheNewPrimary() throws Exception {
        int rounds = Integer.getInteger("pgreplica.rounds", Loops.rounds(25, 1000));
        long seed = Loops.SEED;
        for (int done = 0; done < rounds;) {
            try (var pair = CrashedPair.start(true, MixedLoad.SCHEMA)) {
                boolean same = true;
                for (var node : List.of(pair.former, pair.successor)) {
                    settings.put(node, Map.of());
                    machines.put(node, new LostWrites(node, CrashedPair.library().resolveSibling("lost_writes.so")));
                }
                for (int i = 1; i <= ROUNDS_OF_A_PAIR && done < rounds && same; i++) {
                    // Nobody writes to the other databases, and comparing them takes just as long.
                    var databases = i < ROUNDS_OF_A_PAIR ? List.of("app") : FileComparison.DATABASES;
                    same = play(pair, seed + done++, databases);
                }
            }
        }
        report("all: " + outcomes);
        assertThat(wrong).isEmpty();
        assertThat(outcomes.keySet()).as("nobody ever cut its WAL").anyMatch(outcome -> outcome.startsWith("cut"));
    }

    /** False if these servers are not the same any more. */
    private boolean play(CrashedPair pair, long seed, List<String> databases) throws Exception {
        // Not Random: seeds that follow each other would begin with the same choice.
        var random = new SplittableRandom(seed);
        var story = crash(pair, random);
        var conditions = settings.get(pair.former);
        // Nothing shall change the new primary while it is compared.
        reload(pair, pair.successor, Map.of("autovacuum", "off"));
        var fork = pair.promote();
        var differences = FileComparison.damagesAsPrimary(pair.successor, databases);
        if (!differences.isEmpty()) return failed("the node that came back before seed " + seed, differences);

        Optional<String> hindrance;
        try (var load = MixedLoad.start(pair.successor, 3, false)) {
            load.awaitWritten(random.nextInt(2000));
            hindrance = pair.retract(fork);
            if (hindrance.isEmpty()) {
                pair.former.awaitStreaming(LIMIT);
                load.awaitWritten(200 + random.nextInt(1000));
                load.endAndAwaitSessions();
            }
        }
        boolean cut = pair.former.log().lastIndexOf("takes back this node's WAL") > pair.former.log()
                .lastIndexOf(story);
        var outcome = hindrance.orElse(cut ? "cut" : "nothing to cut");
        outcomes.merge(outcome, 1, Integer::sum);
        report(seed + " " + story + " " + conditions + ": " + outcome);
        if (hindrance.isEmpty()) {
            differences = pair.differences(databases);
            if (!differences.isEmpty()) return failed("seed " + seed, differences);
            prepare(pair, random);
            pair.former.start().awaitStreaming(LIMIT);
        } else {
            prepare(pair, random);
            pair.cloneFormer();
        }
        pair.changePlaces();
        return true;
    }

    private boolean failed(String where, List<String> differences) throws IOException {
        wrong.add(where + ": " + differences);
        report(wrong.getLast());
        return false;
    }

    /** Chooses the settings for the next start of the server that is down. */
    private void prepare(CrashedPair pair, SplittableRandom random) throws IOException {
        var chosen = settings(random);
        var machine = machines.get(pair.former);
        if (random.nextInt(3) == 0) {
            chosen.put("fsync", "on");
            machine.note();
        } else {
            machine.noteNoMore();
        }
        settings.put(pair.former, chosen);
        pair.configure(pair.former, chosen);
    }

    private void reload(CrashedPair pair, Node node, Map<String, String> changes) {
        var all = new HashMap<>(settings.get(node));
        all.putAll(changes);
        pair.configure(node, all);
        node.signalPostmaster("HUP");
    }

    private static Map<String, String> settings(SplittableRandom random) {
        var settings = new HashMap<String, String>();
        // With little memory lost changes soon reach the data files, and then nothing is cut.
        settings.put("shared_buffers",
                List.of("1MB", "4MB", "32MB", "32MB", "32MB", "128MB", "128MB", "128MB").get(random.nextInt(8)));
        settings.put("autovacuum", random.nextBoolean() ? "on" : "off");
        settings.put("autovacuum_naptime", "1s");
        if (random.nextInt(3) == 0) {
            settings.putAll(
                    Map.of("bgwriter_delay", "10ms", "bgwriter_lru_maxpages", "1000", "bgwriter_lru_multiplier", "10"));
        }
        if (random.nextInt(4) == 0) settings.putAll(Map.of("max_wal_size", "32MB", "min_wal_size", "32MB"));
        return settings;
    }

    /** Returns what happened, in words that the log has, too. */
    private String crash(CrashedPair pair, SplittableRandom random) throws Exception {
        var story = new ArrayList<String>();
        var machine = machines.get(pair.former);
        reload(pair, pair.former, Map.of());
        try (var load = MixedLoad.start(pair.former, 2 + random.nextInt(6), random.nextInt(5) == 0)) {
            load.awaitWritten(500 + random.nextInt(4000));
            if (random.nextInt(4) == 0) Checks.checkpoint(pair.former);
            int kind = random.nextInt(10);
            boolean forLong = kind > 6;
            if (kind > 0) {
                pair.former.freezeTitled("walsender");
                story.add("held up");
                load.awaitWritten(forLong ? random.nextInt(5000) : random.nextInt(300));
            }
            if (forLong && random.nextBoolean()) {
                story.add("slow checkpoint");
                beside(pair, "select pg_backup_start('slow', false)");
                load.awaitWritten(random.nextInt(1500));
            }
            if (forLong && random.nextInt(3) == 0) {
                story.add("readers");
                load.end();
                var readers = new ArrayList<Thread>();
                for (int i = 0; i < 5; i++)
                    readers.add(beside(pair, "select count(*), sum(bal) from acc; select count(*) from item"));
                for (var reader : readers.subList(0, random.nextInt(6))) reader.join();
            }
            pair.former.kill();
        }
        if (machine.notes()) story.add("lost " + machine.losePower(random) + " writes");
        var words = "crashed: " + String.join(", ", story) + " " + random.nextInt(1_000_000);
        Files.writeString(pair.former.files().log(), words + "\n", StandardOpenOption.APPEND);
        return words;
    }

    private static Thread beside(CrashedPair pair, String sql) {
        return Thread.ofVirtual().start(() -> {
            try (var session = Session.open(pair.former.superuser("app"), LIMIT)) {
                session.query(sql, LIMIT);
            } catch (Exception killed) {
                // The session ends with the server.
            }
        });
    }

    private static void report(String line) throws IOException {
        Files.createDirectories(REPORT.getParent());
        Files.writeString(REPORT, line + "\n", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    }
}
