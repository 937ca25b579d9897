package pgreplica.clustertests.rejoin;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;

import pgreplica.harness.Launch;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;

/**
 * A machine that loses power: some of its server's unsynced writes never reached the disk, and some only in part.
 * extension/test/lost_writes notes what each write replaced.
 */
final class LostWrites {
    private static final int SECTOR = 512;
    private static final int NOTE_SIZE = 24;

    private record Write(Path file, long inode, long at, ByteBuffer before) {}

    private final Node node;
    private final Path library;
    private final Path journal;
    private boolean notes;

    LostWrites(Node node, Path library) {
        this.node = node;
        this.library = library;
        this.journal = node.files().home().resolve("lost-writes");
    }

    /** Notes the server's writes from its next start on. The server is down, so its earlier writes are on disk. */
    void note() throws IOException {
        notes = true;
        Files.write(journal, new byte[0]);
        Account.forServers().own(journal);
        node.launchedBy(Launch.inside(server -> {
            var command = new ArrayList<>(
                    List.of("env", "-S", "LD_PRELOAD=${LD_PRELOAD}:" + library, "LOST_WRITES=" + journal));
            command.addAll(server);
            return command;
        }));
    }

    void noteNoMore() {
        notes = false;
        node.launchedBy(Launch.PLAIN);
    }

    /** Whether the server runs so that its machine can lose power. */
    boolean notes() {
        return notes;
    }

    /** The server was killed. Returns how many of its writes were lost, wholly or in part. */
    int losePower(SplittableRandom random) throws IOException {
        var unsynced = unsynced();
        int lost = 0;
        for (var write : unsynced.reversed()) {
            var before = write.before();
            int fate = random.nextInt(3);
            if (fate == 0 || !isStillThere(write)) continue;
            if (fate == 1) tear(write, random);
            try (var file = FileChannel.open(write.file(), StandardOpenOption.WRITE)) {
                file.write(before, write.at() + before.position());
            }
            lost++;
        }
        noteNoMore();
        Files.writeString(node.files().data().resolve("pg_replica.boot"), "another one");
        return lost;
    }

    /** Loses only the first sectors of a write, or only its last ones. */
    private static void tear(Write write, SplittableRandom random) {
        var before = write.before();
        long middle = (write.at() + random.nextInt(before.limit())) / SECTOR * SECTOR - write.at();
        if (middle <= 0) return;
        if (random.nextBoolean()) before.position((int) middle);
        else before.limit((int) middle);
    }

    private static boolean isStillThere(Write write) throws IOException {
        return Files.exists(write.file()) && Files.getAttribute(write.file(), "unix:ino").equals(write.inode());
    }

    private List<Write> unsynced() throws IOException {
        Map<Long, List<Write>> byFile = new HashMap<>();
        var all = new ArrayList<Write>();
        try (var file = FileChannel.open(journal)) {
            var notes = file.map(FileChannel.MapMode.READ_ONLY, 0, file.size()).order(ByteOrder.LITTLE_ENDIAN);
            while (notes.remaining() >= NOTE_SIZE) {
                long inode = notes.getLong();
                long at = notes.getLong();
                int pathLength = notes.getInt();
                int length = notes.getInt();
                long end = notes.position() + (long) pathLength + length;
                // A process that was killed in the middle of a note had not begun the write itself.
                boolean isWhole = pathLength >= 0 && length >= 0 && end <= notes.limit() - Long.BYTES
                        && notes.getLong((int) end) == inode;
                if (!isWhole) break;
                var path = new byte[pathLength];
                notes.get(path);
                var before = notes.slice(notes.position(), length);
                notes.position((int) end + Long.BYTES);
                if (pathLength == 0) {
                    byFile.remove(inode);
                    continue;
                }
                var write = new Write(Path.of(new String(path, StandardCharsets.UTF_8)), inode, at, before);
                byFile.computeIfAbsent(inode, _ -> new ArrayList<>()).add(write);
            }
        }
        byFile.values().forEach(all::addAll);
        return all;
    }
}
