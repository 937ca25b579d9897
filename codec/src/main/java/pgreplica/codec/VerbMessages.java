package pgreplica.codec;

import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.Timeline;
import pgreplica.node.message.Frontier;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.PeerMessage.Mark;
import pgreplica.node.message.PeerMessage.Verdict;
import pgreplica.node.message.ServerStart;
import pgreplica.node.message.Slot;

/**
 * The messages that have no number of their own. They travel as an operator's request, a verb with words, or as the
 * reply to one. A release that does not know a verb refuses it, and nobody waits for that refusal.
 */
final class VerbMessages {
    static final int REQUEST = 4;
    static final int REPLY = 5;
    /** In place of the id of a request, where no reply is wanted. The ids of questions about WAL are negative, too. */
    private static final long NO_ID = Long.MIN_VALUE;
    /** Nodes of all releases recognize a granted handover by these words. */
    private static final String HANDED = "leadership is handed to ";

    private VerbMessages() {}

    static void write(ByteWriter out, PeerMessage message) {
        var words = new ArrayList<String>();
        switch (message) {
            case PeerMessage.ForwardedRequest(var id, var request) -> {
                out.u8(REQUEST);
                out.i64(id);
                RequestCodec.write(out, request);
            }
            case PeerMessage.RequestReply(var id, var ok, var text) -> reply(out, id, ok, text);
            case PeerMessage.HandoverGranted(var id, var heir) -> reply(out, id, true, HANDED + heir);
            case PeerMessage.CompareWal(var id, var summary) ->
                request(out, id, "compare_wal", List.of(WalTexts.of(summary)));
            case PeerMessage.WalCompared(var id, var finding) ->
                reply(out, id, true, (WalTexts.isYes(finding) ? "+" : "-") + WalTexts.words(finding));
            case PeerMessage.ServerWaits(var server) -> {
                words.add(Long.toString(server.startedMillis()));
                words.add(server.obstacle());
                words.addAll(server.waiting());
                request(out, NO_ID, "server_waits", words);
            }
            case PeerMessage.ServerWaitsQuestion() -> request(out, NO_ID, "server_waits", words);
            case PeerMessage.RestartServer(var startedMillis) ->
                request(out, NO_ID, "restart_server", List.of(Long.toString(startedMillis)));
            case PeerMessage.Appointments(var marks, var wantsAnswer) -> {
                for (var entry : marks.entrySet()) {
                    var mark = entry.getValue();
                    words.add(entry.getKey().toString());
                    words.add(mark.node() + " " + mark.term() + " " + mark.atMillis());
                }
                request(out, NO_ID, wantsAnswer ? "appointments_question" : "appointments", words);
            }
            case PeerMessage.SlotsOfOthers(var slots) -> {
                for (var slot : slots) {
                    words.add(slot.name());
                    words.add(Long.toString(slot.restart().value()));
                }
                request(out, NO_ID, "slots_of_others", words);
            }
            case PeerMessage.LogicalSlots(var list) -> request(out, NO_ID, "logical_slots", List.of(list));
            case PeerMessage.Warmth(var percent) -> request(out, NO_ID, "warmth", List.of(Integer.toString(percent)));
            case PeerMessage.ArchiveIsAt(Frontier(var timeline, var from, var to, var ahead, var backup), var lacks) ->
                request(out, NO_ID, "archive_is_at", List.of(timeline.toString(), Long.toString(from),
                        Long.toString(to), Long.toString(ahead), Long.toString(backup), lacks ? "lacks" : ""));
            case PeerMessage.HistoriesArchived(var timeline) ->
                request(out, NO_ID, "histories_archived", List.of(timeline.toString()));
            case PeerMessage.Overloaded(var silence, var millis) ->
                request(out, NO_ID, "overloaded", List.of(Long.toString(silence), Long.toString(millis)));
            case PeerMessage.AnswersLate(var millis) ->
                request(out, NO_ID, "answers_late", List.of(Long.toString(millis)));
            case PeerMessage.CommitsEnd(var timeline, var end, var weaker) -> {
                words.addAll(List.of(timeline.toString(), Long.toString(end.value())));
                if (weaker) words.add("weaker");
                request(out, NO_ID, "commits_end", words);
            }
            case PeerMessage.LossAccepted(var term) -> request(out, NO_ID, "loss_accepted", List.of(term.toString()));
            case PeerMessage.WaitIsOver(var term) -> request(out, NO_ID, "wait_is_over", List.of(term.toString()));
            case PeerMessage.LogInAgain() -> request(out, NO_ID, "log_in_again", words);
            case PeerMessage.SiteGivenUp() -> request(out, NO_ID, "site_given_up", words);
            case PeerMessage.ShutsDown() -> request(out, NO_ID, "shuts_down", words);
            case PeerMessage.ReturnsSoon() -> request(out, NO_ID, "returns_soon", words);
            case PeerMessage.RequestWaits(var id, var text) ->
                request(out, NO_ID, "request_waits", List.of(Long.toString(id), text));
            case PeerMessage.RequestCanceled(var id) ->
                request(out, NO_ID, "request_canceled", List.of(Long.toString(id)));
            case PeerMessage.CatchUp() -> request(out, NO_ID, "catch_up", words);
            case Verdict verdict -> request(out, NO_ID, "verdict", wordsOf(verdict));
            default -> throw new IllegalArgumentException("this message has a number of its own");
        }
    }

