package pgreplica.simulator;

import java.util.ArrayDeque;
import pgreplica.node.message.Event;
import pgreplica.node.message.Event.Task;

/** Postgres's synchronous replication on one host: commits that wait, and who lets them go. */
final class SyncRep {
    /** A commit that is durable here and whose client was not told yet. */
    private record Waiting(Wal.Branch branch, long lsn, long frozenUntilMillis) {}

    private final Postgres postgres;
    private final Host host;
    private final Dice dice;
    private final Dice clients;
    final SyncReaders readers;
    private final ArrayDeque<Waiting> waiting = new ArrayDeque<>();
    /** Up to where walsenders have let commits go: a bare number, as in Postgres. */
    private long confirmed;
    private long shown;
    private boolean demanded;
    private int changes;
    /** Ordinary users may read. In a synchronous mode they have to wait for that after each start. */
    boolean allowsReads;

    SyncRep(Postgres postgres, Host host) {
        this.postgres = postgres;
        this.host = host;
        dice = new Dice(host.world.seed, "sync " + host.id);
        clients = new Dice(host.world.seed, "clients of " + host.id);
        readers = new SyncReaders(postgres, host);
    }

    /** The processes are gone, and with them the commits that waited. */
    void forget() {
        waiting.clear();
        readers.forget();
        confirmed = 0;
        shown = 0;
        demanded = false;
        allowsReads = false;
        changes++;
    }

    /** True if it changes what may be acknowledged. */
    boolean demand(boolean quorum) {
        boolean changes = demanded != quorum;
        demanded = quorum;
        return changes;
    }

    long confirmed() {
        return confirmed;
    }

    boolean isDemanded() {
        return demanded;
    }

    void set(String setting, boolean again) {
        int mine = ++changes;
        int sameLife = host.life;
        boolean found = readers.want(setting, again);
        boolean fails = dice.chance(0.02);
        host.world.in(dice.between(1, 40), () -> {
            if (changes != mine) return;
            if (fails) {
                if (host.life == sameLife) host.give(new Event.TaskDone(Task.SYNC, false, "no space left"));
                return;
            }
            if (!found) readers.write();
            host.world.in(dice.between(5, 80), () -> {
                if (changes != mine) return;
                if (found) readers.find();
                postgres.look();
            });
        });
    }

    void committed(Wal.Branch branch, long lsn) {
        // A session may choose to wait for nobody, as long as nobody demands it.
        if (!demanded && dice.chance(0.1) && postgres.isOpen()) {
            host.world.promises.acknowledged(host, branch, lsn, false);
            return;
        }
        // A client that cancels is told nothing: its connection is closed, and its backend waits on.
        boolean cancels = clients.chance(0.01);
        long frozen = clients.chance(0.003) ? clients.between(100, 6000) : 0;
        if (!cancels) waiting.add(new Waiting(branch, lsn, host.world.nowMillis + frozen));
        release();
    }

    /** Others see a commit when its wait ends, or at once if there is none; the backend then looks at the fence. */
    void release() {
        readers.serve(postgres.receivers());
        if (dice.chance(0.5)) confirmed = Math.max(confirmed, readers.released());
        long passed = readers.letCommitsWait() ? confirmed : Long.MAX_VALUE;
        for (var next = waiting.iterator(); next.hasNext();) {
            var commit = next.next();
            if (commit.lsn() > passed) return;
            if (commit.lsn() > shown) host.world.invariants.shows(host, commit.branch(), commit.lsn());
            shown = Math.max(shown, commit.lsn());
            if (commit.frozenUntilMillis() > host.world.nowMillis) continue;
            next.remove();
            // Where nobody had to wait, a commit that a quorum must confirm is not acknowledged.
            boolean safe = !demanded || commit.lsn() <= confirmed;
            if (safe && postgres.isOpen()) {
                host.world.promises.acknowledged(host, commit.branch(), commit.lsn(), demanded);
            }
        }
    }
}
