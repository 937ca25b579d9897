package pgreplica.codec;

import static pgreplica.codec.Goldens100.message;

import java.util.List;
import pgreplica.base.Term;
import pgreplica.node.message.PeerMessage;

/** Format 4, and the verbs that release 1.6.0 added. */
final class Goldens160 {
    private Goldens160() {}

    static List<Golden> all() {
        return List.of(message("status", Goldens150.status(PeerMessage.Health.DOUBTFUL)),
                message("wait-is-over", new PeerMessage.WaitIsOver(new Term(7))),
                message("request-waits", new PeerMessage.RequestWaits(7, "a checkpoint")),
                message("request-canceled", new PeerMessage.RequestCanceled(7)));
    }
}
