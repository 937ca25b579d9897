package pgreplica.codec;

import static pgreplica.codec.Goldens100.message;

import java.util.List;
import java.util.Optional;
import pgreplica.base.LogPosition;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.Timeline;
import pgreplica.cluster.Ancestry;
import pgreplica.cluster.ClusterCommand;
import pgreplica.cluster.ClusterState;
import pgreplica.cluster.Following;
import pgreplica.cluster.RequiredWal;
import pgreplica.instance.CloneMethod;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.Request;
import pgreplica.raft.Entry;
import pgreplica.raft.Log;
import pgreplica.raft.Message;
import pgreplica.raft.Payload;
import pgreplica.raft.SnapshotImage;

/** Format 2, which release 1.3.0 added. */
final class Goldens130 {
    static final RequiredWal REQUIRED = new RequiredWal(new NodeId("n1"), new Timeline(3), new Lsn(0x1_1C00_6190L),
            true);
    static final Entry ENTRY = new Entry(new LogPosition(new Term(7), 41),
            new Payload.Application(new ClusterCommand.RequireWal(Optional.of(REQUIRED))));

    private Goldens130() {}

    static List<Golden> all() {
        var ended = new Payload.Application(new ClusterCommand.RequireWal(Optional.empty()));
        var log = new Log(image(Optional.of(REQUIRED)),
                List.of(ENTRY, new Entry(new LogPosition(new Term(7), 42), ended)));
        var crowded = withRemovedNames(65);
        return List.of(new Golden("file-log-requires-wal", log, LogFile.whole(log), bytes -> LogFile.read(bytes).log()),
                message("status", new PeerMessage.Status(Goldens100.status(new Timeline(3)))),
                message("clone-in-place", new PeerMessage.StandbyInstruction(new Term(7),
                        new PeerMessage.Directive.Clone(new NodeId("n2"), new Timeline(3),
                                new Ancestry(List.of(new Ancestry.Step(new Timeline(3), Optional.empty()))), "asked",
                                CloneMethod.IN_PLACE))),
                message("reinit-in-place",
                        new PeerMessage.ForwardedRequest(7, new Request.Reinit(new NodeId("n2"), true))),
                message("adopt",
                        new PeerMessage.ForwardedRequest(7,
                                new Request.Adopt(Optional.of("n2-5c1e08a2"), new Timeline(4)))),
                message("raft-append-request", new PeerMessage.Raft(
                        new Message.AppendRequest(new Term(7), log.base().last(), log.entries(), 41, 123_456_789,
                                809))),
                message("raft-install-snapshot", new PeerMessage.Raft(
                        new Message.InstallSnapshot(new Term(7), log.base(), 41, 123_456_789, 809))),
                new Golden("file-log-65-removed", crowded, LogFile.whole(crowded), bytes -> LogFile.read(bytes).log()),
                message("catch-up", new PeerMessage.CatchUp()),
                message("overloaded", new PeerMessage.Overloaded(5000, 600_000)));
    }

    /** Release 1.3.0 writes such a log, and cannot read it. */
    private static Log withRemovedNames(int count) {
        var image = image(Optional.empty());
        var cluster = (ClusterState) image.snapshot();
        for (int i = 0; cluster.removed().size() < count; i++) {
            cluster = cluster.apply(image.last(), new ClusterCommand.SetRemoved(new NodeId("h" + i), true));
        }
        return new Log(new SnapshotImage(image.last(), image.configuration(), cluster), List.of());
    }

    static SnapshotImage image(Optional<RequiredWal> required) {
        var before = Goldens110.image(Following.NO);
        var cluster = ((ClusterState) before.snapshot()).apply(before.last(), new ClusterCommand.RequireWal(required));
        return new SnapshotImage(before.last(), before.configuration(), cluster);
    }
}
