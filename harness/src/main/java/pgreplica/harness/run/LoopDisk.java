package pgreplica.harness.run;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import pgreplica.harness.Await;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Trees;

/** A new ext4 file system in a file, on a loop device. It can lose power. */
public final class LoopDisk implements AutoCloseable {
    public static final long DEFAULT_MEGABYTES = 8192;
    private static final Duration LIMIT = Duration.ofSeconds(60);

    /**
     * EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH. It would end any other file system of the machine just as
     * well, so the open directory must prove to be on our device.
     */
    private static final String SHUT_DOWN = """
            my ($path, $device) = @ARGV;
            open(my $directory, '<', $path) or die "$path: $!";
            -b $device && (stat $directory)[0] == (stat $device)[6] or die "$path is not on $device";
            ioctl($directory, 0x8004587d, my $flags = pack('I', 2)) or die "$path: $!";
            """;

    private final Path mount;
    private final Path image;
    private Optional<Volume> volume = Optional.empty();
    private boolean isMounted;

    private LoopDisk(Path mount) {
        this.mount = mount;
        this.image = Path.of(mount + ".img");
    }

    /** Makes the directory, and a sparse file beside it. Neither may exist. */
    public static LoopDisk at(Path directory) {
        return at(directory, DEFAULT_MEGABYTES);
    }

    public static LoopDisk at(Path directory, long megabytes) {
        var disk = formatted(directory, megabytes);
        disk.mount();
        return disk;
    }

    /** The same on a {@link Volume}. Such a disk cannot lose power. */
    public static LoopDisk onVolumeAt(Path directory, long megabytes) {
        var disk = formatted(directory, megabytes);
        disk.volume = Optional.of(new Volume(disk.image));
        disk.mount();
        return disk;
    }

    private static LoopDisk formatted(Path directory, long megabytes) {
        var disk = new LoopDisk(directory);
        Exec.run(List.of("dd", "if=/dev/null", "of=" + disk.image, "conv=excl", "bs=1M", "seek=" + megabytes));
        Exec.run(List.of("mkfs.ext4", "-q", "-m", "0", "-E", "lazy_journal_init", disk.image.toString()));
        return disk;
    }

    public Volume volume() {
        return volume.orElseThrow();
    }

    /** Whether this machine lets us make such a disk and cut its power. Containers often do not. */
    public static boolean isAvailable() throws IOException {
        var place = Files.createTempDirectory("pg_replica-disk");
        try (var disk = at(place.resolve("trial"))) {
            disk.losePower();
            return true;
        } catch (HarnessException refused) {
            System.out.println("this machine has no disks that can lose power: " + refused.getMessage());
            return false;
        } finally {
            Trees.delete(place);
        }
    }

    private void mount() {
        Exec.run(List.of("mkdir", mount.toString()));
        Exec.run(List.of("mount", "-o", volume.isPresent() ? "noinit_itable" : "loop,discard,noinit_itable",
                volume.map(Volume::device).orElse(image.toString()), mount.toString()));
        isMounted = true;
    }

    /** The loop device of our file; empty when the kernel has let go of the file system. */
    private String device() {
        return Exec.run(List.of("losetup", "--noheadings", "--output=NAME", "--associated", image.toString())).strip();
    }

    /** As major:minor. */
    public String deviceNumber() {
        return Exec.run(List.of("mountpoint", "--fs-devno", mount.toString())).strip();
    }

    public void sync() {
        Exec.run(List.of("sync", "-f", mount.toString()));
    }

    /** Drops all that has not reached the disk, and mounts it again. No process may use it any more. */
    public void losePower() {
        Exec.run(List.of("perl", "-e", SHUT_DOWN, mount.toString(), device()));
        close();
        Await.condition(image + " is released", LIMIT, () -> device().isEmpty(), this::device);
        mount();
    }

    @Override
    public void close() {
        if (!isMounted) return;
        volume.ifPresent(Volume::close);
        Exec.run(List.of("umount", "--lazy", mount.toString()));
        isMounted = false;
        // This also unmounts it in the mount namespaces that were made meanwhile.
        Exec.run(List.of("rmdir", mount.toString()));
    }
}
