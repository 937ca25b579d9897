package pgreplica.harness.run;

import java.io.FileInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;

import pgreplica.harness.HarnessException;

/** One look at the processes of this machine. */
public final class ProcessTable {

    /**
     * One process.
     *
     * @param program the file's name; a process that executes itself anew keeps it while it has no command line
     * @param state   the kernel's letter: T is stopped, Z a zombie
     */
    public record Entry(long pid, long parent, String program, char state, String commandLine, String directory) {
        public boolean frozen() {
            return state == 'T';
        }
    }

    /** A psql, a shell or an editor of a person may sit in a server's directory as well, and is not the server's. */
    private static final Set<String> SERVER_PROGRAMS = Set.of("postgres", "pg_rewind", "pg_basebackup");
    private static final long PF_KTHREAD = 0x200000;
    private static final int STAT_BYTES = 256;

    private final NavigableMap<Long, Entry> entries;

    private ProcessTable(NavigableMap<Long, Entry> entries) {
        this.entries = entries;
    }

    /** Zombies are left out, since they hold nothing and answer nobody, and so are the threads of the kernel. */
    public static ProcessTable look() {
        var names = Path.of("/proc").toFile().list((directory, name) -> Character.isDigit(name.charAt(0)));
        if (names == null) throw new HarnessException("/proc is not readable");
        return of(Stream.of(names).map(Long::valueOf).toList());
    }

    /**
     * One look at these processes. Command line and directory cost twice as much as the rest, so they are read only
     * where they tell whose a process is: of a server's programs, unless the parent has told it.
     */
    static ProcessTable of(List<Long> pids) {
        var entries = new TreeMap<Long, Entry>();
        for (var pid : pids) {
            read(pid).flatMap(entry -> {
                var parent = entries.get(entry.parent());
                boolean told = isPostgres(parent) && !parent.directory().isEmpty();
                return told || !SERVER_PROGRAMS.contains(entry.program()) ? Optional.of(entry) : completed(entry);
            }).ifPresent(entry -> entries.put(pid, entry));
        }
        return new ProcessTable(entries);
    }

    private static boolean isPostgres(Entry entry) {
        return entry != null && entry.program().equals("postgres");
    }

    /** One process, now. */
    public static Optional<Entry> find(long pid) {
        return read(pid).flatMap(ProcessTable::completed);
    }

    /**
     * Everything that belongs to a server: its postmaster, whatever descends from it, and orphans, which are known by a
     * working directory below the node's home or by naming that home on their command line. The postmaster comes first:
     * one that sees a process killed before itself tells the others that this server will be back.
     */
    public List<Entry> belongingTo(Optional<Long> postmaster, Path home) {
        var pids = new TreeSet<Long>();
        postmaster.filter(entries::containsKey).ifPresent(pids::add);
        var prefix = home + "/";
        for (var entry : entries.values()) {
            if (entry.directory().startsWith(prefix) || entry.commandLine().contains(prefix)) pids.add(entry.pid());
        }
        boolean grown = true;
        while (grown) {
            grown = false;
            for (var entry : entries.values()) grown |= pids.contains(entry.parent()) && pids.add(entry.pid());
        }
        pids.remove(ProcessHandle.current().pid());
        return pids.stream().sorted(Comparator.comparing(pid -> !postmaster.equals(Optional.of(pid)))).map(entries::get)
                .flatMap(entry -> completed(entry).stream()).toList();
    }

    /** The server that works in this data directory; what it forked before its start is not it. */
    public Optional<Entry> postmasterIn(Path data) {
        return entries.values().stream()
                .filter(entry -> isPostgres(entry) && entry.directory().equals(data.toString())
                        && !entry.commandLine().contains(" --single ") && !isPostgres(entries.get(entry.parent())))
                .findFirst();
    }

