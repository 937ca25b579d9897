package pgreplica.simulator.explore;

import java.util.Locale;
import pgreplica.node.message.SyncWish;

/** The property that a search checks, and the clock and settings that it needs. */
enum Property {
    /** P2: no two open fences, and none of an older term after one of a newer. Time is what it hangs on. */
    SPLIT_BRAIN(Clock.SHARED, SyncWish.OFF, 0),

    /** P3: no acknowledged commit is lost. It hangs on no clock, so there is none, and no lease ever ends. */
    DURABILITY(Clock.NONE, new SyncWish(SyncWish.Mode.QUORUM, 0), 1),

    /** P3, from the moment at which the first primary is promoted. It may commit before a standby has caught up. */
    BIRTH(Clock.NONE, new SyncWish(SyncWish.Mode.AUTO, 0), 1),

    /** P3, in a cluster whose primary has been told to be asynchronous, and may be told otherwise. */
    TURNING_ON(Clock.NONE, new SyncWish(SyncWish.Mode.QUORUM, 0), 1),

    /** P16: with asynchronous replication, no commit of a primary that is stopped or hands over is lost. */
    LEAVING(Clock.NONE, SyncWish.OFF, 1);

    final Clock clock;
    @SuppressWarnings("ImmutableEnumChecker") // A SyncWish is a record of plain values.
    final SyncWish sync;
    final int writes;

    Property(Clock clock, SyncWish sync, int writes) {
        this.clock = clock;
        this.sync = sync;
        this.writes = writes;
    }

    static Property named(String name) {
        return valueOf(name.toUpperCase(Locale.ROOT).replace('-', '_'));
    }

    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }
}
