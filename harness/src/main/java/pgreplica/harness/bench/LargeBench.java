package pgreplica.harness.bench;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import pgreplica.harness.Cluster;
import pgreplica.harness.ClusterBuilder;
import pgreplica.harness.HarnessException;
import pgreplica.harness.run.Cgroups;
import pgreplica.harness.run.LoopDisk;

/** What the size of a database changes. A cluster and plain servers take turns, each as a {@link LargeSite}. */
public final class LargeBench {
    /** What happens to the primary. A restart is that of pg_ctl, and "busy" a crash with saturated standby volumes. */
    public enum Case {
        crash, switchover, restart, busy
    }

    private LargeBench() {}

    public static Report run(List<Case> cases, int runs, List<Long> sizes, String version) {
        if (!Cgroups.canLimitWrites()) throw new HarnessException("this needs the right to mount and to make cgroups");
        if (sizes.contains(0L)) throw new HarnessException("the data must have at least 1MB");
        var report = new Report("large", version);
        report.condition("site", LargeSite.DESCRIPTION);
        var values = new LinkedHashMap<String, List<Double>>();
        for (long megabytes : sizes) {
            try (var ours = servers(version, megabytes).untraced().start();
                    var plain = servers(version, megabytes).programsOf(ours).plainForComparison()
                            .set("wal_keep_size", (512 + megabytes) + "MB").set("wal_retrieve_retry_interval", "100")
                            .start()) {
                var sites = List.of(new LargeSite(ours, megabytes), new LargeSite(plain, megabytes));
                for (int turn = 0; turn < runs * cases.size(); turn++) {
                    var chosen = cases.get(turn % cases.size());
                    for (var site : sites) {
                        site.measure(chosen, (what, millis) -> {
                            String name = megabytes + " MB, " + chosen + ", " + site + ": " + what;
                            System.out.printf("%s %.1f ms%n", name, millis);
                            values.computeIfAbsent(name, _ -> new ArrayList<>()).add(millis);
                        });
                    }
                }
            }
        }
        values.forEach((what, all) -> report.add(new Statistics(what, "ms", all)));
        return report;
    }

    private static ClusterBuilder servers(String version, long megabytes) {
        return Cluster.of(3).version(version).ownDisksOf(LoopDisk.DEFAULT_MEGABYTES + 4 * megabytes)
                .set("shared_buffers", (32 + megabytes / 3) + "MB").set("max_wal_size", (1024 + megabytes) + "MB")
                .set("checkpoint_timeout", "15min");
    }
}
