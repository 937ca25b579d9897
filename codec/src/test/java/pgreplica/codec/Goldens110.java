package pgreplica.codec;

import java.util.List;
import java.util.Optional;
import java.util.TreeSet;
import pgreplica.base.LogPosition;
import pgreplica.base.NodeId;
import pgreplica.base.Term;
import pgreplica.base.Timeline;
import pgreplica.base.VoterId;
import pgreplica.cluster.ClusterCommand;
import pgreplica.cluster.ClusterState;
import pgreplica.cluster.Following;
import pgreplica.cluster.Founding;
import pgreplica.cluster.SyncSet;
import pgreplica.raft.Configuration;
import pgreplica.raft.Entry;
import pgreplica.raft.Log;
import pgreplica.raft.Payload;
import pgreplica.raft.SnapshotImage;

/** The formats that release 1.1.0 added: the log of a cluster that follows another one. */
final class Goldens110 {
    private static final long SYSTEM = 7_300_000_000_000_000_001L;

    private Goldens110() {}

    static List<Golden> all() {
        return List.of(of("file-log-follows", Following.YES), of("file-log-stands-alone", Following.ENDS));
    }

    private static Golden of(String name, Following following) {
        var log = new Log(image(following), List.of(entry(41, new ClusterCommand.StandAlone(new Timeline(14))),
                entry(42, new ClusterCommand.FollowAnother(SYSTEM, new Timeline(4)))));
        return new Golden(name, log, LogFile.whole(log), bytes -> LogFile.read(bytes).log());
    }

    static SnapshotImage image(Following following) {
        var founding = new Founding("c0ffee-1", SYSTEM, new NodeId("n1"), new Timeline(1), new Timeline(3),
                new TreeSet<>(List.of(new NodeId("n1"))));
        var voters = new TreeSet<>(List.of(new VoterId(new NodeId("n1"), 0x1111_2222_3333_4444L)));
        return new SnapshotImage(new LogPosition(new Term(5), 40), new Configuration(voters, new TreeSet<>()),
                new ClusterState(Optional.of(founding), true, List.of(), SyncSet.NONE, false, new TreeSet<>(),
                        following, Optional.empty()));
    }

    private static Entry entry(long index, ClusterCommand command) {
        return new Entry(new LogPosition(new Term(7), index), new Payload.Application(command));
    }
}
