package pgreplica.harness.bench;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.util.ArrayList;
import java.util.List;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;

/** Another program that writes to a node's volume as fast as it can. Each write of the server queues behind 32 MB. */
final class BusyVolumes implements AutoCloseable {
    /** It also ends with this JVM. */
    private static final String SCRIPT = "while kill -0 $PPID && dd if=/dev/zero of=\"$0\" bs=32M count=8 oflag=direct "
            + "conv=notrunc; do :; done";

    private final List<Process> writers = new ArrayList<>();

    /** Returns the process that must share the node's limits. */
    long add(Node node) {
        try {
            writers.add(new ProcessBuilder("sh", "-c", SCRIPT, node.files().data().resolveSibling("busy").toString())
                    .redirectError(Redirect.DISCARD).start());
            return writers.getLast().pid();
        } catch (IOException failure) {
            throw new HarnessException("cannot keep the volume of " + node + " busy", failure);
        }
    }

    void requireRunning() {
        if (!writers.stream().allMatch(Process::isAlive)) throw new HarnessException("dd could not write to a volume");
    }

    @Override
    public void close() {
        for (var writer : writers) {
            var children = writer.descendants().toList();
            writer.destroy();
            children.forEach(ProcessHandle::destroy);
        }
        writers.clear();
    }
}