    private static void request(ByteWriter out, long id, String verb, List<String> words) {
        out.u8(REQUEST);
        out.i64(id);
        out.str(verb);
        out.list(words, ByteWriter::str);
    }

    private static void reply(ByteWriter out, long id, boolean ok, String text) {
        out.u8(REPLY);
        out.i64(id);
        out.bool(ok);
        out.str(text);
    }

    static PeerMessage readRequest(ByteReader in) {
        long id = in.i64();
        String verb = in.str();
        var words = in.list(RequestCodec.MOST_WORDS, ByteReader::str);
        return switch (verb) {
            case "compare_wal" -> new PeerMessage.CompareWal(id, WalTexts.question(word(words, 0)));
            case "server_waits" -> words.isEmpty() ? new PeerMessage.ServerWaitsQuestion() : serverWaits(words);
            case "restart_server" -> new PeerMessage.RestartServer(Words.number(word(words, 0), 10));
            case "appointments", "appointments_question" ->
                new PeerMessage.Appointments(marks(words), !verb.equals("appointments"));
            case "slots_of_others" -> new PeerMessage.SlotsOfOthers(slots(words));
            case "logical_slots" -> new PeerMessage.LogicalSlots(word(words, 0));
            case "warmth" -> new PeerMessage.Warmth((int) Words.number(word(words, 0), 10));
            case "archive_is_at" -> new PeerMessage.ArchiveIsAt(new Frontier(Words.timeline(word(words, 0)),
                    Words.number(word(words, 1), 10), Words.number(word(words, 2), 10),
                    Words.number(word(words, 3), 10), Words.number(word(words, 4), 10)), !word(words, 5).isEmpty());
            case "histories_archived" -> new PeerMessage.HistoriesArchived(Words.timeline(word(words, 0)));
            case "overloaded" ->
                new PeerMessage.Overloaded(Words.number(word(words, 0), 10), Words.number(word(words, 1), 10));
            case "answers_late" -> new PeerMessage.AnswersLate(Words.number(word(words, 0), 10));
            case "commits_end" -> new PeerMessage.CommitsEnd(Words.timeline(word(words, 0)),
                    new Lsn(Words.number(word(words, 1), 10)), words.contains("weaker"));
            case "loss_accepted" -> new PeerMessage.LossAccepted(new Term(Words.number(word(words, 0), 10)));
            case "wait_is_over" -> new PeerMessage.WaitIsOver(new Term(Words.number(word(words, 0), 10)));
            case "log_in_again" -> new PeerMessage.LogInAgain();
            case "site_given_up" -> new PeerMessage.SiteGivenUp();
            case "shuts_down" -> new PeerMessage.ShutsDown();
            case "returns_soon" -> new PeerMessage.ReturnsSoon();
            case "request_waits" -> new PeerMessage.RequestWaits(Words.number(word(words, 0), 10), word(words, 1));
            case "request_canceled" -> new PeerMessage.RequestCanceled(Words.number(word(words, 0), 10));
            case "catch_up" -> new PeerMessage.CatchUp();
            case "verdict" -> verdict(words);
            default -> new PeerMessage.ForwardedRequest(id, RequestCodec.of(verb, words));
        };
    }

