package pgreplica.codec;

import static pgreplica.codec.Goldens100.message;

import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.Timeline;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.PeerMessage.Mark;
import pgreplica.node.message.Request;
import pgreplica.node.message.ServerStart;
import pgreplica.node.message.Slot;
import pgreplica.node.message.WalFinding;
import pgreplica.node.message.WalFinding.Summary;

/** The messages that release 1.2.0 sends as a verb with words, or as the reply to one. */
final class Goldens120 {
    private static final NodeId N2 = new NodeId("n2");
    private static final Summary SUMMARY = new Summary(new Timeline(3), new Lsn(0x1_1C00_6190L), "2026-01-31T12:00:00Z",
            false, true, "6f1e 09ab");

    private Goldens120() {}

    static List<Golden> all() {
        var marks = new TreeMap<Timeline, Mark>();
        marks.put(new Timeline(2), new Mark(new NodeId("n1"), new Term(1), 1_790_000_000_000L));
        marks.put(new Timeline(3), new Mark(N2, new Term(4), 1_790_000_060_000L));
        return List.of(
                message("handover-granted", new PeerMessage.HandoverGranted(12, N2)),
                message("sum-up-wal", new PeerMessage.CompareWal(-2, Optional.empty())),
                message("wal-summary", new PeerMessage.WalCompared(-2, SUMMARY)),
                message("compare-wal", new PeerMessage.CompareWal(-3, Optional.of(SUMMARY))),
                message("wal-contained", new PeerMessage.WalCompared(-3, new WalFinding.Contained())),
                message("wal-refused", new PeerMessage.WalCompared(-3, new WalFinding.Refused("has other WAL"))),
                message("server-waits",
                        new PeerMessage.ServerWaits(
                                new ServerStart(1_790_000_000_000L, List.of("port"), "it is taken"))),
                message("server-waits-question", new PeerMessage.ServerWaitsQuestion()),
                message("restart-server", new PeerMessage.RestartServer(1_790_000_000_000L)),
                message("appointments", new PeerMessage.Appointments(marks, false)),
                message("appointments-question", new PeerMessage.Appointments(marks, true)),
                message("slots-of-others",
                        new PeerMessage.SlotsOfOthers(List.of(new Slot("barman", new Lsn(0x150_0000), false)))),
                request("automatic-failover", new Request.Failover(false, true)),
                request("switchover", new Request.Switchover(N2, true)),
                request("can-take-over", new Request.CanTakeOver(N2)),
                request("restart", new Request.Restart(true, true)),
                request("pause", new Request.Pause(true)),
                request("resume", new Request.Pause(false)),
                request("reinit", new Request.Reinit(N2, false)),
                request("remove-node", new Request.Remove(N2, true)),
                request("add-node", new Request.Remove(N2, false)),
                request("force-new-cluster", new Request.ForceNewCluster(true)),
                request("follow-cluster", new Request.FollowCluster(true, true, Optional.empty())),
                request("discard-and-follow", new Request.FollowCluster(false, false, Optional.of("c0ffee-1"))),
                request("promote-cluster", new Request.PromoteCluster(true, Request.Site.UNSAID)),
                request("unknown", new Request.Unknown("dance", false)));
    }

    private static Golden request(String name, Request request) {
        return message("request-" + name, new PeerMessage.ForwardedRequest(12, request));
    }
}
