package pgreplica.rejoin;

import java.util.ArrayList;
import java.util.List;

/** One run of a program such as pg_rewind. */
final class Program {
    /** Looks at each line that is not about progress. */
    interface Watcher {
        /** Returns why the program is to end now, or an empty text. */
        String read(String line);
    }

    final String name;
    /** What it said in the end, or why it was ended. */
    String lastLine = "";
    boolean gotNoConnection;

    private final Job job;
    private final List<String> arguments;
    private boolean isLogged = true;
    private long limitSeconds;

    /** The name is that of a program beside the server's, or a path. */
    Program(Job job, String name, List<String> arguments) {
        this.job = job;
        this.name = name;
        this.arguments = arguments;
    }

    static Program shell(Job job, String command) {
        return new Program(job, "/bin/sh", List.of("-c", command));
    }

    /** An archive_command or restore_command, in the directory "data". It gets a minute for each 16 MB, or for less. */
    static Program forSegment(Job job, String command, String data, String directory, String name, long segmentSize) {
        var filled = new StringBuilder(data.equals(".") ? "" : "cd ./" + data + " || exit; ");
        for (int i = 0; i < command.length(); i++) {
            boolean isPlaceholder = command.charAt(i) == '%' && Scan.span(command, i + 1, "%pfr") > i + 1;
            char letter = command.charAt(isPlaceholder ? ++i : i);
            if (!isPlaceholder || letter == '%') filled.append(letter);
            else filled.append(letter == 'p' ? directory + "/" + name : name);
        }
        return shell(job, filled.toString()).within(60 * Math.max(1, segmentSize >> 24));
    }

    /** Without a time limit, a program is ended only when it does nothing for long. */
    Program within(long seconds) {
        limitSeconds = seconds;
        return this;
    }

    Program quietly() {
        isLogged = false;
        return this;
    }

    boolean run() {
        return run(_ -> "");
    }

    boolean run(Watcher watcher) {
        var words = new ArrayList<>(List.of(Long.toString(limitSeconds), name));
        words.addAll(arguments);
        var reply = job.host.call(Call.START, words.toArray(new String[0]));
        if (!reply.isGood()) {
            lastLine = "could not start it: " + reply.first();
            return false;
        }
        String reasonToEnd = "";
        while (reasonToEnd.isEmpty()) {
            reply = job.host.call(Call.LINE);
            if (!reply.isGood()) break;
            var line = reply.first();
            if (isProgress(line)) continue;
            note(line);
            reasonToEnd = watcher.read(line);
        }
        reply = job.host.call(Call.FINISH, reasonToEnd);
        if (!reply.first().isEmpty()) lastLine = reply.first();
        return reply.isGood();
    }

    /** "1234/5678 kB (21%) copied", as pg_rewind and pg_basebackup say it. */
    private boolean isProgress(String line) {
        var scan = new Scan(line);
        long done = scan.number() * 1024;
        long total = scan.past("/").number() * 1024;
        if (!scan.past("kB").fits()) return false;
        job.host.call(Call.PROGRESS, Long.toString(done), Long.toString(Math.max(done, total)));
        return true;
    }

    private void note(String line) {
        // The program's own words are in English; behind them come the server's.
        if (line.contains(": error: connection to server ")) gotNoConnection = true;
        // The first line of an error says more than what follows it.
        if (!lastLine.contains("error: ") && !lastLine.contains("FATAL: ")) lastLine = line;
        if (isLogged) job.log(line);
    }
}
