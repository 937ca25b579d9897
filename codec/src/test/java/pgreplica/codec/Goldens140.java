package pgreplica.codec;

import static pgreplica.codec.Goldens100.message;

import java.util.List;
import pgreplica.base.Lsn;
import pgreplica.base.Timeline;
import pgreplica.node.message.PeerMessage;

/** The verbs that release 1.4.0 added. They need no new format. */
final class Goldens140 {
    private Goldens140() {}

    static List<Golden> all() {
        return List.of(message("answers-late", new PeerMessage.AnswersLate(700)),
                message("commits-end",
                        new PeerMessage.CommitsEnd(new Timeline(3), new Lsn(0x1_1C00_6190L))));
    }
}
