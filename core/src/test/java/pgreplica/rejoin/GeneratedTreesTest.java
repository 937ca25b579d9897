package pgreplica.rejoin;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Rewinds and clones with random trees of files on the node and on its source. The node gets the source's files, and
 * nothing changes behind a link, in a mounted volume, or in a directory of another user.
 *
 * <p>Both programs are played. The real pg_basebackup cannot fill a read-only directory: see RejoinedDataTest.
 */
class GeneratedTreesTest {
    private static final List<String> NAMES = List.of("a", "ab", "c d");
    private static final int DEPTH = 3;

    private PlayedNode node;
    private SplittableRandom random;
    /** The node's links, mount points and directories of root, relative to its data directory. */
    private final List<Path> foreign = new ArrayList<>();
    /** The source's paths, and whether each is a directory. */
    private final Map<Path, Boolean> atSource = new TreeMap<>();

    static Stream<Arguments> cases() {
        return IntStream.range(0, 200).mapToObj(seed -> Arguments.of(seed % 2 == 0 ? "rewind" : "clone", seed));
    }

    @ParameterizedTest
    @MethodSource("cases")
    void theSourcesFilesArriveAndThoseOfOthersStay(String work, int seed, @TempDir Path home) throws IOException {
        node = new PlayedNode(home);
        random = new SplittableRandom(seed);
        fillNode(Path.of(""), 1);
        node.programs.put("pg_rewind", arguments -> node.pgRewind(arguments) && bring(Layout.REWIND));
        node.programs.put("pg_basebackup", arguments -> node.pgBasebackup(arguments) && bring(Layout.CLONE));
        var before = describeForeign();

        if (!node.attempt(work)) {
            assertThat(node.failure).as("only the planted I/O error ends an attempt").endsWith("error 5");
            node.succeeds(work);
        }

        assertThat(describeForeign()).isEqualTo(before);
        for (var path : atSource.keySet()) checkSourceEntry(path);
        assertThat(node.read("base/1/1")).isEqualTo("new");
    }

    private void checkSourceEntry(Path path) {
        boolean isDirectory = atSource.get(path);
        boolean wouldRemoveForeign = !isDirectory && foreign.stream().anyMatch(place -> place.startsWith(path));
        if (foreign.contains(path) || wouldRemoveForeign) {
            assertThat(node.log).anyMatch(line -> line.startsWith("pg_replica leaves \"" + path + "\" as it is"));
        } else if (foreign.stream().noneMatch(path::startsWith)) {
            if (isDirectory) assertThat(node.disk.data.resolve(path)).isDirectory();
            else assertThat(node.disk.data.resolve(path)).hasContent("new " + path);
        }
    }

    private void fillNode(Path directory, int depth) throws IOException {
        for (var name : NAMES) {
            var path = directory.resolve(name);
            var file = node.disk.data.resolve(path);
            int choice = random.nextInt(7);
            if (choice == 0) Files.writeString(file, "old");
            else if (choice == 1) makeForeign(path);
            else if (choice > 2) {
                Files.createDirectory(file);
                if (choice > 3 && depth < DEPTH) fillNode(path, depth + 1);
                protectSometimes(file);
            }
        }
    }

    private void makeForeign(Path path) throws IOException {
        var place = node.disk.data.resolve(path);
        boolean isDirectory = random.nextInt(4) > 0;
        foreign.add(path);
        switch (random.nextInt(isDirectory ? 3 : 2)) {
            case 0 -> {
                var target = node.home.resolve("outside" + foreign.size());
                Files.createSymbolicLink(place, target);
                place = target;
            }
            case 1 -> node.disk.mounts.add(place);
            default -> node.disk.ofRoot.add(place);
        }
        if (isDirectory) Files.createDirectory(place);
        else Files.writeString(place, "own");
        for (var name : NAMES) {
            if (isDirectory && random.nextBoolean()) Files.writeString(place.resolve(name), "own");
        }
        protectSometimes(place);
    }

    /** Adds the source's tree to the copy. In many cases an I/O error then interrupts the swap. */
    private boolean bring(String copy) throws IOException {
        fillCopy(node.disk.data.resolve(copy), Path.of(""), 1);
        node.questionsBeforeErrorInSwap = random.nextInt(200);
        return true;
    }

    private void fillCopy(Path copy, Path directory, int depth) throws IOException {
        for (var name : NAMES) {
            var path = directory.resolve(name);
            int choice = random.nextInt(7);
            if (choice == 0) continue;
            atSource.put(path, choice > 2);
            if (choice > 2) Files.createDirectory(copy.resolve(path));
            else Files.writeString(copy.resolve(path), "new " + path);
            if (choice > 3 && depth < DEPTH) fillCopy(copy, path, depth + 1);
            protectSometimes(copy.resolve(path));
        }
    }

    private void protectSometimes(Path path) throws IOException {
        if (random.nextInt(4) == 0) Files.setPosixFilePermissions(path, PosixFilePermissions.fromString("r-xr-x---"));
    }

    private Map<Path, String> describeForeign() throws IOException {
        var described = new TreeMap<Path, String>();
        for (var place : foreign) {
            try (var files = Files.walk(node.disk.data.resolve(place).toRealPath())) {
                for (var file : files.toList()) {
                    var attributes = new TreeMap<>(Files.readAttributes(file, "unix:mode,ino,ctime", NOFOLLOW_LINKS));
                    described.put(file, attributes + (Files.isDirectory(file) ? "" : Files.readString(file)));
                }
            }
        }
        return described;
    }
}