    static PeerMessage readReply(ByteReader in) {
        long id = in.i64();
        boolean ok = in.bool();
        String text = in.str();
        if (ok && id < 0 && !text.isEmpty()) {
            return new PeerMessage.WalCompared(id, WalTexts.finding(text.startsWith("+"), text.substring(1)));
        }
        boolean granted = ok && text.startsWith(HANDED) && text.indexOf(',') < 0;
        return granted ? new PeerMessage.HandoverGranted(id, new NodeId(text.substring(HANDED.length())))
                : new PeerMessage.RequestReply(id, ok, text);
    }

    private static PeerMessage serverWaits(List<String> words) {
        String obstacle = word(words, 1);
        var waiting = List.copyOf(words.subList(2, words.size()));
        return new PeerMessage.ServerWaits(new ServerStart(Words.number(words.getFirst(), 10), waiting, obstacle));
    }

    /** After six words, each is about one node: a letter for the field, the node's name, a blank and a text. */
    private static List<String> wordsOf(Verdict verdict) {
        var said = verdict.words();
        var words = new ArrayList<>(List.of(verdict.term().toString(), said.headline(), said.outlook(), said.loss(),
                said.advice(), verdict.risk()));
        for (var node : verdict.missing()) words.add("m" + node + " ");
        for (var node : verdict.silent()) words.add("s" + node + " ");
        verdict.notes().forEach((node, text) -> words.add("n" + node + " " + text));
        verdict.obstacles().forEach((node, text) -> words.add("o" + node + " " + text));
        verdict.problems().forEach((node, text) -> words.add("p" + node + " " + text));
        return words;
    }

    private static Verdict verdict(List<String> words) {
        return new Verdict(new Term(Words.number(word(words, 0), 10)),
                new Verdict.Words(word(words, 1), word(words, 2), word(words, 3), word(words, 4)), word(words, 5),
                new TreeSet<>(field(words, "m").keySet()), new TreeSet<>(field(words, "s").keySet()), field(words, "n"),
                field(words, "o"), field(words, "p"));
    }

    private static SortedMap<NodeId, String> field(List<String> words, String letter) {
        var texts = new TreeMap<NodeId, String>();
        for (var word : words.subList(6, words.size())) {
            var parts = Words.split(word, ' ', 2);
            if (word.startsWith(letter)) texts.put(new NodeId(parts.getFirst().substring(1)), word(parts, 1));
        }
        return texts;
    }

    private static SortedMap<Timeline, Mark> marks(List<String> words) {
        var marks = new TreeMap<Timeline, Mark>();
        for (int i = 0; i < words.size(); i += 2) {
            var parts = Words.split(word(words, i + 1), ' ', 3);
            var term = new Term(Words.number(word(parts, 1), 10));
            marks.put(Words.timeline(words.get(i)),
                    new Mark(new NodeId(parts.getFirst()), term, Words.number(word(parts, 2), 10)));
        }
        return marks;
    }

    private static List<Slot> slots(List<String> words) {
        var slots = new ArrayList<Slot>();
        for (int i = 0; i < words.size(); i += 2) {
            slots.add(new Slot(words.get(i), new Lsn(Words.number(word(words, i + 1), 10)), false));
        }
        return List.copyOf(slots);
    }

    private static String word(List<String> words, int index) {
        if (index >= words.size()) throw new Malformed("a message that lacks a word");
        return words.get(index);
    }
}
