package pgreplica.simulator;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import pgreplica.base.NodeId;
import pgreplica.codec.HostEvent;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.Event;

/** Simulates the network: connections that come and go, messages that are late, overtaken or lost. */
final class Network {
    private static final long LOOK_EVERY_MILLIS = 50;
    private static final long SILENCE_MILLIS = 3000;
    /** A server that refuses connections this long is not taken for one that restarts; here that is told at once. */
    private static final long REFUSED_MILLIS = 1000;

    /** A message on its way that somebody holds back. */
    private record Late(Host to, int life, HostEvent.MessageReceived message) {}

    private final World world;
    private final Dice dice;
    private final boolean[][] cut;
    private final boolean[][] dataCut;
    private final boolean[] streamsCut;
    private final boolean[][] connected;
    /** Both have called each other: if one connection ends, so does the other. */
    private final boolean[][] mutual;
    private final int[][] lifeSeen;
    /** The life of the process that has dialled. */
    private final int[][] lifeOfDialler;
    private final long[][] unreachableSince;
    private final boolean[][] held;
    private final long[][] blockedMillis;
    private final long[][] dataCutMillis;
    /** When the last message arrives that was sent while the network was not slow. */
    private final long[][] arrivalMillis;
    private final boolean[] calledLate;
    private final List<Late> late = new ArrayList<>();
    /** No decision depends on a verdict, so written conversations and seeds do without them. */
    boolean carriesVerdicts;
    double loss;
    boolean slow;

    Network(World world) {
        this.world = world;
        int size = world.listed.size();
        dice = new Dice(world.seed, "network");
        cut = new boolean[size][size];
        dataCut = new boolean[size][size];
        streamsCut = new boolean[size];
        calledLate = new boolean[size];
        connected = new boolean[size][size];
        mutual = new boolean[size][size];
        lifeSeen = new int[size][size];
        lifeOfDialler = new int[size][size];
        unreachableSince = new long[size][size];
        held = new boolean[size][size];
        blockedMillis = new long[size][size];
        dataCutMillis = new long[size][size];
        arrivalMillis = new long[size][size];
    }

    void start() {
        world.in(LOOK_EVERY_MILLIS, this::look);
    }

    void cut(int from, int to, boolean now) {
        cut[from][to] = now;
    }

    /** Cuts only the Postgres port: control messages still pass (B9). */
    void cutData(int a, int b, boolean now) {
        dataCut[a][b] = now;
        dataCut[b][a] = now;
    }

    /** Cuts the Postgres port between this host and all others. The end of a {@link #cutData} does not undo it. */
    void cutStreams(Host host, boolean now) {
        streamsCut[host.index] = now;
    }

    /** While the others wait before they dial this host again, they hear it and it does not hear them. */
    void callLate(Host host, boolean now) {
        calledLate[host.index] = now;
    }

    boolean dataFlows(Host a, Host b) {
        if (streamsCut[a.index] || streamsCut[b.index]) return false;
        return !dataCut[a.index][b.index] && !cut[a.index][b.index] && !cut[b.index][a.index]
                && a.powered && b.powered && !a.frozen && !b.frozen;
    }

    /** Whether messages or WAL of this host are lost or delayed. */
    boolean isCut(Host host) {
        int i = host.index;
        for (int j = 0; j < cut.length; j++) {
            if (cut[i][j] || cut[j][i] || dataCut[i][j]) return true;
        }
        return loss > 0 || slow || streamsCut[i];
    }

    /** Both directions pass, and both cores hold a connection. */
    boolean isWhole(Host a, Host b) {
        return connected[a.index][b.index] && connected[b.index][a.index]
                && !cut[a.index][b.index] && !cut[b.index][a.index];
    }

    boolean isUnreliable() {
        return loss > 0 || slow;
    }

    /** Whether every message between the two would arrive in time. */
    boolean passes(Host a, Host b) {
        int i = a.index;
        int j = b.index;
        return !isUnreliable() && !cut[i][j] && !cut[j][i] && !held[i][j] && !held[j][i];
    }

    boolean hasPassed(Host a, Host b, long forMillis) {
        return passes(a, b) && !world.isRecent(blockedMillis[a.index][b.index], forMillis);
    }

    boolean couldStream(Host a, Host b, long forMillis) {
        return dataFlows(a, b) && !world.isRecent(dataCutMillis[a.index][b.index], forMillis);
    }

    /** Whether these hosts all reach each other, and no other running host is half connected with them. */
    boolean isClosedGroup(List<Host> group) {
        for (var host : group) {
            for (var other : world.hosts) {
                if (other == host) continue;
                boolean apart = !other.history.answers()
                        || cut[host.index][other.index] && cut[other.index][host.index];
                if (group.contains(other) ? !passes(host, other) : !apart) return false;
            }
        }
        return true;
    }

    void heal() {
        for (int i = 0; i < cut.length; i++) {
            for (int j = 0; j < cut.length; j++) {
                cut[i][j] = false;
                dataCut[i][j] = false;
            }
        }
        loss = 0;
        slow = false;
    }

