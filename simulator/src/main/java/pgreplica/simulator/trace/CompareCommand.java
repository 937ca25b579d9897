package pgreplica.simulator.trace;

import java.lang.reflect.InvocationTargetException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.concurrent.Callable;
import pgreplica.codec.HostActionCodec;
import pgreplica.codec.HostEventCodec;
import pgreplica.codec.Session;
import pgreplica.simulator.RecordedEvents;
import pgreplica.simulator.Words;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** For a change that is to leave the behaviour as it is. */
@Command(name = "compare", mixinStandardHelpOptions = true,
        description = "Gives the events of simulated clusters to this core and to that of another built checkout, "
                + "and tells the first difference in their actions.")
final class CompareCommand implements Callable<Integer> {
    @Parameters(index = "0", description = "the other checkout")
    private Path other;

    @Parameters(index = "1", defaultValue = "1000000", description = "how many events")
    private long events;

    @Parameters(index = "2", defaultValue = "1", description = "the seed of the first cluster")
    private long seed;

    @Override
    public Integer call() throws Exception {
        var classes = new URL[] {other.resolve("core/target/classes").toUri().toURL(),
                other.resolve("codec/target/classes").toUri().toURL()};
        try (var loader = new URLClassLoader(classes, ClassLoader.getPlatformClassLoader())) {
            var type = loader.loadClass(Session.class.getName());
            var theirs = type.getConstructor().newInstance();
            var step = type.getMethod("step", byte[].class);
            var ours = new Session();
            var recorded = new RecordedEvents(seed);
            for (long i = 1; i <= events; i++) {
                var event = recorded.next();
                var here = ours.step(event);
                var there = (byte[]) step.invoke(theirs, event);
                if (Arrays.equals(here, there)) continue;
                System.out.println("FAILED at event " + i + ", " + Words.of(HostEventCodec.decode(event).event())
                        + "\nhere:  " + words(here) + "\nthere: " + words(there));
                return 1;
            }
        } catch (InvocationTargetException refused) {
            System.out.println("FAILED the other core refuses an event: " + refused.getCause());
            return 1;
        }
        System.out.println(events + " events, the same actions byte for byte");
        return 0;
    }

    private static String words(byte[] actions) {
        return HostActionCodec.decode(actions).stream().map(action -> Words.of(action).orElse(action.toString()))
                .toList().toString();
    }
}
