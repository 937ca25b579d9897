package pgreplica.node;

import java.util.Optional;
import pgreplica.instance.SyncReading;

/**
 * Has {@code synchronous_standby_names} written here, and read until every process that acts on it uses it (A13).
 * Decision 13 proves that looking at them is enough.
 */
final class SyncSetting {
    private static final long WARN_AFTER_MILLIS = 2000;
    private static final long WARN_EVERY_MILLIS = 30_000;

    private SyncSetting() {}

    /**
     * Runs after each observation; {@code news} is present if the server's processes have read something since the
     * last.
     */
    static void learn(Turn turn, Optional<SyncReading> news, boolean wasPrimary) {
        boolean primary = turn.observed.isPrimary();
        if (news.isEmpty() && wasPrimary == primary) return;
        turn.sync = turn.sync.told(news.orElse(turn.sync.reading()), primary, turn.now);
    }

    static void want(Turn turn, String text) {
        boolean another = !turn.lastSent.sync.equals(text);
        long patience = Math.max(turn.settings.electionTimeoutMillis() * 5L, turn.sync.patienceMillis());
        boolean lost = !turn.sync.inForce().equals(text) && turn.now - turn.lastSent.syncAtMillis >= patience;
        if (!another && !lost) return;
        turn.lastSent.sync = text;
        turn.lastSent.syncAtMillis = turn.now;
        turn.act(new Action.SetSync(text, lost && !another));
        if (another) turn.sync = turn.sync.wanting(text);
    }

    /** Has the server read its files until every process uses the written setting, and warns if that takes long. */
    static void moveOn(Turn turn) {
        if (turn.sync.isKnown() || !turn.sync.reading().written()) return;
        if (turn.sync.needsSecondReading() || turn.sync.isOverdue(turn.now)) {
            turn.act(new Action.ReadFiles());
            turn.sync = turn.sync.asked(turn.now);
        }
        boolean warns = turn.now - turn.lastSent.syncAtMillis >= WARN_AFTER_MILLIS
                && turn.now - turn.sync.warnedAtMillis() >= WARN_EVERY_MILLIS;
        if (!warns) return;
        turn.act(new Action.WarnOfSync(turn.sync.laggard(turn.observed.isPrimary())));
        turn.sync = turn.sync.warned(turn.now);
    }
}
