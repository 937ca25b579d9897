package pgreplica.codec;

import static pgreplica.codec.Goldens100.message;

import java.util.List;
import java.util.Optional;
import pgreplica.base.FrozenMap;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.Timeline;
import pgreplica.cluster.ChangeCause;
import pgreplica.node.message.PeerMessage;

/** Format 3, and the verbs that release 1.5.0 added. */
final class Goldens150 {
    private Goldens150() {}

    static List<Golden> all() {
        return List.of(message("loss-accepted", new PeerMessage.LossAccepted(new Term(7))),
                message("log-in-again", new PeerMessage.LogInAgain()),
                message("shuts-down", new PeerMessage.ShutsDown()),
                message("status", status()));
    }

    static PeerMessage status() {
        return status(PeerMessage.Health.SOUND);
    }

    static PeerMessage status(PeerMessage.Health health) {
        var departure = new PeerMessage.Departure(new Timeline(3), ChangeCause.SWITCHOVER);
        return new PeerMessage.Status(Goldens100.status(new Timeline(3), departure, true,
                FrozenMap.with(FrozenMap.empty(), new NodeId("n3"), Optional.of("refuses")), health));
    }
}
