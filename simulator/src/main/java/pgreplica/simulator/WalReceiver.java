package pgreplica.simulator;

import java.util.Optional;
import pgreplica.base.Lsn;
import pgreplica.instance.Observation.Receiver;
import pgreplica.node.message.Action;

/** The WAL receiver of one host's server, and the gate in it. */
final class WalReceiver {
    /** A third of what clients write. */
    private static final long THROTTLED_BYTES_PER_TICK = 350;

    private final Postgres postgres;
    private final Host host;
    private final World world;
    private final Dice dice;
    private final Dice writes;

    private Optional<Action.Follow> gate = Optional.empty();
    private boolean streaming;
    /** The connection is there and brings nothing: its process is frozen, or the network lost it without a word. */
    private boolean stalled;
    private boolean throttled;
    long linkBytesPerTick = Long.MAX_VALUE;
    private int upstreamStart;
    /** The WAL as it will be when the present write has ended, and the Follow under which that write began. */
    private Optional<Wal> writing = Optional.empty();
    private Optional<Action.Follow> writesFor = Optional.empty();
    private boolean wroteLate;

    WalReceiver(Postgres postgres, Host host, Dice dice) {
        this.postgres = postgres;
        this.host = host;
        this.dice = dice;
        world = host.world;
        writes = new Dice(world.seed, "slow writes of " + host.id);
    }

    boolean isStreaming() {
        return streaming;
    }

    String upstream() {
        return gate.map(open -> open.upstream().name()).orElse("");
    }

    /** This receiver as the primary {@code upstream} sees it. */
    Optional<Receiver> connectedTo(Host upstream) {
        return gate.filter(open -> streaming && open.upstream().equals(upstream.id))
                .map(open -> new Receiver(open.applicationName(), new Lsn(postgres.wal().end())));
    }

    /** The receiver's process has ended, and the WAL that it held is gone. */
    void forget() {
        gate = Optional.empty();
        streaming = false;
        writing = Optional.empty();
        wroteLate = false;
    }

    void disconnect() {
        streaming = false;
    }

    void follow(Action.Follow follow) {
        world.invariants.follows(host, follow);
        gate = Optional.of(follow);
        host.history.toldToFollowMillis = world.nowMillis;
    }

    void close() {
        postgres.reads.gateCloses();
        gate = Optional.empty();
        if (streaming) {
            streaming = false;
            postgres.look();
        }
    }

    void stall(boolean now) {
        if (stalled == now) return;
        world.say(host, now ? "RECEIVES nothing more on its stream" : "RECEIVES again");
        stalled = now;
    }

    void throttle(boolean now) {
        if (throttled != now) world.say(host, now ? "RECEIVES slowly" : "RECEIVES at full speed");
        throttled = now;
    }

    boolean followsAPrimary() {
        return gate.map(Action.Follow::upstream)
                .filter(node -> node.equals(OtherSite.PRIMARY) || world.host(node).postgres.isPrimary()).isPresent();
    }

    boolean isStalled() {
        return stalled;
    }

    boolean isHindered() {
        return stalled || throttled || linkBytesPerTick < Long.MAX_VALUE;
    }

    boolean isWriting() {
        return writing.isPresent();
    }

    void stream() {
        boolean was = streaming;
        streaming = gate.isPresent() && receive(gate.get());
        if (was && !streaming) postgres.look();
        if (!was && streaming) postgres.observer.lookForAwaited();
        if (streaming && writes.chance(world.slowWrites)) {
            beginWrite();
            postgres.later(writes.between(20, 2000), this::endWrite);
        }
    }

    private boolean receiveFrom(OtherSite other, int timeline) {
        boolean admitted = !postgres.promotion.isUnderWay() && other.answers() && other.data.wal.timeline() == timeline;
        if (!admitted || stalled || writing.isPresent())
            return streaming && admitted && other.startNumber() == upstreamStart;
        if (!streaming) postgres.wal().cutIncompleteRecord();
        upstreamStart = other.startNumber();
        world.promises.streams(host, OtherSite.PRIMARY, other.data.wal);
        postgres.wal().receive(other.data.wal, dice.between(1, 5000));
        return true;
    }

    private boolean receive(Action.Follow follow) {
        if (follow.upstream().equals(OtherSite.PRIMARY))
            return receiveFrom(world.other.orElseThrow(), follow.timeline().number());
        var upstream = world.host(follow.upstream());
        boolean admitted = !postgres.promotion.isUnderWay() && upstream.postgres.admits(follow.applicationName());
        if (stalled || writing.isPresent() || upstream.storage.isPaused())
            return streaming && admitted && upstream.postgres.startNumber() == upstreamStart;
        if (!admitted || !world.network.dataFlows(host, upstream)) return false;
        if (upstream.load.isUnreachable || !streaming && upstream.load.refusesLogins) return false;
        if (upstream.load.refusesStandbys || postgres.wal().end() < upstream.oldestWal()) return false;
        // The receiver checks a late write itself: nobody could know of it when the node was told to follow (A1).
        if (wroteLate && !postgres.wal().isPrefixOf(upstream.postgres.wal())) return false;
        if (!streaming) {
            postgres.wal().cutIncompleteRecord();
            postgres.reads.streamBegins();
        }
        postgres.reads.take(upstream.postgres.reads.markFor(follow.applicationName()));
        upstreamStart = upstream.postgres.startNumber();
        world.promises.streams(host, upstream.id, upstream.postgres.wal());
        long missing = Math.min(linkBytesPerTick, upstream.postgres.wal().end() - postgres.wal().end());
        if (throttled) missing = Math.min(missing, THROTTLED_BYTES_PER_TICK);
        postgres.wal().receive(upstream.postgres.wal(),
                dice.chance(0.3) ? dice.between(0, Math.max(1, missing)) : Math.max(1, missing));
        return true;
    }

    /**
     * The receiver takes the next WAL and is slow to write it. Nobody is told before, and no closed gate stops the
     * write.
     */
    void beginWrite() {
        if (!streaming || writing.isPresent() || gate.get().upstream().equals(OtherSite.PRIMARY)) return;
        var source = world.host(gate.get().upstream()).postgres.wal();
        var next = postgres.wal().copy();
        next.receive(source, writes.between(100, 20_000));
        if (next.branch().id() != postgres.wal().branch().id() || next.end() == postgres.wal().end()) return;
        writing = Optional.of(next);
        writesFor = gate;
    }

    void endWrite() {
        if (writing.isEmpty()) return;
        postgres.wal().receive(writing.get(), Long.MAX_VALUE);
        writing = Optional.empty();
        wroteLate |= !gate.equals(writesFor);
        postgres.look();
    }
}