    void send(Host from, NodeId to, byte[] payload) {
        if (!carriesVerdicts && isVerdict(payload)) return;
        var target = world.host(to);
        if (!connected[from.index][target.index] || cut[from.index][target.index] || dice.chance(loss)) return;
        long delay = slow && dice.chance(0.3) ? dice.between(10, 700) : dice.between(0, 3);
        // Messages overtake each other here, unlike in TCP. The news of a crash does not: no later one corrects it.
        var arrivals = arrivalMillis[from.index];
        boolean crashed = from.postgres.phase() == Phase.CRASH_RECOVERY;
        if (crashed) delay = Math.max(delay, arrivals[target.index] - world.nowMillis);
        if (crashed || !slow) arrivals[target.index] = Math.max(arrivals[target.index], world.nowMillis + delay);
        int life = target.life;
        world.in(delay, () -> {
            if (cut[from.index][target.index] || target.life != life) return;
            var message = new HostEvent.MessageReceived(from.id, payload);
            if (held[from.index][target.index]) late.add(new Late(target, life, message));
            else target.hear(message);
        });
    }

    /** A search for the verb costs less than to decode each message. */
    private static boolean isVerdict(byte[] payload) {
        return new String(payload, StandardCharsets.ISO_8859_1).contains("\0\0\0\7verdict");
    }

    /** Messages that are sent from now on arrive only when {@link #letGo} is called. */
    void hold(Host from, Host to) {
        held[from.index][to.index] = true;
    }

    void letGo() {
        for (var row : held) Arrays.fill(row, false);
        var all = List.copyOf(late);
        late.clear();
        for (var message : all) {
            if (message.to().life == message.life()) message.to().give(message.message());
        }
    }

    /** A process that ends resets its connections, if anybody can hear it. */
    void look() {
        for (var host : world.hosts) {
            for (var other : world.hosts) {
                if (host == other) continue;
                if (dataCut[host.index][other.index]) dataCutMillis[host.index][other.index] = world.nowMillis;
                if (!passes(host, other)) blockedMillis[host.index][other.index] = world.nowMillis;
                if (connected[host.index][other.index]) lookForLoss(host, other);
                else connect(host, other);
            }
        }
        world.in(LOOK_EVERY_MILLIS, this::look);
    }

    private void lookForLoss(Host host, Host other) {
        int i = host.index;
        int j = other.index;
        // A connection that the other host did not return would otherwise outlive a quick restart here.
        if (!host.isRunning() || !mutual[i][j] && lifeOfDialler[i][j] != host.life) {
            connected[i][j] = false;
            return;
        }
        boolean hears = other.powered && !cut[i][j] && !cut[j][i];
        if (hears) {
            unreachableSince[i][j] = 0;
            boolean sameProcess = other.isRunning() && other.life == lifeSeen[i][j]
                    && (connected[j][i] || !mutual[i][j]);
            if (!sameProcess) lose(host, other, !other.isRunning() && other.postgres.isGone());
            return;
        }
        if (unreachableSince[i][j] == 0) unreachableSince[i][j] = world.nowMillis;
        if (world.nowMillis - unreachableSince[i][j] > SILENCE_MILLIS) lose(host, other, false);
    }

    private void lose(Host host, Host other, boolean gone) {
        connected[host.index][other.index] = false;
        unreachableSince[host.index][other.index] = 0;
        host.give(new HostEvent.Plain(new Event.PeerLost(other.id, gone ? REFUSED_MILLIS : 0)));
    }

    private void connect(Host host, Host other) {
        int i = host.index;
        int j = other.index;
        boolean possible = host.isRunning() && other.isRunning() && !cut[i][j] && !cut[j][i]
                && !host.isStuck() && !other.isStuck() && host.lists(other) && other.takesCallsOf(host);
        // The other host has not noticed yet that the last connection has ended.
        boolean stale = connected[j][i]
                && (mutual[j][i] || lifeSeen[j][i] != host.life || lifeOfDialler[j][i] != other.life);
        if (!possible || stale || calledLate[j]) return;
        boolean both = !connected[j][i] && other.lists(host) && !calledLate[i];
        if (both) open(other, host);
        open(host, other);
        mutual[i][j] = connected[j][i];
        mutual[j][i] = connected[j][i];
        host.give(new HostEvent.Plain(new Event.PeerConnected(other.id)));
        if (both) other.give(new HostEvent.Plain(new Event.PeerConnected(host.id)));
    }

    private void open(Host host, Host other) {
        // A node that connects before its first observation says that its server is down. A real handshake is slower.
        if (!host.postgres.observer.hasLooked()) host.history.disturbed();
        connected[host.index][other.index] = true;
        lifeSeen[host.index][other.index] = other.life;
        lifeOfDialler[host.index][other.index] = host.life;
        unreachableSince[host.index][other.index] = 0;
    }
}
