package pgreplica.warm;

import pgreplica.warm.Host.Call;
import pgreplica.warm.Host.Slot;

/**
 * What one child of the warm worker does, and when the next one follows. The pause is a multiple of the round's CPU
 * time, so a large server lists less often, and not at a higher cost. The host moves the counters by itself.
 */
public enum Round {
    LIST_COUNTERS(5, 30, 400), FETCH_COUNTERS(10, 60, 200), LIST_PAGES(10, 300, 200), LOAD_PAGES(20, 300, 50);

    static final long SECOND = 1_000_000;
    private static final long IDLE_AFTER = 120 * SECOND;
    private static final long IDLE_FACTOR = 5000;

    private final long leastPause;
    private final long leastIdlePause;
    private final long factor;

    Round(int seconds, int idleSeconds, int factor) {
        this.leastPause = seconds * SECOND;
        this.leastIdlePause = idleSeconds * SECOND;
        this.factor = factor;
    }

    public void run(Host host) {
        boolean idle = host.now() - host.get(Slot.ACTIVE_AT) > IDLE_AFTER;
        if (this == LIST_PAGES) PageList.write(host);
        boolean goesOn = this == LOAD_PAGES && new Load(host).run(idle);
        long cpu = host.call(Call.CPU, 0, 0);
        long pause = goesOn ? 0 : Math.max(leastPause, cpu * factor);
        boolean pages = this == LIST_PAGES || this == LOAD_PAGES;
        host.set(pages ? Slot.PAGES_SOONEST : Slot.COUNTERS_SOONEST, host.now() + pause);
        if (idle && !goesOn) pause = Math.max(leastIdlePause, cpu * IDLE_FACTOR);
        host.set(pages ? Slot.PAGES_DUE : Slot.COUNTERS_DUE, host.now() + pause);
    }
}
