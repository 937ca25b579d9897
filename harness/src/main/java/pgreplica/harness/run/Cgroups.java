package pgreplica.harness.run;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

import pgreplica.harness.Await;
import pgreplica.harness.HarnessException;

/** Limits for running processes, as a container has them. Closing lifts them; so does the end of this JVM. */
public final class Cgroups implements AutoCloseable {
    private static final Path ROOT = Path.of("/sys/fs/cgroup");
    private static final boolean VERSION_2 = Files.exists(ROOT.resolve("cgroup.controllers"));

    private final List<Path> groups = new CopyOnWriteArrayList<>();

    public Cgroups() {
        Runtime.getRuntime().addShutdownHook(new Thread(this::close));
    }

    /** Whether this user may set limits on this machine. */
    public static boolean areAvailable() {
        return Files.isWritable(top("cpu")) && Files.isWritable(top("pids"));
    }

    public static boolean canLimitWrites() {
        return Files.isWritable(top("blkio"));
    }

    private static Path top(String controller) {
        return VERSION_2 ? ROOT : ROOT.resolve(controller);
    }

    /** @param percent of one core, for all of the processes together */
    public void limitCpu(List<Long> pids, int percent) {
        limit("cpu", VERSION_2 ? "cpu.max" : "cpu.cfs_quota_us", percent * 1000, pids);
    }

    /** What the processes have used so far is not counted. */
    public void limitMemory(List<Long> pids, long bytes) {
        limit("memory", VERSION_2 ? "memory.max" : "memory.limit_in_bytes", bytes, pids);
    }

    public void limitProcesses(List<Long> pids, int most) {
        limit("pids", "pids.max", most, pids);
    }

    /** @param device as major:minor */
    public void limitWrites(List<Long> pids, String device, int bytesPerSecond) {
        limit("blkio", VERSION_2 ? "io.max" : "blkio.throttle.write_bps_device",
                device + (VERSION_2 ? " wbps=" : " ") + bytesPerSecond, pids);
    }

    /** The writes of a cloud volume. Version 1 of cgroups does not count what the kernel writes back by itself. */
    public void limitVolume(List<Long> pids, String device, int bytesPerSecond, int writesPerSecond) {
        limitWrites(pids, device, bytesPerSecond);
        var file = groups.getLast().resolve(VERSION_2 ? "io.max" : "blkio.throttle.write_iops_device");
        try {
            Files.writeString(file, device + (VERSION_2 ? " wiops=" : " ") + writesPerSecond);
        } catch (IOException failure) {
            throw new HarnessException("cannot write " + file + ": " + failure, failure);
        }
    }

    private void limit(String controller, String file, Object value, List<Long> pids) {
        var group = top(controller).resolve("pg_replica-" + pids.getFirst() + "-" + groups.size());
        try {
            groups.add(Files.createDirectory(group));
            Files.writeString(group.resolve(file), String.valueOf(value));
        } catch (IOException failure) {
            throw new HarnessException("cannot make the cgroup " + group + ": " + failure, failure);
        }
        for (long pid : pids) move(String.valueOf(pid), group);
    }

    private static void move(String pid, Path group) {
        try {
            Files.writeString(group.resolve("cgroup.procs"), pid);
        } catch (IOException failure) {
            if (ProcessTable.find(Long.parseLong(pid)).isPresent()) {
                throw new HarnessException("cannot move " + pid + " to " + group + ": " + failure, failure);
            }
        }
    }

    @Override
    public synchronized void close() {
        for (var group : groups) {
            Await.condition(group + " is removed", Duration.ofSeconds(20), () -> isRemoved(group), () -> "");
        }
        groups.clear();
    }

    /** A process may fork while the others are moved out. */
    private static boolean isRemoved(Path group) {
        try {
            for (var pid : Files.readAllLines(group.resolve("cgroup.procs"))) move(pid, group.getParent());
            Files.delete(group);
            return true;
        } catch (IOException _) {
            return false;
        }
    }
}
