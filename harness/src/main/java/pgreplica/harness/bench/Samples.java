package pgreplica.harness.bench;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

import pgreplica.harness.HarnessException;
import pgreplica.harness.run.Exec;

/** Where processes spend their CPU time, by looking at them ten thousand times a second of it ({@code perf}). */
final class Samples {
    private Samples() {}

    /** Percent of the CPU time that the processes spend in the code of this file while the load runs. */
    static double percentIn(String file, List<Integer> pids, Runnable load) {
        Path data = null;
        try {
            data = Files.createTempFile("pg_replica-samples", ".data");
            var listed = pids.stream().map(String::valueOf).collect(Collectors.joining(","));
            var recorder = Exec.builder(List.of("perf", "record", "-q", "-e", "cpu-clock", "-F", "10000", "-p", listed,
                    "-o", data.toString()), Map.of()).redirectErrorStream(true)
                    .redirectOutput(ProcessBuilder.Redirect.DISCARD).start();
            try {
                load.run();
            } finally {
                recorder.destroy(); // Asks it to write down what it has.
                recorder.waitFor();
            }
            return percentIn(file,
                    Exec.run(List.of("perf", "report", "-q", "--stdio", "--sort", "dso", "-i", data.toString())));
        } catch (IOException failure) {
            throw new HarnessException("cannot run perf, which Debian has in linux-perf: " + failure.getMessage(),
                    failure);
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw new HarnessException("interrupted while samples are taken", interrupted);
        } finally {
            if (data != null) data.toFile().delete();
        }
    }

    /** Lines like {@code 0.38%  pg_replica.so}. */
    static double percentIn(String file, String report) {
        var lines = report.lines().map(String::strip).filter(line -> line.contains("%")).toList();
        if (lines.isEmpty()) throw new HarnessException("perf saw nothing: " + report);
        return lines.stream().filter(line -> line.endsWith(" " + file))
                .mapToDouble(line -> Double.parseDouble(line.substring(0, line.indexOf('%')))).sum();
    }
}
