package pgreplica.http;

import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import pgreplica.base.Lsn;
import pgreplica.base.Redaction;

/**
 * This server at this moment, as the host sees it in shared memory. Only the tables are older: they are what the node
 * worker and the check worker published last, under the names of the SQL functions.
 *
 * @param nowMillis      by the wall clock, since 1970
 * @param checkAgeMillis since the table "findings" was published, which has the rows of check(); -1: there is none
 */
public record Facts(Names names, long nowMillis, Server server, Wal wal, Worker worker, long checkAgeMillis,
        SortedMap<String, Table> tables) {
    public Facts {
        if (!tables.containsKey("findings")) checkAgeMillis = -1;
    }

    /**
     * @param clusterId     empty unless this is a primary that can commit
     * @param startedMicros pg_postmaster_start_time(), since 1970. A client tells by it whether the port belongs to the
     *                      server of its session
     */
    public record Names(String node, String version, String serverVersion, String syncMode, String clusterId,
            long startedMicros) {}

    /**
     * @param recovering  it is a standby, or still starting
     * @param fenceOpen   a commit that begins now is acknowledged
     * @param synchronous commits may wait for this standby
     */
    public record Server(boolean stopping, boolean recovering, boolean takesSessions, boolean fenceOpen,
            boolean streaming, boolean synchronous, long leaseLeftMillis, long weakerCommits) {}

    /** The lag is that of replay; -1: not known. */
    public record Wal(long timeline, Lsn flushed, Lsn replayed, long lagBytes) {}

    /** The node worker. */
    public record Worker(boolean alive, long heartbeatAgeMillis, long starts, long leaderSilenceMillis) {}

    Redaction redaction() {
        var members = table("members");
        var nodes = new ArrayList<>(List.of(names.node()));
        for (var row : members.rows()) nodes.add(members.value(row, "node"));
        return new Redaction(nodes);
    }

    Table table(String name) {
        return tables.getOrDefault(name, Table.NONE);
    }
}
