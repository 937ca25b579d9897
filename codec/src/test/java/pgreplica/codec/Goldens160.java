package pgreplica.codec;

import java.util.List;
import pgreplica.base.Term;
import pgreplica.node.message.Format;
import pgreplica.node.message.PeerMessage;

/** Format 4, and the verbs that release 1.6.0 added. */
final class Goldens160 {
    private Goldens160() {}

    static List<Golden> all() {
        return List.of(status(), Goldens150.message("wait-is-over", new PeerMessage.WaitIsOver(new Term(7))),
                Goldens150.message("request-waits", new PeerMessage.RequestWaits(7, "a checkpoint")),
                Goldens150.message("request-canceled", new PeerMessage.RequestCanceled(7)));
    }

    private static Golden status() {
        var envelope = Goldens100.envelope(Goldens150.status(PeerMessage.Health.DOUBTFUL));
        return new Golden("message-status", envelope, EnvelopeCodec.encode(envelope, Format.FOURTH),
                EnvelopeCodec::decode);
    }
}
