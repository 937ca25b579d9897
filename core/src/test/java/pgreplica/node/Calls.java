package pgreplica.node;

import java.util.List;
import pgreplica.base.NodeId;
import pgreplica.node.message.Event;
import pgreplica.node.message.Request;

/** Requests, written as the calls of SQL functions that make them. */
final class Calls {
    private Calls() {}

    static Event request(long id, String function, String... arguments) {
        return new Event.Requested(id, of(function, arguments));
    }

    static Request of(String function, String... arguments) {
        var words = List.of(arguments);
        boolean loss = words.contains("allow_loss");
        var discards = words.stream().filter(word -> word.startsWith("discard=")).map(word -> word.substring(8));
        return switch (function) {
            case "failover" -> new Request.Failover(loss, words.contains("automatic"));
            case "switchover" -> words.isEmpty() ? new Request.Unknown(function, true)
                    : new Request.Switchover(new NodeId(words.getFirst()), words.lastIndexOf("allow_loss") > 0);
            case "can_take_over" -> new Request.CanTakeOver(new NodeId(words.getFirst()));
            case "restart" -> new Request.Restart(words.contains("dry_run"), words.contains("all"));
            case "pause", "resume" -> new Request.Pause(function.equals("pause"));
            case "reinit" -> new Request.Reinit(new NodeId(words.getFirst()), words.contains("in_place"));
            case "remove_node" -> new Request.Remove(new NodeId(words.getFirst()), true);
            case "add_node" -> new Request.Remove(new NodeId(words.getFirst()), false);
            case "force_new_cluster" -> new Request.ForceNewCluster(words.contains("carry_out"));
            case "follow_cluster" -> new Request.FollowCluster(loss, words.contains("no_tables"), discards.findFirst());
            case "promote_cluster" -> new Request.PromoteCluster(loss,
                    words.contains("other_site_lost") ? Request.Site.LOST
                            : words.contains("older_extension") ? Request.Site.UNSAID : Request.Site.NOT_LOST);
            default -> new Request.Unknown(function, false);
        };
    }
}
