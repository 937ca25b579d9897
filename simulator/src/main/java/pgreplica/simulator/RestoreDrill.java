package pgreplica.simulator;

import java.util.List;
import java.util.regex.Pattern;
import pgreplica.node.state.NodeState;

/**
 * A backup is restored on one node while the others go on. Then an operator gives it up, or has the cluster adopt it
 * while a node loses power or the network fails (B23).
 */
final class RestoreDrill {
    /** Out of the way of the requests among the faults. */
    private static final long FIRST_REQUEST = 3_000_000;
    private static final Pattern CONSENT = Pattern.compile("adopt\\('(.*)'\\)");

    private final World world;
    private final Dice dice;
    private final Host restored;
    private final DataDirectory backup;
    private long requests = FIRST_REQUEST;
    private boolean adopts;

    RestoreDrill(World world, Dice dice, Host restored) {
        this.world = world;
        this.dice = dice;
        this.restored = restored;
        backup = restored.postgres.data().copy();
    }

    /** The day goes on after the backup, perhaps with other primaries. */
    void goOn() {
        for (int i = dice.below(3); i > 0; i--) {
            anyHost().ask(requests++, "failover", List.of());
            pass(3000);
        }
        pass(3000);
    }

    void restore() {
        restored.losePower();
        world.say(restored, "IS RESTORED to " + backup.wal);
        restored.postgres.data().restoreFrom(backup);
        world.history.reconfigure(0);
        restored.boot();
        world.runUntil(world.nowMillis + 10_000);
        if (!restored.postgres.data().restored) throw new Promises.Broken("P8: restored data was replaced");
        adopts = dice.chance(0.8);
        if (adopts) world.archive.ifPresent(archive -> archive.beginsWith(backup.wal));
    }

    /** Repeats the operator's call until it is carried out, and then says what is not well yet. */
    String unwell() {
        if (restored.postgres.data().restored && !adopts) {
            if (dice.chance(0.1)) anyHost().ask(requests++, "reinit", List.of(restored.id.name()));
        } else if (restored.postgres.data().restored && !hasAdopted()) {
            adopt();
        }
        world.hosts.forEach(this::renewIfLeftBehind);
        if (restored.postgres.data().restored) return restored.id + " holds restored data";
        return world.everyHostVotes() ? world.promises.unwell() : "a node does not vote";
    }

    private boolean hasAdopted() {
        return restored.state().map(state -> state.instance().identity().incarnation() != 0
                && state.instance().identity().equals(restored.postgres.data().identity)).orElse(true);
    }

    private void adopt() {
        world.answers.last = "";
        restored.ask(requests++, "adopt", List.of());
        pass(50);
        var consent = CONSENT.matcher(world.answers.last);
        if (!consent.find()) return;
        restored.ask(requests++, "adopt", List.of("consent=" + consent.group(1)));
        if (dice.chance(0.3)) isolate(dice.chance(0.5) ? restored : anyHost());
        if (dice.chance(0.5)) {
            var victim = anyHost();
            world.in(dice.between(0, dice.chance(0.5) ? 20 : 3000), () -> {
                victim.losePower();
                world.in(dice.between(100, 3000), victim::boot);
            });
        }
        world.runUntil(world.nowMillis + 7000);
    }

    private void isolate(Host host) {
        for (var other : world.hosts) {
            if (other == host) continue;
            world.network.cut(host.index, other.index, true);
            world.network.cut(other.index, host.index, true);
        }
        world.in(dice.between(500, 5000), world.network::heal);
    }

    /** A node that did not witness the adoption keeps its data, and the operator makes it afresh. */
    private void renewIfLeftBehind(Host host) {
        boolean leftBehind = host.state().map(NodeState::cluster).filter(state -> state.founding().isEmpty())
                .isPresent() && !host.postgres.data().identity.clusterId().isEmpty();
        if (!leftBehind || !dice.chance(0.05)) return;
        host.losePower();
        host.postgres.loseData();
        host.boot();
    }

    private Host anyHost() {
        return world.hosts.get(dice.below(world.hosts.size()));
    }

    private void pass(long atMostMillis) {
        world.runUntil(world.nowMillis + dice.between(1, atMostMillis));
    }
}
