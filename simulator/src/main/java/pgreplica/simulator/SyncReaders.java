package pgreplica.simulator;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import pgreplica.instance.Observation.Receiver;
import pgreplica.instance.SyncReading;
import pgreplica.instance.SyncReading.Sender;

/**
 * The processes of one server that act on {@code synchronous_standby_names}. Each reads the file in its own time, and
 * goes by what it has until then (decision 13).
 */
final class SyncReaders {
    /** The setting as the file has it, or as a process has read it. */
    private record Content(long generation, String text) {
        int standbys() {
            return text.startsWith("ANY ") ? Integer.parseInt(text, 4, text.indexOf(" ("), 10) : 0;
        }

        boolean names(String standby) {
            return text.contains('"' + standby + '"');
        }
    }

    private static final class Reader {
        final String standby;
        Content content;
        int rounds;
        boolean signalled;
        /** Between the signal that it notices, and the end of what it does about it. */
        boolean reads;
        /** Only for a walsender: it sends new WAL, and its standby counts. */
        boolean streams;
        boolean counts;

        Reader(String standby, Content content) {
            this.standby = standby;
            this.content = content;
        }

        void take(Content read) {
            rounds = read.equals(content) ? rounds + 1 : 1;
            content = read;
        }

        int roundsOf(Content asked) {
            return content.equals(asked) ? Math.min(rounds, 2) : 0;
        }
    }

    /** The values that a look reads first, which may be old when it ends. */
    private record Begun(boolean written, int postmaster, int checkpointer) {}

    private final Postgres postgres;
    private final Host host;
    private final Dice dice;
    /** The file outlives the server. */
    private Content file = new Content(0, "");
    private String wanted = "";
    private boolean asked;
    private boolean written;
    private Reader postmaster = new Reader("", file);
    private Reader checkpointer = new Reader("", file);
    private final List<Reader> senders = new ArrayList<>();
    /** Whether commits wait, as the checkpointer has told the backends. */
    private boolean commitsWait;
    private Optional<Begun> begun = Optional.empty();

    SyncReaders(Postgres postgres, Host host) {
        this.postgres = postgres;
        this.host = host;
        dice = new Dice(host.world.seed, "readers of " + host.id);
    }

    /** The next server reads the file when it starts. */
    void forget() {
        asked = false;
        written = false;
        postmaster = new Reader("", file);
        checkpointer = new Reader("", file);
        commitsWait = !file.text().isEmpty();
        senders.clear();
        begun = Optional.empty();
    }

    /** Whether the setting lets commits wait for so many of so many standbys. */
    boolean waitFor(int needed, int standbys) {
        if (needed == 0) return !commitsWait && !postgres.sync.isDemanded();
        return commitsWait && postgres.sync.isDemanded() && file.standbys() == needed
                && file.text().split(",").length == standbys && senders.stream().allMatch(sender -> sender.counts);
    }

    /** For how many standbys the setting lets a commit wait. */
    int standbys() {
        return file.standbys();
    }

    /** Whether, by the setting that its walsender has read, this standby's flush alone confirms a commit. */
    boolean waitsForOnlyOneOf(String standby) {
        return senders.stream()
                .anyMatch(sender -> sender.standby.equals(standby) && sender.counts && sender.content.standbys() == 1);
    }

    boolean letCommitsWait() {
        return commitsWait;
    }

    // ---- what the core asks ------------------------------------------------------------------

    /** True if the file has it, as when the server started with it: then it needs not be written. */
    boolean want(String text, boolean again) {
        boolean found = !asked && (file.generation() == 0 ? text.isEmpty() : file.text().equals(text));
        boolean same = asked && wanted.equals(text) && !again;
        wanted = text;
        asked = true;
        written &= same;
        begun = Optional.empty();
        return found || written;
    }

    void find() {
        written = true;
        if (file.generation() > 0) hangUp();
    }

    void write() {
        file = new Content(file.generation() + 1, wanted);
        written = true;
        hangUp();
    }

    // ---- signals -----------------------------------------------------------------------------

    /** How long a process is away before it does the next thing. */
    private long pause() {
        return dice.chance(host.world.slowReadings) ? dice.between(20, 1500) : dice.between(0, 3);
    }

