package pgreplica.clustertests.support;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.util.List;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;

/** In a bulk load, WAL is flushed at the end of each segment, which is usually in the middle of a record. */
public final class IncompleteRecord {
    /** More than a segment and the WAL buffers, so that a segment is flushed and the record's end is not. */
    private static final String LONG_RECORD = """
            select pg_logical_emit_message(false, 'long', repeat('x', (pg_size_bytes(current_setting('wal_buffers'))
                + pg_size_bytes(current_setting('wal_segment_size')) + 65536)::int))""";

    private IncompleteRecord() {}

    /** Kills the primary at such a moment. Its own WAL and that of the standbys end with the same whole segment. */
    public static void killWithin(Node primary, List<Node> standbys) throws IOException {
        killWithin(primary, standbys, () -> {});
    }

    public static void killWithin(Node primary, List<Node> standbys, Runnable beforeTheKill) throws IOException {
        // A checkpoint that ended later would flush the whole record.
        Checks.checkpoint(primary);
        primary.sql("select pg_switch_wal()");
        primary.sql("create table before_the_long_record ()");
        freezeIdleWalWriter(primary);
        primary.sql(LONG_RECORD);
        primary.signalPostmaster("HUP"); // Wakes the WAL senders, which would sleep for 10 s.
        var flushed = primary.sql("select pg_current_wal_flush_lsn()").single();
        var next = primary.sql("select * from pg_walfile_name_offset('" + flushed + "'::pg_lsn + 1)").values()
                .getFirst();
        assertThat(next.getLast()).as("the offset after " + flushed).isEqualTo("1");
        for (var standby : standbys) {
            Await.condition(standby + " has the whole segment", Cluster.PRIMARY_LIMIT,
                    () -> standby.sql("select pg_last_wal_receive_lsn()").single().equals(flushed), standby::describe);
        }
        beforeTheKill.run();
        primary.kill();
        // Nothing of this file was flushed.
        Files.deleteIfExists(primary.files().data().resolve("pg_wal").resolve(next.getFirst()));
    }

    /** One that works may hold a lock. */
    private static void freezeIdleWalWriter(Node primary) {
        Await.condition("the WAL writer is frozen while it sleeps", Cluster.PRIMARY_LIMIT, () -> {
            primary.thaw();
            primary.freezeTitled("walwriter");
            return !primary.sql("select from pg_stat_activity where wait_event = 'WalWriterMain'").values().isEmpty();
        }, primary::describe);
    }
}
