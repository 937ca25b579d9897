package pgreplica.codec;

import static pgreplica.codec.Goldens100.message;

import java.util.List;
import pgreplica.base.Lsn;
import pgreplica.base.Timeline;
import pgreplica.node.message.Frontier;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.PeerMessage.ArchiveIsAt;
import pgreplica.node.message.PeerMessage.CommitsEnd;
import pgreplica.node.message.PeerMessage.SiteGivenUp;
import pgreplica.node.message.PeerMessage.Warmth;

/** The verbs and words that release 2.1.0 added. */
final class Goldens210 {
    private Goldens210() {}

    static List<Golden> all() {
        return List.of(message("site-given-up", new SiteGivenUp()),
                message("histories-archived", new PeerMessage.HistoriesArchived(new Timeline(7))),
                message("returns-soon", new PeerMessage.ReturnsSoon()),
                message("archive-is-at", new ArchiveIsAt(new Frontier(new Timeline(7), 11, 13, 17, 12), true)),
                message("warmth", new Warmth(73)),
                message("weaker-commits-end", new CommitsEnd(new Timeline(3), new Lsn(0x3000148), true)));
    }
}
