package pgreplica.harness.run;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import pgreplica.harness.HarnessException;

/** A block device like a cloud volume: it has a queue of 64 requests, and its rate can be limited. See volume.c. */
public final class Volume implements AutoCloseable {
    private static final long UNLIMITED = 1_000_000_000_000L;

    private final Process server;
    private final String device;

    Volume(Path image) {
        String program = image + ".volume";
        try (var source = Volume.class.getResourceAsStream("volume.c")) {
            Exec.run(List.of("gcc", "-pthread", "-x", "c", "-", "-o", program), Map.of(),
                    new String(source.readAllBytes(), StandardCharsets.UTF_8));
            var file = Files.createFile(Path.of(image + ".file"));
            server = Exec.builder(List.of(program, image.toString(), file.toString()), Map.of())
                    .redirectErrorStream(true).start();
            device = String.valueOf(server.inputReader().readLine());
        } catch (IOException failure) {
            throw new HarnessException("cannot make a volume of " + image + ": " + failure, failure);
        }
        if (!device.matches("/dev/loop[0-9]+")) throw new HarnessException("cannot make a volume: " + device);
    }

    public static boolean isAvailable() {
        return Files.isWritable(Path.of("/dev/fuse")) && Files.isWritable(Path.of("/dev/loop-control"));
    }

    String device() {
        return device;
    }

    /** Reads and writes count alike. */
    public void limit(long bytesPerSecond, long requestsPerSecond) {
        try {
            server.outputWriter().append(bytesPerSecond + " " + requestsPerSecond + "\n").flush();
        } catch (IOException failure) {
            throw new HarnessException("the volume " + device + " has ended: " + failure, failure);
        }
    }

    public void liftLimit() {
        limit(UNLIMITED, UNLIMITED);
    }

    /** The device goes when its file system is unmounted. */
    @Override
    public void close() {
        try {
            server.getOutputStream().close();
        } catch (IOException failure) {
            throw new HarnessException("cannot end the volume " + device + ": " + failure, failure);
        }
    }
}
