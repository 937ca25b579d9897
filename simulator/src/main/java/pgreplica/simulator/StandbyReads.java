package pgreplica.simulator;

import pgreplica.node.message.Action;
import pgreplica.node.message.SyncWish;

/**
 * What ordinary users can read on one host's standby, as fence/marks.c, receiver/hold.c and fence/reads.c have it. A
 * reader is always there, and replay is always as far as it may be.
 */
final class StandbyReads {
    private static final long OWN_FLUSH = Long.MAX_VALUE;

    private final Postgres postgres;
    private final Host host;
    private Action.Vouch vouched = Action.Vouch.NONE;
    /** Commits up to here are safe. */
    private long end;
    /** So are those up to here, as far as they are flushed before the gate closes. */
    private long credit;

    StandbyReads(Postgres postgres, Host host) {
        this.postgres = postgres;
        this.host = host;
    }

    /** The server's processes are gone. */
    void forget() {
        vouched = Action.Vouch.NONE;
        end = 0;
        credit = 0;
    }

    void vouch(Action.Vouch next) {
        if (vouched.forOwnWal() && !next.forOwnWal()) end = Math.max(end, postgres.wal().completeEnd());
        end = Math.max(end, next.confirmed().value());
        vouched = next;
    }

    /** The mark that the WAL sender here puts before its next message to this standby. */
    long markFor(String standby) {
        if (host.knownMode == SyncWish.Mode.OFF) return OWN_FLUSH;
        if (!vouched.forStandbys()) return 0;
        return !postgres.sync.isDemanded() || postgres.sync.readers.waitsForOnlyOneOf(standby) ? OWN_FLUSH
                : postgres.sync.confirmed();
    }

    void streamBegins() {
        gateCloses();
        end = Math.min(end, postgres.wal().completeEnd());
    }

    void take(long mark) {
        if (mark == OWN_FLUSH) {
            credit = mark;
        } else {
            credit = Math.min(credit, postgres.wal().end());
            end = Math.max(end, mark);
        }
    }

    void gateCloses() {
        end = Math.max(end, Math.min(credit, postgres.wal().end()));
        credit = 0;
    }

    void read() {
        if (!postgres.sync.allowsReads || host.knownMode == SyncWish.Mode.OFF) return;
        host.world.promises.readOnStandby(host, vouched.forOwnWal() ? Long.MAX_VALUE : Math.max(end, credit));
    }
}
