package pgreplica.harness.bench;

import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.Function;

import pgreplica.harness.Node;
import pgreplica.harness.run.ServerCopy;

/**
 * The same load on two servers that run all the time and take turns of a fraction of a second: what else the machine
 * does then meets both, where turns of seconds stray by a third.
 *
 * <p>Where a backend's memory lies makes it faster or slower by several percent, and where the server's lies by one or
 * two. So the clients connect anew for each pair of turns, and there are several starts, whose medians are values of
 * their own.
 */
final class SideBySide {
    private static final Duration TURN = Duration.ofMillis(250);
    private static final Duration WARM_UP = Duration.ofMillis(200);
    private static final Duration SAMPLED = Duration.ofSeconds(5);

    private final List<String> names;
    private final int pairs;
    private final Map<String, Load> loads = new LinkedHashMap<>();

    /** The samples of one load, over all starts. */
    private static final class Load {
        final List<List<Clients.Turn>> turns = List.of(new ArrayList<>(), new ArrayList<>());
        final List<Double> latency = new ArrayList<>();
        final List<Double> cpu = new ArrayList<>();
        final List<Double> ours = new ArrayList<>();
    }

    /** @param pairs of turns, at each start */
    SideBySide(List<String> names, int pairs) {
        this.names = names;
        this.pairs = pairs;
    }

    void compare(List<Node> servers, String what, int clients, Function<Random, String> statement) {
        var load = loads.computeIfAbsent(what + ", " + clients + (clients == 1 ? " client, " : " clients, "),
                name -> new Load());
        var turns = List.of(new ArrayList<Clients.Turn>(), new ArrayList<Clients.Turn>());
        for (int pair = 0; pair < pairs; pair++) {
            int earlier = pair % 2;
            int later = 1 - earlier;
            try (var first = new Clients(servers.get(earlier), clients, statement);
                    var second = new Clients(servers.get(later), clients, statement)) {
                for (var side : List.of(first, second)) side.run(WARM_UP); // These fill the caches of the sessions.
                turns.get(earlier).add(first.run(TURN));
                turns.get(later).add(second.run(TURN));
            }
        }
        try (var first = new Clients(servers.getFirst(), clients, statement)) {
            load.ours.add(first.percentIn(ServerCopy.LIBRARY, SAMPLED));
        }
        for (int which = 0; which < 2; which++) load.turns.get(which).addAll(turns.get(which));
        load.latency.add(new Statistics("", "%", more(turns, Clients.Turn::meanMillis)).median());
        load.cpu.add(new Statistics("", "%", more(turns, Clients.Turn::cpuMicros)).median());
    }

    void report(Report report) {
        loads.forEach((by, load) -> {
            for (int which = 0; which < 2; which++) {
                var name = by + names.get(which) + ": ";
                var turns = load.turns.get(which);
                report.add(new Statistics(name + "mean latency", "ms", each(turns, Clients.Turn::meanMillis)));
                report.add(new Statistics(name + "throughput", "tps", each(turns, Clients.Turn::perSecond)));
                report.add(new Statistics(name + "CPU of the backends", "us", each(turns, Clients.Turn::cpuMicros)));
            }
            report.add(new Statistics(by + "latency longer by (each pair)", "%",
                    more(load.turns, Clients.Turn::meanMillis)));
            report.add(new Statistics(by + "latency longer by (each start)", "%", load.latency));
            report.add(new Statistics(by + "more CPU by (each pair)", "%", more(load.turns, Clients.Turn::cpuMicros)));
            report.add(new Statistics(by + "more CPU by (each start)", "%", load.cpu));
            report.add(new Statistics(by + "CPU in " + ServerCopy.LIBRARY, "%", load.ours));
        });
    }

    static String conditions(int starts) {
        return "turns of " + TURN.toMillis() + " ms, pairs in alternating order, new connections for each; "
                + starts + " starts of both";
    }

    private static List<Double> each(List<Clients.Turn> turns, Function<Clients.Turn, Double> value) {
        return turns.stream().map(value).toList();
    }

    private static List<Double> more(List<? extends List<Clients.Turn>> turns, Function<Clients.Turn, Double> value) {
        var more = new ArrayList<Double>();
        for (int pair = 0; pair < turns.getFirst().size(); pair++) {
            more.add(100 * (value.apply(turns.get(0).get(pair)) / value.apply(turns.get(1).get(pair)) - 1));
        }
        return more;
    }
}
