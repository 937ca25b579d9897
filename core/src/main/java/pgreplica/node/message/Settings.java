package pgreplica.node.message;

import java.util.List;
import java.util.Optional;
import pgreplica.base.Division;
import pgreplica.base.NodeId;
import pgreplica.raft.RaftSettings;

/**
 * This node's settings. All times follow from the election timeout.
 *
 * @param listed              {@code pg_replica.nodes}, in its order: the first one founds the cluster. In a cluster
 *                            {@code NodeList} keeps it
 * @param maxFailoverLagBytes -1: no limit
 * @param witness             this node votes, holds no data and is never primary
 */
public record Settings(NodeId self, List<ListedNode> listed, int electionTimeoutMillis, int priority,
        int crashRestartGraceMillis, long maxFailoverLagBytes, int lastPrimaryWaitMillis, SyncWish sync,
        boolean witness,
        String version, Collation collation,
        boolean beforeStart, long wallClockOffsetMillis) {
    public record ListedNode(NodeId node, String host, int port, int raftPort) {
        public String address() {
            return host + ":" + port;
        }

    }

    public long heartbeatMillis() {
        return Division.quotient(electionTimeoutMillis, 3);
    }

    /** How often a node sends its status while nothing changes. */
    public long statusMillis() {
        return Division.quotient(electionTimeoutMillis, 2);
    }

    /** A node that was silent for longer than this, on a connection that is up, is frozen or cut off. */
    public long livelyMillis() {
        return Division.quotient(electionTimeoutMillis * 4L, 5);
    }

    /**
     * How long a leader waits for the report of a node that is connected but has not reported yet. It is longer than a
     * heartbeat: a node that has missed a message learns only from the next one in which term it has to report.
     */
    public long reportPatienceMillis() {
        return heartbeatMillis() + Division.quotient(electionTimeoutMillis, 8);
    }

    /** How long commits wait for standbys that are gone before a leader lets them wait for fewer. */
    public long syncPatienceMillis() {
        return electionTimeoutMillis * 5L;
    }

    /**
     * A standby is near if it lags by one WAL segment at most. One that lags further would hold up commits or a
     * handover.
     */
    public long nearBytes() {
        return 16L * 1024 * 1024;
    }

    /** These settings after a reload. */
    public Settings with(SyncWish wish, boolean collationMismatchAllowed) {
        return new Settings(self, listed, electionTimeoutMillis, priority, crashRestartGraceMillis, maxFailoverLagBytes,
                lastPrimaryWaitMillis, wish, witness, version,
                new Collation(collation.versions(), collationMismatchAllowed), beforeStart,
                wallClockOffsetMillis);
    }

    public Settings with(int newPriority, int graceMillis, long maxLagBytes, int waitMillis) {
        return new Settings(self, listed, electionTimeoutMillis, newPriority, graceMillis, maxLagBytes, waitMillis,
                sync, witness, version, collation, beforeStart, wallClockOffsetMillis);
    }

    public Settings withWallClock(long offsetMillis) {
        return new Settings(self, listed, electionTimeoutMillis, priority, crashRestartGraceMillis, maxFailoverLagBytes,
                lastPrimaryWaitMillis, sync, witness, version, collation, beforeStart, offsetMillis);
    }

    public Settings listing(List<ListedNode> nodes) {
        return new Settings(self, List.copyOf(nodes), electionTimeoutMillis, priority, crashRestartGraceMillis,
                maxFailoverLagBytes, lastPrimaryWaitMillis, sync, witness, version, collation, beforeStart,
                wallClockOffsetMillis);
    }

    public Optional<ListedNode> listedNode(NodeId node) {
        for (var candidate : listed) {
            if (candidate.node().equals(node)) return Optional.of(candidate);
        }
        return Optional.empty();
    }

    /** A list of nodes as {@code pg_replica.nodes} has it, and as a status carries it to other nodes. */
    public static String listText(List<ListedNode> nodes) {
        var text = new StringBuilder();
        for (var node : nodes) {
            if (!text.isEmpty()) text.append(',');
            text.append(node.node()).append('=').append(node.host()).append(':').append(node.port()).append('/')
                    .append(node.raftPort());
        }
        return text.toString();
    }

    public boolean isFounder() {
        return listed.getFirst().node().equals(self);
    }

    /** Raft's times. */
    public RaftSettings timing() {
        long lease = Division.quotient(electionTimeoutMillis * 4L, 5);
        return new RaftSettings(electionTimeoutMillis, heartbeatMillis(), lease, RaftSettings.promiseFor(lease));
    }
}
