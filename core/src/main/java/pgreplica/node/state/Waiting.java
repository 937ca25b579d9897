package pgreplica.node.state;

import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.node.message.Request;

/**
 * A request that waits for its answer: from a client of this node, or forwarded by another one.
 *
 * @param granted     the leader has handed over to the node that the request now names, which takes no writes yet
 * @param incarnation the incarnation that a {@code reinit()} replaces; otherwise 0
 * @param refusal     why the leader could not begin it yet; empty if it has begun, or another node leads
 * @param term        in which it arrived here
 */
public record Waiting(long id, Optional<NodeId> origin, Request asked, boolean granted, long incarnation,
        Optional<String> refusal, long sinceMillis, Term term) {
    public static Waiting of(long id, Optional<NodeId> origin, Request asked, long nowMillis, Term term) {
        return new Waiting(id, origin, asked, false, 0, Optional.empty(), nowMillis, term);
    }

    public Waiting refused(Optional<String> why) {
        return new Waiting(id, origin, asked, granted, incarnation, why, sinceMillis, term);
    }

    public Waiting renewed(long nowMillis) {
        return new Waiting(id, origin, asked, granted, incarnation, refusal, nowMillis, term);
    }

    public Waiting replacing(long former) {
        return new Waiting(id, origin, asked, granted, former, Optional.empty(), sinceMillis, term);
    }

    /** A rolling restart becomes this failover request when it is the primary's turn. */
    public Waiting handingOver(long nowMillis) {
        return of(id, origin, new Request.Failover(false, false), nowMillis, term);
    }

    /** A handover that the leader has granted becomes this request on the node whose client asked for it. */
    public Waiting awaiting(NodeId heir) {
        return new Waiting(id, origin, new Request.Switchover(heir, false), true, 0, Optional.empty(), sinceMillis,
                term);
    }

    /** The copy that waits here while the leader has the request. It has no options: they count only on the leader. */
    public Waiting passedOn() {
        return of(id, origin, switch (asked) {
            case Request.Failover _ -> new Request.Failover(false, false);
            case Request.Switchover(var node, _) -> new Request.Switchover(node, false);
            case Request.Restart _ -> new Request.Restart(false, false);
            case Request.FollowCluster _ -> new Request.FollowCluster(false, false, Optional.empty());
            // The answer says what is lost, whichever node gives it.
            case Request.PromoteCluster promote ->
                new Request.PromoteCluster(false, promote.consents() ? Request.Site.LOST : promote.otherSite());
            default -> asked;
        }, sinceMillis, term);
    }

    /** The node that the request names. */
    public Optional<NodeId> target() {
        return asked.target();
    }

    public boolean lossAllowed() {
        return asked.allowsLoss();
    }

    public boolean isAutomatic() {
        return asked instanceof Request.Failover failover && failover.automatic();
    }

    public boolean handsOver() {
        return asked.handsOver() && !granted;
    }
}
