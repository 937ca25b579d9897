package pgreplica.harness;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;

import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** Streaming replication as one sets it up by hand, for servers without the extension. */
public final class PlainReplication {
    private PlainReplication() {}

    /** The first node becomes the primary of all others, and waits for this many of them at each commit. */
    public static void setUp(Cluster cluster, int standbys) {
        var primary = cluster.nodes().getFirst();
        var others = cluster.others(primary);
        others.forEach(standby -> clone(primary, standby));
        Await.condition("all standbys stream", Await.LIMIT,
                () -> others.stream().allMatch(node -> node.status().isStreamingStandby()),
                cluster::describe);
        primary.sql("alter system set synchronous_standby_names = 'ANY " + standbys + " (*)'");
        primary.sql("select pg_reload_conf()");
        Await.condition("commits wait for standbys", Await.LIMIT, () -> primary.sql(
                "select count(*) from pg_stat_replication where sync_state = 'quorum'").single()
                .equals("" + others.size()),
                cluster::describe);
    }

    /** Makes a standby as {@code pg_basebackup -R} does. */
    public static void clone(Node primary, Node standby) {
        if (standby.life() != NodeStatus.Life.DOWN) standby.stop();
        Trees.delete(standby.files().data());
        var source = primary.superuser("postgres");
        Exec.run(standby.command("pg_basebackup", "-h", source.host(), "-p", String.valueOf(source.port()), "-U",
                source.user(), "-D", standby.files().data().toString(), "-c", "fast"));
        follow(primary, standby);
        standby.start();
    }

    /** Makes the server a standby from its next start on, with the data that it has. */
    public static void follow(Node primary, Node standby) {
        // Over TCP and with a password, as between machines; a socket in the file system is faster.
        var connection = "host=" + primary.spec().host() + " port=" + primary.spec().port() + " user="
                + Blueprint.REPLICATION + " passfile=" + standby.files().passfile() + " application_name="
                + standby.name() + " dbname=postgres";
        try {
            var data = standby.files().data();
            Files.writeString(data.resolve("postgresql.auto.conf"), "primary_conninfo = '" + connection + "'\n",
                    StandardOpenOption.APPEND);
            Files.writeString(data.resolve("standby.signal"), "");
            Account.forServers().own(data.resolve("standby.signal"));
        } catch (IOException failure) {
            throw new HarnessException("cannot make " + standby + " a standby: " + failure.getMessage(), failure);
        }
    }
}
