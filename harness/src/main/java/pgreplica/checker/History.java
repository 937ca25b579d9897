package pgreplica.checker;

import java.io.BufferedWriter;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.TreeMap;

/** Everything that clients were told, in the order in which they learned it. May be added to by many threads. */
public final class History implements AutoCloseable {
    private final List<Append> appends = new ArrayList<>();
    private final List<Read> reads = new ArrayList<>();
    private final List<Waiver> waivers = new ArrayList<>();
    private final List<Answer> answers = new ArrayList<>();
    private final List<Draw> draws = new ArrayList<>();
    private final BufferedWriter file;

    private History(BufferedWriter file) {
        this.file = file;
    }

    public static History inMemory() {
        return new History(null);
    }

    /** A history that is also written to a new file, line by line. */
    public static History to(Path path) throws IOException {
        return new History(Files.newBufferedWriter(path));
    }

    public static History read(Path path) throws IOException {
        var history = inMemory();
        for (var line : Files.readAllLines(path)) {
            var fields = line.split(" ", -1);
            if (fields[0].equals("append")) history.add(Append.parse(fields));
            if (fields[0].equals("read")) history.add(Read.parse(fields));
            if (fields[0].equals("waiver")) history.add(Waiver.parse(fields));
            if (fields[0].equals("answer")) history.add(Answer.parse(fields));
            if (fields[0].equals("draw")) history.add(Draw.parse(fields));
        }
        return history;
    }

    public synchronized void add(Append append) {
        appends.add(append);
        write(append.line());
    }

    public synchronized void add(Read read) {
        reads.add(read);
        write(read.line());
    }

    public synchronized void add(Waiver waiver) {
        waivers.add(waiver);
        write(waiver.line());
    }

    public synchronized void add(Answer answer) {
        answers.add(answer);
        write(answer.line());
    }

    public synchronized void add(Draw draw) {
        draws.add(draw);
        write(draw.line());
    }

    /** The history to judge: an append that an operator gave up may be there or not, whoever saw it. */
    public synchronized History judged() {
        var judged = inMemory();
        var givenUp = new HashMap<Integer, BitSet>();
        for (var append : appends) {
            var covering = waivers.stream().filter(waiver -> waiver.covers(append)).toList();
            judged.add(covering.isEmpty() ? append : append.givenUp(covering.stream().anyMatch(Waiver::forgotten)));
            if (!covering.isEmpty()) givenUp.computeIfAbsent(append.list(), _ -> new BitSet()).set(append.id());
        }
        for (var read : reads) {
            var lists = new TreeMap<>(read.lists());
            lists.replaceAll((list, ids) -> givenUp.containsKey(list) ? Ids.missing(ids, givenUp.get(list)) : ids);
            judged.add(new Read(read.reader(), read.node(), read.ofPrimary(), read.beganNanos(), read.endedNanos(),
                    lists));
        }
        answers.stream().filter(answer -> !isWaived(answer)).forEach(judged::add);
        draws.stream().filter(draw -> waivers.stream().noneMatch(waiver -> waiver.covers(draw))).forEach(judged::add);
        return judged;
    }

    /** A commit in doubt can happen at any moment between its append and the answer. */
    private boolean isWaived(Answer answer) {
        return waivers.stream().filter(waiver -> waiver.fromNanos() <= answer.nanos())
                .anyMatch(waiver -> appends.stream().anyMatch(append -> append.list() == answer.list()
                        && append.id() == answer.id() && append.sentNanos() <= waiver.untilNanos()));
    }

    public synchronized List<Answer> answers() {
        return List.copyOf(answers);
    }

    public synchronized List<Draw> draws() {
        return List.copyOf(draws);
    }

    public synchronized List<Append> appends() {
        return List.copyOf(appends);
    }

    public synchronized List<Read> reads() {
        return List.copyOf(reads);
    }

    private void write(String line) {
        if (file == null) return;
        try {
            file.write(line + "\n");
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    @Override
    public synchronized void close() throws IOException {
        if (file != null) file.close();
    }
}
