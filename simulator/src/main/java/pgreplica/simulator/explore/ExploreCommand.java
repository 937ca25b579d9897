package pgreplica.simulator.explore;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Looks for a way to break a promise: everything within bounds, what is known to be dangerous, and at random. */
@Command(name = "explore", mixinStandardHelpOptions = true,
        description = "Searches whole clusters for a way to break a promise.")
public final class ExploreCommand implements Callable<Integer> {
    private static final int STEPS_OF_A_WALK = 150;
    /** With --short: enough for the planted bugs that the directed searches find. Those of two rules lie deeper. */
    private static final long SHORT_STATES = 45_000;
    private static final Map<String, Long> SHORT_STATES_OF_RULE = Map.of("A10", 220_000L, "A11", 220_000L);
    /** Their planted bugs lie deep, and unit tests catch them as well. With --short they run only if they are named. */
    private static final List<String> DEEP_RULES = List.of("A2", "A4", "A7", "A8", "P16");

    @Parameters(index = "0..*",
            description = "split-brain (P2), durability, birth, turning-on (P3), leaving (P16): all within bounds, "
                    + "then random walks; "
                    + "setting: the processes of one server that read synchronous_standby_names (A13); "
                    + "directed: that, and the searches of simulator/src/explorations.txt; all if none is named")
    private List<String> what;

    @Option(names = "--nodes", defaultValue = "3", description = "of the exhaustive search (default: ${DEFAULT-VALUE})")
    private int nodes;

    @Option(names = "--deviations", defaultValue = "2",
            description = "faults, lost and late messages in the exhaustive search; -1 for none (default: "
                    + "${DEFAULT-VALUE})")
    private int deviations;

    @Option(names = "--terms", defaultValue = "2",
            description = "terms after the first one (default: ${DEFAULT-VALUE})")
    private int terms;

    @Option(names = "--losses", defaultValue = "0", description = "data or state directories that may be lost")
    private int losses;

    @Option(names = "--states", defaultValue = "40000000", description = "give up beyond this many")
    private long states;

    @Option(names = "--short", description = "the directed searches give up early, as in ./dev test-more")
    private boolean brief;

    @Option(names = "--seconds", defaultValue = "600", description = "for each search (default: ${DEFAULT-VALUE})")
    private long seconds;

    @Option(names = "--walks", defaultValue = "500",
            description = "random walks for each property, with 3 and with 5 nodes each (default: ${DEFAULT-VALUE})")
    private long walks;

    @Option(names = "--rules", split = ",", description = "of the directed searches, only those for these rules")
    private List<String> rules;

    @Option(names = "--seed", defaultValue = "1", description = "of the random walks")
    private long seed;

    @Override
    public Integer call() throws IOException {
        for (var name : what == null ? List.of("directed", "split-brain", "durability") : what) {
            try {
                boolean holds = switch (name) {
                    case "directed" -> directed();
                    case "setting" -> SettingSearch.all(System.out::println);
                    default -> property(Property.named(name));
                };
                if (!holds) return 1;
            } catch (Prologue.Broken broken) {
                System.out.println("FAILED before the search began: " + broken.getMessage());
                return 1;
            }
        }
        return 0;
    }

    private boolean property(Property property) {
        return (deviations < 0 || search(property, nodes, everything(property), Plan.anything(deviations), "everything",
                states, System.out::println))
                && walks(property, 3) && walks(property, 5);
    }

    private Bounds everything(Property property) {
        return new Bounds(deviations, terms, property.writes, losses, (nodes - 1) / 2);
    }

    /** Disks survive whatever is down, so in a search that knows what it is after more than a minority may be. */
    private boolean directed() throws IOException {
        for (var directed : Directed.all(Directed.FILE)) {
            boolean deep = DEEP_RULES.contains(directed.rule());
            if (rules != null ? !rules.contains(directed.rule()) : brief && deep) continue;
            var plan = directed.plan();
            var bounds = new Bounds(plan.deviations(), directed.terms(), directed.property().writes, plan.losses(),
                    directed.nodes() - 1);
            long most = brief && !deep ? SHORT_STATES_OF_RULE.getOrDefault(directed.rule(), SHORT_STATES) : states;
            if (!search(directed.property(), directed.nodes(), bounds, plan, directed.text(), most, _ -> {})) {
                return false;
            }
        }
        return rules != null && !rules.contains("A13") || SettingSearch.all(System.out::println);
    }

    private boolean search(
            Property property, int size, Bounds bounds, Plan plan, String called, long most, Consumer<String> report) {
        long start = System.nanoTime();
        var machine = new Machine(size, property);
        var first = Prologue.of(machine);
        report.accept(property + ", " + size + " nodes, " + called + " within " + bounds + ":");
        var search = new Search(machine, bounds, plan, most, seconds, report);
        var found = search.from(first);
        String all = search.exhausted() ? "nothing found, all within the bounds"
                : "nothing found, NOT all within the bounds";
        System.out.printf("%s, %d nodes, %s: %s, %,d states, %.0f s%n", property, size, called,
                found.isEmpty() ? all : "found", search.states(), (System.nanoTime() - start) / 1e9);
        return tell(machine, first, found);
    }

    private boolean walks(Property property, int size) {
        if (walks <= 0) return true;
        var machine = new Machine(size, property);
        var first = Prologue.of(machine);
        var random = new Walks(machine, new Bounds(10, 10, property.writes * 3, losses, (size - 1) / 2), seed);
        var found = Optional.<Search.Counterexample>empty();
        for (long i = 0; i < walks && found.isEmpty(); i++) found = random.walk(first, STEPS_OF_A_WALK);
        System.out.printf("%s, %d nodes: %s in %,d random walks of at most %d steps, %,d steps with %,d items; "
                + "a second primary opened in %,d, a third in %,d; %,d commits acknowledged%n", property, size,
                found.isEmpty() ? "nothing found" : "found", random.walks, STEPS_OF_A_WALK, random.steps,
                random.choices, random.secondPrimaries, random.thirdPrimaries, random.acknowledged);
        return tell(machine, first, found);
    }

    private static boolean tell(Machine machine, Cluster first, Optional<Search.Counterexample> found) {
        if (found.isPresent()) Story.tell(machine, first, found.get(), System.out::println);
        return found.isEmpty();
    }
}
