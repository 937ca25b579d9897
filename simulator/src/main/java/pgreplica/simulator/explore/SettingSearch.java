package pgreplica.simulator.explore;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import pgreplica.instance.SyncReading;
import pgreplica.node.state.SyncUse;

/**
 * Every order in which the processes of one primary can read a changed {@code synchronous_standby_names} (A13). From
 * when the core takes a text to be in force, no commit may be let go with less than it asks for: the log then says so,
 * and an election can miss the commit.
 *
 * <p>Postmaster, checkpointer, walsenders and the host's look at them take one step at a time, in any order. Decision
 * 13 names what of PostgreSQL is in these steps.
 */
final class SettingSearch {
    /** The texts that the core asks for one after the other, and whose standbys may connect. */
    private record Case(String called, List<String> texts, List<String> standbys) {}

    private static final String ONE = "ANY 1 (\"n2\", \"n3\")";
    private static final List<Case> CASES = List.of(
            new Case("more standbys are waited for", List.of(ONE, "ANY 2 (\"n2\", \"n3\")"), List.of("n2", "n3")),
            new Case("a standby leaves", List.of(ONE, "ANY 1 (\"n2\")"), List.of("n2", "n3")),
            new Case("commits begin to wait", List.of("", ONE), List.of("n2")),
            new Case("they cease to wait, and begin again", List.of(ONE, "", ONE), List.of("n2")));

    /** A process that reads the file; {@code has} is a number in the list of texts. */
    private record Reader(int has, int rounds, boolean signalled) {
        Reader reads(int read) {
            return new Reader(read, read == has ? Math.min(rounds + 1, 2) : 1, false);
        }

        Reader noticed() {
            return new Reader(has, rounds, false);
        }

        Reader withSignal() {
            return new Reader(has, rounds, true);
        }

        int roundsOf(int text) {
            return has == text ? rounds : 0;
        }
    }

    private enum Doing { NOTHING, READS, PUBLISHED }

    /** @param opened what the file had when it began to read */
    private record Checkpointer(Reader process, Doing doing, int opened, boolean letsWait) {}

    private enum Phase { ABSENT, FORKED, STREAMS, PUBLISHED }

    private record Walsender(Phase phase, Reader process, boolean counts) {
        static final Walsender NONE = new Walsender(Phase.ABSENT, new Reader(0, 0, false), false);
    }

    /** A look that is not over. */
    private record Look(int postmaster, int checkpointer, List<Optional<SyncReading.Sender>> senders) {
        @Override
        public String toString() {
            return "the postmaster has read it " + times(postmaster) + ", the checkpointer " + times(checkpointer);
        }

        private static String times(int rounds) {
            return rounds == 0 ? "not yet" : rounds == 1 ? "once" : "twice";
        }
    }

    /**
     * @param asked   the text that the core has asked for
     * @param file    the one that is written
     * @param signals to these children the postmaster still sends one: walsenders by their number, then the
     *                checkpointer
     */
    private record Server(int asked, int file, Reader postmaster, List<Integer> signals, Checkpointer checkpointer,
            List<Walsender> senders, Optional<Look> look, SyncUse core) {
        Server with(Reader changed, List<Integer> left) {
            return new Server(asked, file, changed, left, checkpointer, senders, look, core);
        }

        Server with(Checkpointer changed) {
            return new Server(asked, file, postmaster, signals, changed, senders, look, core);
        }

        Server with(int number, Walsender changed) {
            var all = new ArrayList<>(senders);
            all.set(number, changed);
            return new Server(asked, file, postmaster, signals, checkpointer, List.copyOf(all), look, core);
        }

        Server with(Optional<Look> next, SyncUse knows) {
            return new Server(asked, file, postmaster, signals, checkpointer, senders, next, knows);
        }
    }

    private record Step(Server before, String text) {}

    private final Case searched;
    private final boolean sendersFirst;
    private final Map<Server, Step> seen = new HashMap<>();
    private final ArrayDeque<Server> waiting = new ArrayDeque<>();

    private SettingSearch(Case searched, boolean sendersFirst) {
        this.searched = searched;
        this.sendersFirst = sendersFirst;
    }

    /** @return whether nothing was found */
    static boolean all(Consumer<String> report) {
        return all(false, report);
    }

    /** @param sendersFirst the host looks at the walsenders before the postmaster, which it must not */
    static boolean all(boolean sendersFirst, Consumer<String> report) {
        for (var one : CASES) {
            if (!new SettingSearch(one, sendersFirst).holds(report)) return false;
        }
        return true;
    }

    private boolean holds(Consumer<String> report) {
        long start = System.nanoTime();
        reach(first(), new Step(null, ""));
        var broken = Optional.<Server>empty();
        while (!waiting.isEmpty() && broken.isEmpty()) {
            var server = waiting.poll();
            if (breaksIt(server)) broken = Optional.of(server);
            else go(server);
        }
        report.accept(String.format("setting, %s: %s, %,d states, %.0f s", searched.called(),
                broken.isEmpty() ? "nothing found, all there is" : "found", seen.size(),
                (System.nanoTime() - start) / 1e9));
        broken.ifPresent(server -> tell(server, report));
        return broken.isEmpty();
    }

