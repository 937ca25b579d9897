package pgreplica.harness.cli;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;

import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

import pgreplica.harness.Layout;
import pgreplica.harness.chaos.Chaos;
import pgreplica.harness.chaos.Workload;

/** Random faults on a real cluster, and an independent judgement of what its clients were told. */
@Command(name = "chaos", mixinStandardHelpOptions = true,
        description = "Random faults under load; then checks every answer that clients got.")
public final class ChaosCommand implements Callable<Integer> {
    @Option(names = "--nodes", paramLabel = "N", description = "how many (default: those of the layout)")
    private Integer nodes;

    @Option(names = "--layout", paramLabel = "NAME", defaultValue = "three",
            description = "three (default), five, witness (the last node is one) or priority-0 (the last node has it)")
    private String layout;

    @Option(names = "--sync", paramLabel = "MODE", defaultValue = "auto",
            description = "auto, quorum, quorum_available or off")
    private String syncMode;

    @Option(names = "--runs", paramLabel = "N", defaultValue = "20", description = "faults (default 20)")
    private int runs;

    @Option(names = "--minutes", paramLabel = "N", defaultValue = "600", description = "no new fault after this time")
    private int minutes;

    @Option(names = "--seed", paramLabel = "S", description = "of the sequence of faults (default: a new one)")
    private Long seed;

    @Option(names = "--netns", description = "nodes in network namespaces, and cuts among the faults; needs root")
    private boolean namespaces;

    @Option(names = "--only", paramLabel = "KIND", split = ",",
            description = "faults of these kinds, as a run prints them; operator: all his mistakes; machine: the rest")
    private List<String> only = List.of();

    @Option(names = "--in-order", description = "the kinds of --only take turns, instead of being drawn")
    private boolean inOrder;

    @Option(names = "--work", paramLabel = "JOB", split = ",",
            description = "long jobs that take turns beside the faults: ${COMPLETION-CANDIDATES} (default: all)")
    private List<Workload.Kind> work = List.of(Workload.Kind.values());

    @Option(names = "--pg", paramLabel = "VERSION", defaultValue = "${env:PGREPLICA_PG:-15}",
            description = "major version of PostgreSQL")
    private String version;

    @Option(names = "--json", paramLabel = "FILE", description = "write all figures there")
    private Path json;

    @Option(names = "--keep", paramLabel = "DIR", defaultValue = "build/chaos",
            description = "leave history, contents and logs there (default build/chaos)")
    private Path keep;

    @Option(names = "--again", paramLabel = "DIR", description = "only check what a run in quorum mode left there")
    private Path again;

    @Override
    public Integer call() throws IOException {
        if (again != null) {
            var verdict = Chaos.again(again);
            System.out.println(verdict.text());
            return verdict.holds() ? 0 : 1;
        }
        long chosen = seed != null ? seed : System.currentTimeMillis();
        var site = Layout.named(layout);
        var done = Chaos.run(new Chaos.Options(nodes != null ? nodes : site.nodes(), syncMode, runs,
                Duration.ofMinutes(minutes), chosen, namespaces,
                version, keep, only, inOrder && !only.isEmpty(), site, work));
        var report = done.report();
        report.print();
        if (json != null) report.write(json);
        System.out.println(done.isGood() ? "good, seed " + chosen
                : "FAILED seed=" + chosen + ", see " + keep + "; replay with: "
                        + done.replay());
        return done.isGood() ? 0 : 1;
    }
}
