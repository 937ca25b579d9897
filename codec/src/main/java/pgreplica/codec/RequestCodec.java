package pgreplica.codec;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.node.message.Request;

/** An operator's request as a verb and a list of words: so the host gives it, and so it travels to the leader. */
public final class RequestCodec {
    static final int MOST_WORDS = 100;
    private static final String ALLOW_LOSS = "allow_loss";
    private static final String IN_PLACE = "in_place";
    private static final String DISCARD = "discard=";
    private static final String CONSENT = "consent=";
    private static final String ARCHIVED = "archived=";
    private static final String SITE_LOST = "other_site_lost";
    private static final String SITE_NOT_LOST = "other_site_not_lost";
    private static final String SITE_FOLLOWS = "other_site_follows";

    private RequestCodec() {}

    /** Words that a request does not know are ignored. */
    public static Request of(String verb, List<String> words) {
        return switch (verb) {
            case "failover" -> new Request.Failover(words.contains(ALLOW_LOSS), words.contains("automatic"));
            case "restart" -> new Request.Restart(words.contains("dry_run"), words.contains("all"));
            case "pause", "resume" -> new Request.Pause(verb.equals("pause"));
            case "force_new_cluster" -> new Request.ForceNewCluster(words.contains("carry_out"));
            case "follow_cluster" ->
                new Request.FollowCluster(words.contains(ALLOW_LOSS), words.contains("no_tables"),
                        valueOf(DISCARD, words));
            case "adopt" -> new Request.Adopt(valueOf(CONSENT, words),
                    valueOf(ARCHIVED, words).map(Words::timeline).orElse(Timeline.NONE));
            case "promote_cluster" -> new Request.PromoteCluster(words.contains(ALLOW_LOSS), otherSite(words));
            case "switchover", "can_take_over", "reinit", "remove_node", "add_node" -> aboutNode(verb, words);
            default -> new Request.Unknown(verb, false);
        };
    }

    /** The first word is the node, which may have the name of an option. */
    private static Request aboutNode(String verb, List<String> words) {
        if (words.isEmpty() || words.getFirst().isEmpty()) return new Request.Unknown(verb, true);
        var node = new NodeId(words.getFirst());
        return switch (verb) {
            case "switchover" -> new Request.Switchover(node, words.lastIndexOf(ALLOW_LOSS) > 0);
            case "can_take_over" -> new Request.CanTakeOver(node);
            case "reinit" -> new Request.Reinit(node, words.lastIndexOf(IN_PLACE) > 0);
            default -> new Request.Remove(node, verb.equals("remove_node"));
        };
    }

    private static Request.Site otherSite(List<String> words) {
        if (words.contains(SITE_LOST)) return Request.Site.LOST;
        if (words.contains(SITE_FOLLOWS)) return Request.Site.FOLLOWS;
        return words.contains(SITE_NOT_LOST) ? Request.Site.NOT_LOST : Request.Site.UNSAID;
    }

    private static Optional<String> valueOf(String name, List<String> words) {
        for (var word : words) {
            if (word.startsWith(name)) return Optional.of(word.substring(name.length()));
        }
        return Optional.empty();
    }

    static Request read(ByteReader in) {
        return of(in.str(), in.list(MOST_WORDS, ByteReader::str));
    }

    static void write(ByteWriter out, Request request) {
        var words = new ArrayList<String>();
        if (request.target().isPresent()) words.add(request.target().get().name());
        if (request.allowsLoss()) words.add(ALLOW_LOSS);
        out.str(switch (request) {
            case Request.Failover(_, var automatic) -> {
                if (automatic) words.add("automatic");
                yield "failover";
            }
            case Request.Switchover _ -> "switchover";
            case Request.CanTakeOver _ -> "can_take_over";
            case Request.Restart(var dryRun, var all) -> {
                if (dryRun) words.add("dry_run");
                if (all) words.add("all");
                yield "restart";
            }
            case Request.Pause(var paused) -> paused ? "pause" : "resume";
            case Request.Reinit(_, var inPlace) -> {
                if (inPlace) words.add(IN_PLACE);
                yield "reinit";
            }
            case Request.Remove(_, var removed) -> removed ? "remove_node" : "add_node";
            case Request.ForceNewCluster(var carriesOut) -> {
                if (carriesOut) words.add("carry_out");
                yield "force_new_cluster";
            }
            case Request.FollowCluster(_, var noTables, var discards) -> {
                if (noTables) words.add("no_tables");
                if (discards.isPresent()) words.add(DISCARD + discards.get());
                yield "follow_cluster";
            }
            case Request.Adopt(var consent, var archived) -> {
                if (consent.isPresent()) words.add(CONSENT + consent.get());
                words.add(ARCHIVED + archived.number());
                yield "adopt";
            }
            case Request.PromoteCluster(_, var site) -> {
                if (site == Request.Site.LOST) words.add(SITE_LOST);
                if (site == Request.Site.NOT_LOST) words.add(SITE_NOT_LOST);
                if (site == Request.Site.FOLLOWS) words.add(SITE_FOLLOWS);
                yield "promote_cluster";
            }
            case Request.Unknown(var name, _) -> name;
        });
        out.list(words, ByteWriter::str);
    }
}