    private void tell(Server server, Consumer<String> report) {
        var story = new ArrayList<String>();
        for (var at = seen.get(server); at.before() != null; at = seen.get(at.before())) story.add("  " + at.text());
        Collections.reverse(story);
        story.forEach(report);
        report.accept("P3: a commit is let go with less than " + server.core().inForce()
                + " asks for, which the core takes to be in force: an election can lose it");
    }

    /** The first text is in force, and everybody whom it names streams. */
    private Server first() {
        var read = new Reader(0, 2, false);
        var senders = new ArrayList<Walsender>();
        for (var standby : searched.standbys()) senders.add(new Walsender(Phase.STREAMS, read, names(0, standby)));
        var server = new Server(0, 0, read, List.of(), new Checkpointer(read, Doing.NOTHING, 0, waits(0)),
                List.copyOf(senders),
                Optional.empty(), SyncUse.NONE.wanting(searched.texts().getFirst()));
        var look = new Look(2, 2, senders.stream().map(sender -> Optional.<SyncReading.Sender>empty()).toList());
        return server.with(Optional.empty(), server.core().told(reading(server, look), true, 0));
    }

    private void reach(Server server, Step how) {
        if (seen.putIfAbsent(server, how) == null) waiting.add(server);
    }

    // ---- PostgreSQL --------------------------------------------------------------------------

    private boolean waits(int text) {
        return !searched.texts().get(text).isEmpty();
    }

    private boolean names(int text, String standby) {
        return searched.texts().get(text).contains('"' + standby + '"');
    }

    private static int standbys(String text) {
        var parts = Pattern.compile("ANY (\\d+) .*").matcher(text);
        return parts.matches() ? Integer.parseInt(parts.group(1)) : 0;
    }

    /** Whether a commit can be let go now with less than what is taken to be in force. */
    private boolean breaksIt(Server server) {
        var inForce = server.core().inForce();
        int needed = standbys(inForce);
        if (needed == 0) return false;
        if (!server.checkpointer().letsWait()) return true;
        int members = 0;
        int others = 0;
        for (int i = 0; i < server.senders().size(); i++) {
            var sender = server.senders().get(i);
            if (sender.phase() == Phase.ABSENT || sender.phase() == Phase.FORKED || !sender.counts()) continue;
            if (inForce.contains('"' + searched.standbys().get(i) + '"')) members++;
            else others++;
        }
        for (var sender : server.senders()) {
            // Inside a reading it lets nothing go.
            if (sender.phase() != Phase.STREAMS || !sender.counts()) continue;
            int asksFor = standbys(searched.texts().get(sender.process().has()));
            if (members + others >= asksFor && asksFor - others < needed) return true;
        }
        return false;
    }

    /** Explores every step that can happen next. */
    private void go(Server server) {
        if (server.look().isEmpty() && server.asked() == server.file()
                && server.asked() + 1 < searched.texts().size()) {
            int next = server.asked() + 1;
            reach(new Server(next, server.file(), server.postmaster(), server.signals(), server.checkpointer(),
                    server.senders(),
                    server.look(), server.core().wanting(searched.texts().get(next))),
                    new Step(server, "the core asks for '" + searched.texts().get(next) + "'"));
        }
        if (server.file() < server.asked()) {
            reach(new Server(server.asked(), server.asked(), server.postmaster().withSignal(), server.signals(),
                    server.checkpointer(),
                    server.senders(), server.look(), server.core()), new Step(server, "it is written"));
        }
        postmaster(server);
        checkpointer(server);
        for (int i = 0; i < server.senders().size(); i++) walsender(server, i, server.senders().get(i));
        look(server);
    }

    /** The postmaster notices a signal only when it has signalled all its children of the reading before. */
    private void postmaster(Server server) {
        if (server.signals().isEmpty()) {
            if (!server.postmaster().signalled()) return;
            var children = new ArrayList<Integer>();
            for (int i = 0; i < server.senders().size(); i++) {
                if (server.senders().get(i).phase() != Phase.ABSENT) children.add(i);
            }
            // Between two texts that let commits wait it changes nothing.
            if (searched.texts().contains("")) children.add(server.senders().size());
            reach(server.with(server.postmaster().reads(server.file()), List.copyOf(children)),
                    new Step(server, "the postmaster reads the file"));
            return;
        }
        for (var child : server.signals()) {
            var left = server.signals().stream().filter(other -> !other.equals(child)).toList();
            var next = server.with(server.postmaster(), left);
            if (child == server.senders().size()) {
                var checkpointer = server.checkpointer();
                reach(next.with(new Checkpointer(checkpointer.process().withSignal(), checkpointer.doing(),
                        checkpointer.opened(),
                        checkpointer.letsWait())), new Step(server, "the checkpointer is signalled"));
                continue;
            }
            var sender = server.senders().get(child);
            boolean gone = sender.phase() == Phase.ABSENT;
            reach(gone ? next
                    : next.with(child, new Walsender(sender.phase(), sender.process().withSignal(), sender.counts())),
                    new Step(server, "the walsender of " + searched.standbys().get(child) + " is signalled"));
        }
    }