    /** Resident, private and peak memory and CPU of one process; empty if it has gone. */
    public static Optional<Usage> usage(long pid) {
        try {
            long resident = 0;
            long proportional = 0;
            long ownKib = 0;
            boolean isServersSegment = false;
            for (var line : Files.readAllLines(Path.of("/proc/" + pid + "/smaps"))) {
                // Linux calls a page private that one process has mapped. Those of PostgreSQL's dynamic shared memory,
                // such as its statistics, exist without that process too.
                if (!Character.isUpperCase(line.charAt(0))) isServersSegment = line.contains(" /dev/shm/PostgreSQL.");
                if (line.startsWith("Rss:")) resident += number(line);
                if (line.startsWith("Pss:")) proportional += number(line);
                if (line.matches("Private_(Clean|Dirty):.*") && !isServersSegment) ownKib += number(line);
            }
            long descriptors = count(Path.of("/proc/" + pid + "/fd"));
            return Optional.of(new Usage(resident, proportional, ownKib, cpuNanos(pid), wakes(pid), descriptors));
        } catch (IOException gone) {
            return Optional.empty();
        }
    }

    /**
     * Memory in KiB, CPU time, how often it was scheduled after waiting for something, open file descriptors. The
     * proportional size counts a page that n processes share as 1/n of a page.
     */
    public record Usage(long residentKib, long proportionalKib, long privateKib, long cpuNanos, long wakes,
            long descriptors) {}

    /** CPU time so far. */
    public static long cpuNanos(long pid) throws IOException {
        return Long.parseLong(Files.readString(Path.of("/proc/" + pid + "/schedstat")).split(" ")[0]);
    }

    /** The same with that of its children that have ended, which the kernel rounds to 10 ms; 0 if it has gone. */
    public static long cpuNanosWithChildren(long pid) {
        try {
            var stat = Files.readString(Path.of("/proc/" + pid + "/stat"));
            var fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ");
            return cpuNanos(pid) + (Long.parseLong(fields[13]) + Long.parseLong(fields[14])) * 10_000_000;
        } catch (IOException gone) {
            return 0;
        }
    }

    private static long wakes(long pid) throws IOException {
        for (var line : Files.readAllLines(Path.of("/proc/" + pid + "/status"))) {
            if (line.startsWith("voluntary_ctxt_switches:")) return number(line);
        }
        return 0;
    }

    private static long number(String line) {
        return Long.parseLong(line.trim().split("\\s+")[1]);
    }

    private static long count(Path directory) throws IOException {
        try (var entries = Files.list(directory)) {
            return entries.count();
        }
    }

    /** Without command line and directory. */
    private static Optional<Entry> read(long pid) {
        try (var file = new FileInputStream("/proc/" + pid + "/stat")) {
            // One call of the system: the kernel makes up the whole line at once.
            var line = new byte[STAT_BYTES];
            var stat = new String(line, 0, Math.max(0, file.read(line)), StandardCharsets.UTF_8);
            var name = stat.substring(stat.indexOf('(') + 1, stat.lastIndexOf(')'));
            var fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ", 8);
            char state = fields[0].charAt(0);
            if (state == 'Z' || state == 'X' || (Long.parseLong(fields[6]) & PF_KTHREAD) != 0) return Optional.empty();
            return Optional.of(new Entry(pid, Long.parseLong(fields[1]), name, state, "", ""));
        } catch (IOException gone) {
            return Optional.empty();
        }
    }

    private static Optional<Entry> completed(Entry entry) {
        try {
            return Optional.of(new Entry(entry.pid(), entry.parent(), entry.program(), entry.state(),
                    commandLine(entry.pid()), directory(entry.pid())));
        } catch (IOException gone) {
            return Optional.empty();
        }
    }

    private static String commandLine(long pid) throws IOException {
        var bytes = Files.readAllBytes(Path.of("/proc/" + pid + "/cmdline"));
        return new String(bytes, StandardCharsets.UTF_8).replace('\0', ' ').trim();
    }

    private static String directory(long pid) {
        try {
            return Files.readSymbolicLink(Path.of("/proc/" + pid + "/cwd")).toString();
        } catch (IOException notOurs) {
            return "";
        }
    }

    /** Sends one signal to all of them at once. Those that have ended meanwhile do not matter. */
    public static void signal(String signal, List<Long> pids) {
        if (pids.isEmpty()) return;
        var command = new ArrayList<>(List.of("kill", "-" + signal));
        pids.forEach(pid -> command.add(pid.toString()));
        Exec.attempt(command);
    }

    /** SIGKILL without starting a program: as close to "now" as it gets. */
    public static void killAtOnce(List<Long> pids) {
        var handles = pids.stream().flatMap(pid -> ProcessHandle.of(pid).stream()).toList();
        handles.forEach(ProcessHandle::destroyForcibly);
    }
}
