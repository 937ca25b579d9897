package pgreplica.simulator;

import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.function.BiFunction;

/**
 * An endless stream of border events as hosts give them to one core: all events of the nodes of simulated clusters, one
 * node after the other. Each process begins with a Start, so one Session can take all of them.
 */
public final class RecordedEvents implements Iterator<byte[]> {
    private final int times;
    private final BiFunction<Story.Kind, Long, Story> clusters;
    private long seed;
    private Story.Kind kind = Story.Kind.STORM;
    private Iterator<byte[]> current = List.<byte[]>of().iterator();
    private String broken = "";

    /** @param seed the first cluster; the next ones follow it */
    public RecordedEvents(long seed) {
        this(seed, 1);
    }

    /**
     * @param times how often each cluster's events come before the next one is simulated: cheaper events, which find
     *              another heap but the same states
     */
    public RecordedEvents(long seed, int times) {
        this(seed, times, Story.Kind::of);
    }

    RecordedEvents(long seed, int times, BiFunction<Story.Kind, Long, Story> clusters) {
        this.seed = seed;
        this.times = times;
        this.clusters = clusters;
    }

    @Override
    public boolean hasNext() {
        return true;
    }

    @Override
    public byte[] next() {
        while (!current.hasNext()) {
            var recorded = recorded();
            if (kind == Story.Kind.SITE) seed++;
            kind = kind == Story.Kind.SITE ? Story.Kind.STORM : Story.Kind.SITE;
            var repeated = new ArrayList<byte[]>(recorded.size() * times);
            for (int i = 0; i < times; i++) repeated.addAll(recorded);
            current = repeated.iterator();
        }
        return current.next();
    }

    /** The first cluster so far that did not keep a promise, and how to look at it; empty if there is none. */
    public String broken() {
        return broken;
    }

    private List<byte[]> recorded() {
        var run = clusters.apply(kind, seed);
        var perNode = new ArrayList<List<byte[]>>();
        for (int i = 0; i < run.world().hosts.size(); i++) perNode.add(new ArrayList<>());
        run.world().recorder = Optional.of((node, event) -> perNode.get(node).add(event));
        try {
            run.go();
        } catch (Promises.Broken promise) {
            // The events that led to a broken promise are as good a stream as any other.
            if (broken.isEmpty()) broken = "replay with: " + kind.command(seed) + "\n  " + promise.getMessage();
        }
        var all = new ArrayList<byte[]>();
        for (var events : perNode) all.addAll(events);
        return all;
    }
}