    /** The checkpointer publishes what it has read, then acts on it, and only then notices the next signal. */
    private void checkpointer(Server server) {
        var now = server.checkpointer();
        switch (now.doing()) {
            case NOTHING -> {
                if (!now.process().signalled()) return;
                reach(server
                        .with(new Checkpointer(now.process().noticed(), Doing.READS, server.file(), now.letsWait())),
                        new Step(server, "the checkpointer opens the file"));
            }
            case READS -> {
                boolean signalled = now.process().signalled();
                var read = now.process().reads(now.opened());
                reach(server.with(new Checkpointer(signalled ? read.withSignal() : read, Doing.PUBLISHED, now.opened(),
                        now.letsWait())),
                        new Step(server, "the checkpointer has read it"));
            }
            case PUBLISHED -> reach(server.with(new Checkpointer(now.process(), Doing.NOTHING, 0, waits(now.opened()))),
                    new Step(server, "the checkpointer lets commits " + (waits(now.opened()) ? "wait" : "pass")));
        }
    }

    /** The postmaster forks nobody while it signals. A new walsender has the postmaster's setting. */
    private void walsender(Server server, int number, Walsender now) {
        var name = searched.standbys().get(number);
        if (now.phase() != Phase.ABSENT) reach(server.with(number, Walsender.NONE), new Step(server, name + " goes"));
        switch (now.phase()) {
            case ABSENT -> {
                if (!server.signals().isEmpty()) return;
                var forked = new Reader(server.postmaster().has(), 1, false);
                reach(server.with(number, new Walsender(Phase.FORKED, forked, false)),
                        new Step(server, name + " comes"));
            }
            case FORKED -> {
                // A signal is noticed before the first word of the standby.
                var begun = now.process().signalled() ? now.process().reads(server.file()) : now.process();
                reach(server.with(number, new Walsender(Phase.STREAMS, begun, names(begun.has(), name))),
                        new Step(server,
                                name + " streams, its walsender has '" + searched.texts().get(begun.has()) + "'"));
            }
            case STREAMS -> {
                if (!now.process().signalled()) return;
                reach(server.with(number,
                        new Walsender(Phase.PUBLISHED, now.process().reads(server.file()), now.counts())),
                        new Step(server, "the walsender of " + name + " reads the file"));
            }
            case PUBLISHED -> reach(
                    server.with(number, new Walsender(Phase.STREAMS, now.process(), names(now.process().has(), name))),
                    new Step(server, "the walsender of " + name + " acts on it"));
        }
    }

    // ---- the host and the core ---------------------------------------------------------------

    /** Between any two things that it looks at anything may happen, but nothing is asked for. */
    private void look(Server server) {
        if (server.look().isEmpty()) {
            // No look begins while the text is not written yet.
            if (server.asked() != server.file()) return;
            reach(server.with(Optional.of(begun(server)), server.core()),
                    new Step(server, "a look begins: " + begun(server)));
            return;
        }
        var look = server.look().get();
        int next = look.senders().size();
        if (next < server.senders().size()) {
            var seen = new ArrayList<>(look.senders());
            seen.add(sender(server, next));
            var more = new Look(look.postmaster(), look.checkpointer(), List.copyOf(seen));
            reach(server.with(Optional.of(more), server.core()), new Step(server, "it sees "
                    + seen.getLast().map(SyncReading.Sender::toString)
                            .orElse("that " + searched.standbys().get(next) + " does not stream")));
            return;
        }
        var now = begun(server);
        var seen = sendersFirst ? new Look(now.postmaster(), now.checkpointer(), look.senders()) : look;
        var told = server.core().told(reading(server, seen), true, 0);
        boolean again = !told.isKnown() && told.needsSecondReading();
        var after = server.with(Optional.empty(), again ? told.asked(0) : told);
        reach(again ? after.with(server.postmaster().withSignal(), server.signals()) : after,
                new Step(server, "the look ends, in force: " + told.inForce()
                        + (again ? ", the files are to be read again" : "")));
    }

    private static Look begun(Server server) {
        return new Look(server.postmaster().roundsOf(server.file()),
                server.checkpointer().process().roundsOf(server.file()), List.of());
    }

    private Optional<SyncReading.Sender> sender(Server server, int number) {
        var sender = server.senders().get(number);
        boolean streams = sender.phase() == Phase.STREAMS || sender.phase() == Phase.PUBLISHED;
        return streams ? Optional.of(new SyncReading.Sender(searched.standbys().get(number), true, sender.counts(),
                sender.process().has() == server.file())) : Optional.empty();
    }

    private SyncReading reading(Server server, Look look) {
        return new SyncReading(searched.texts().get(server.file()), true, server.file() + 1, look.postmaster(), false,
                look.checkpointer(),
                look.senders().stream().flatMap(Optional::stream).toList());
    }
}
