package pgreplica.rejoin;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import pgreplica.base.SharedNumbers.Step;
import pgreplica.instance.CloneMethod;

/**
 * The host of node n1, with its source n2 and PostgreSQL's programs. Its files say "old", the source's "new". At each
 * step it checks that a power failure would undo nothing of the step before.
 */
final class PlayedNode implements Host {
    static final String VERSION = "PG_15_1";
    /** Segments of the played pg_control have 3 bytes, as "old" has. The fork is in the third one. */
    static final String COMMON = "000000010000000000000001";
    static final String FORKED = "000000010000000000000002";

    /** Writes files and says lines; false if it fails. */
    interface Played {
        boolean run(List<String> arguments) throws IOException;
    }

    private record Words(int error, List<String> words) implements Reply {
        @Override
        public Iterator<String> iterator() {
            return words.iterator();
        }
    }

    final Path home;
    final PlayedDisk disk;
    final Map<String, String> settings = new TreeMap<>(Map.of("archive_mode", "on", "min_wal_size", "80",
            "max_wal_size", "1024"));
    /** The source's rows for a query that has this text in it. */
    final Map<String, List<String>> answers = new LinkedHashMap<>();
    final Map<String, Played> programs = new TreeMap<>();
    final Deque<String> output = new ArrayDeque<>();
    final List<String> log = new ArrayList<>();
    /** Each program that ran, with its arguments. */
    final List<String> ran = new ArrayList<>();
    final List<String> asked = new ArrayList<>();

    int step = Step.ORDERED;
    String fork = "0/7";
    String standby = "";
    CloneMethod method = CloneMethod.BESIDE;
    /** How the source answers a connection whose string has this text in it. */
    String refuses = "nobody";
    String failure = "";
    int refusal;
    /** As {@link PlayedDisk#questionsBeforeError}, but counted from when the new data begins to move in. */
    int questionsBeforeErrorInSwap = -1;

    private final Helper helper = new Helper();
    private String task = "";
    private boolean programSucceeds;

    PlayedNode(Path temporary) throws IOException {
        home = temporary.toRealPath();
        disk = new PlayedDisk(Files.createDirectory(home.resolve("data")));
        Files.createDirectory(home.resolve("state"));
        Files.createDirectory(disk.data.resolve("pg_tblspc"));
        fill(".", "old");
        disk.put("pg_wal/" + FORKED, "old");
        disk.put("pg_replica.identity", "own");
        answers.put("regexp_split_to_table", List.of("0/7"));
        answers.put("pg_control_checkpoint()", List.of("2"));
        programs.put("pg_rewind", this::pgRewind);
        programs.put("pg_basebackup", this::pgBasebackup);
    }

    static String control(boolean isShutDown, int nextOid) {
        return (isShutDown ? 1 : 0) + " 0 3 1 0/4 0/4 " + nextOid + " 0 0/0";
    }

    void fill(String data, String content) throws IOException {
        for (var name : List.of("PG_VERSION", "base/1/1", "global/1", "pg_xact/0000", "pg_wal/" + COMMON)) {
            disk.put(data + "/" + name, content);
        }
        disk.put(data + "/global/pg_control", control(true, 20000));
        Files.createDirectories(disk.data.resolve(data + "/pg_wal/archive_status"));
        Files.createDirectories(disk.data.resolve(data + "/pg_tblspc"));
    }

    /** It removes the segments that the source does not list, and the source does not list those that it is told of. */
    boolean pgRewind(List<String> arguments) throws IOException {
        output.add("pg_rewind: servers diverged at WAL location 0/7 on timeline 1");
        output.add("pg_rewind: need to copy 1 MB");
        if (arguments.contains("--dry-run")) return true;
        Files.delete(disk.data.resolve(Layout.REWIND + "/pg_wal/" + COMMON));
        fill(Layout.REWIND, "new");
        Files.delete(disk.data.resolve(Layout.REWIND + "/pg_wal/" + COMMON));
        Files.delete(disk.data.resolve(Layout.REWIND + "/pg_wal/" + FORKED));
        return true;
    }

    boolean pgBasebackup(List<String> arguments) throws IOException {
        Files.createDirectories(disk.data.resolve(Layout.CLONE + "/pg_tblspc"));
        for (var argument : arguments) {
            var parts = argument.split("=");
            if (parts[0].equals("--waldir")) link(Layout.CLONE + "/pg_wal", Path.of(parts[1]));
            if (parts[0].equals("--tablespace-mapping")) {
                var rows = answers.get("pg_tablespace");
                var link = Layout.CLONE + "/pg_tblspc/" + rows.get(rows.indexOf(parts[1]) - 2);
                link(link, Path.of(parts[2]));
                disk.put(link + "/" + VERSION + "/1", "new");
            }
        }
        fill(Layout.CLONE, "new");
        return true;
    }