    /**
     * SIGHUP to the postmaster, which reads the file, then signals its children, and only then notices the next one.
     */
    void hangUp() {
        postmaster.signalled = true;
        if (postmaster.reads) return;
        postmaster.reads = true;
        postgres.later(pause(), () -> {
            postmaster.signalled = false;
            postmaster.take(file);
            news();
            var children = new ArrayDeque<>(senders);
            children.add(checkpointer);
            postgres.later(pause(), () -> signalNext(children));
        });
    }

    private void signalNext(ArrayDeque<Reader> children) {
        signal(children.poll());
        if (!children.isEmpty()) {
            postgres.later(pause(), () -> signalNext(children));
            return;
        }
        postmaster.reads = false;
        if (postmaster.signalled) hangUp();
    }

    private void signal(Reader reader) {
        reader.signalled = true;
        boolean busy = reader.reads || reader != checkpointer && !reader.streams;
        if (!busy) notice(reader, reader == checkpointer && dice.chance(0.1) ? dice.between(50, 4000) : pause());
    }

    /** A process acts on the text after it has published it, and before it notices the next signal. */
    private void notice(Reader reader, long away) {
        reader.reads = true;
        postgres.later(away, () -> {
            reader.signalled = false;
            var read = file;
            postgres.later(pause(), () -> {
                reader.take(read);
                news();
                postgres.later(pause(), () -> {
                    if (reader == checkpointer) commitsWait = !read.text().isEmpty();
                    else reader.counts = read.names(reader.standby);
                    news();
                    reader.reads = false;
                    if (reader.signalled) notice(reader, pause());
                });
            });
        });
    }

    // ---- walsenders --------------------------------------------------------------------------

    void serve(List<Receiver> receivers) {
        senders.removeIf(
                sender -> receivers.stream().noneMatch(receiver -> receiver.applicationName().equals(sender.standby)));
        for (var receiver : receivers) {
            if (senders.stream().anyMatch(sender -> sender.standby.equals(receiver.applicationName()))) continue;
            // A new walsender has the setting that the postmaster had when it forked.
            var sender = new Reader(receiver.applicationName(), postmaster.content);
            senders.add(sender);
            postgres.later(pause(), () -> begin(sender));
        }
    }

    /** A signal that came meanwhile is noticed before the first word of the standby. */
    private void begin(Reader sender) {
        if (sender.signalled) sender.take(file);
        sender.signalled = false;
        sender.counts = sender.content.names(sender.standby);
        sender.streams = true;
        news();
    }

    /** Up to where a walsender that hears of its standby now lets commits go, by its own copy of the setting. */
    long released() {
        long most = 0;
        for (var sender : senders) {
            // A walsender handles a signal between two messages of its standby.
            boolean hears = sender.streams && sender.counts && dice.chance(0.7);
            if (hears) most = Math.max(most, confirmed(sender.content.standbys()));
        }
        return most;
    }

    private long confirmed(int standbys) {
        var positions = senders.stream().filter(sender -> sender.streams && sender.counts)
                .mapToLong(sender -> postgres.flushedBy(sender.standby)).toArray();
        Arrays.sort(positions);
        return standbys == 0 || positions.length < standbys ? 0 : positions[positions.length - standbys];
    }

    // ---- what the host tells -----------------------------------------------------------------

    /** A look takes its time: who streams is seen last. */
    private void news() {
        if (begun.isPresent() || !written || file.generation() == 0) return;
        begun = Optional.of(first());
        host.world.in(1 + pause(), postgres.observer::lookNow);
    }

    SyncReading look() {
        var first = begun.orElseGet(this::first);
        var last = last();
        begun = Optional.empty();
        if (!first.equals(first())) news();
        return new SyncReading(wanted, first.written(), first.written() ? file.generation() : 0, first.postmaster(),
                false,
                first.checkpointer(), last);
    }

    private Begun first() {
        var current = new Content(file.generation(), wanted);
        return new Begun(written, written ? postmaster.roundsOf(current) : 0,
                written ? checkpointer.roundsOf(current) : 0);
    }

    private List<Sender> last() {
        var found = new ArrayList<Sender>();
        if (!written || file.generation() == 0) return found;
        for (var sender : senders) {
            if (sender.streams) found.add(new Sender(sender.standby, true, sender.counts, sender.content.equals(file)));
        }
        return found;
    }
}
