package pgreplica.harness.run;

import java.nio.file.Path;
import java.util.List;

/** What the kernel has of files. Nothing here works on a file system in memory. */
public final class PageCache {
    private PageCache() {}

    /** As a reboot does, but only for this file, or those below this directory. */
    public static void forget(Path path) {
        Exec.run(List.of("sync", "-f", path.toString()));
        Exec.attempt(List.of("find", path.toString(), "-type", "f", "-size", "+64k", "-exec", "dd", "if={}",
                "iflag=nocache", "count=0", "status=none", ";"));
    }

    public static long bytesOf(Path file) {
        return Long.parseLong(Exec.run(List.of("fincore", "-nb", "-o", "RES", file.toString())).strip());
    }
}