    void link(String name, Path directory) throws IOException {
        Files.createSymbolicLink(disk.data.resolve(name), Files.createDirectories(directory));
    }

    /** The content of a file, or "nothing". */
    String read(String name) throws IOException {
        var path = disk.data.resolve(name);
        return Files.exists(path) ? Files.readString(path) : "nothing";
    }

    boolean attempt(String work) {
        task = work;
        disk.unsynced.clear();
        disk.removalsCount = false;
        return helper.attempt(this);
    }

    void succeeds(String work) {
        boolean done = attempt(work);
        assertThat(done).as(failure).isTrue();
    }

    /** Returns why. */
    String fails(String work) {
        assertThat(attempt(work)).isFalse();
        return failure;
    }

    @Override
    public Reply call(Call call, String... words) {
        try {
            return switch (call) {
                case CONNECT -> words[0].contains(refuses) ? new Words(-1, List.of("2", "refuses")) : good();
                case START -> start(words);
                case LINE -> output.isEmpty() ? new Words(-1, List.of("")) : good(output.remove());
                case FINISH -> new Words(programSucceeds && words[0].isEmpty() ? 0 : -1, List.of(words[0]));
                default -> new Words(0, carryOut(call, words));
            };
        } catch (IOException failed) {
            return new Words(PlayedDisk.errno(failed), List.of(failed.toString()));
        }
    }

    private static Reply good(String... words) {
        return new Words(0, List.of(words));
    }

    private Reply start(String... words) {
        var arguments = List.of(words).subList(2, words.length);
        ran.add(words[1] + " " + String.join(" ", arguments));
        output.clear();
        try {
            programSucceeds = programs.get(words[1]).run(arguments);
        } catch (IOException broken) {
            throw new UncheckedIOException(broken);
        }
        return good();
    }

    private List<String> carryOut(Call call, String... words) throws IOException {
        return switch (call) {
            case JOB -> List.of(task, "n2", standby, "a test", "n1", disk.data.toString(),
                    home.resolve("state").toString(), VERSION, step + " 1 " + fork + " 0/8 " + method.number());
            case SETTING -> List.of(settings.getOrDefault(words[0], ""));
            case CONTROL -> List.of(Files.readString(disk.data.resolve(words[0] + "/" + Layout.CONTROL)), "7", "");
            case WAL_END -> List.of("8");
            case CONNINFO, ADDRESS -> List.of(String.join(" ", words), "5432");
            case ASK -> {
                asked.add(words[0]);
                yield answers.entrySet().stream().filter(answer -> words[0].contains(answer.getKey()))
                        .map(Map.Entry::getValue).findFirst().orElse(List.of());
            }
            case FETCH -> List.of("" + Files.writeString(disk.data.resolve(words[1]), "fetched").toFile().length());
            case IS_ON_COMMAND_LINE, IS_SHORT_OF_ROOM, IS_OWN_LABEL -> PlayedDisk.only(false);
            case PHASE, PROGRESS, SLEEP, DISCONNECT, SET_VARIABLE, CORRECT_CONTROL, REMOVE_CONSENT -> List.of();
            case STEP, LOG, FAILED, ALTER_SYSTEM, REMOVE_IDENTITY -> note(call, words);
            default -> disk.call(call, words);
        };
    }

    private List<String> note(Call call, String... words) throws IOException {
        switch (call) {
            case STEP -> {
                assertThat(disk.unsynced).as("not synced before step " + words[0]).isEmpty();
                step = Integer.parseInt(words[0]);
                disk.removalsCount = step == Step.REMOVING;
                if (step == Step.RETURNING && questionsBeforeErrorInSwap >= 0) {
                    disk.questionsBeforeError = questionsBeforeErrorInSwap;
                }
            }
            case FAILED -> {
                failure = words[0];
                refusal = Integer.parseInt(words[1]);
            }
            case ALTER_SYSTEM -> settings.put(words[0], words[1]);
            case REMOVE_IDENTITY -> Files.deleteIfExists(disk.data.resolve("pg_replica.identity"));
            default -> log.add(String.join(" ", words).strip());
        }
        return List.of();
    }
}
