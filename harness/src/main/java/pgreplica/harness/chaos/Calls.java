package pgreplica.harness.chaos;

import java.time.Duration;
import java.util.List;

import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.wire.SqlFailure;

/** An operator's calls in the wrong window: every function of pg_replica, and some commands of PostgreSQL. */
final class Calls {
    private static final Duration LIMIT = Duration.ofSeconds(20);
    private static final int ANSWER_SHOWN = 130;

    /** NODE stands for the name of any node, and LIST for pg_replica.nodes. */
    private static final List<String> ALL = List.of(
            "select count(*) from pg_replica.status(), pg_replica.members(), pg_replica.history()",
            "select count(*) from pg_replica.rules(), pg_replica.check()",
            "select pg_replica.url(), pg_replica.connection_string()",
            "call pg_replica.wait_for(pg_replica.last_commit())",
            "begin; select pg_replica.commit_token(); commit",
            "select pg_replica.was_committed('not a token')",
            "select pg_replica.found('LIST')",
            "select pg_replica.join('LIST', 'not the secret of this cluster', discard => true)",
            "select pg_replica.failover()",
            "select pg_replica.failover(allow_loss => true)",
            "select pg_replica.switchover('NODE')",
            "select pg_replica.switchover('NODE', allow_loss => true)",
            "select pg_replica.restart(all_servers => true)",
            "select pg_replica.pause()",
            "select pg_replica.resume()",
            "call pg_replica.set('shared_buffers', '100TB', 'NODE')",
            "select * from pg_replica.apply_setting('work_mem', 'NODE')",
            "call pg_replica.prepare_settings()",
            "select pg_replica.adopt()",
            "select pg_replica.adopt('yes')",
            "select pg_replica.reinit('NODE')",
            "select pg_replica.remove_node('NODE')",
            "select pg_replica.add_node('NODE')",
            "select pg_replica.follow_cluster()",
            "select pg_replica.follow_cluster(allow_loss => true)",
            "select pg_replica.discard_and_follow('the id of another cluster')",
            "select pg_replica.promote_cluster()",
            "select pg_replica.promote_cluster(other_site_lost => true)",
            "select pg_replica.promote_cluster(allow_loss => true)",
            "select pg_replica.force_new_cluster(true)",
            "select pg_promote(false)",
            "select pg_wal_replay_pause()",
            "select pg_drop_replication_slot(slot_name) from pg_replication_slots where not active",
            "select pg_terminate_backend(pid) from pg_stat_activity where pid <> pg_backend_pid()",
            "alter system reset all",
            "alter system set synchronous_standby_names = ''");

    private Calls() {}

    /** Fails when the extension has a function that the list above lacks. */
    static void requireEveryFunction(Node node) {
        var forgotten = node.sql("select proname from pg_proc where pronamespace = 'pg_replica'::regnamespace")
                .column(0).stream().filter(name -> ALL.stream().noneMatch(sql -> sql.contains("." + name + "(")))
                .toList();
        if (!forgotten.isEmpty()) throw new HarnessException("the clumsy operator never calls " + forgotten);
    }

    static List<String> all(Node named, String nodeList) {
        return ALL.stream().map(sql -> sql.replace("NODE", named.name()).replace("LIST", nodeList)).toList();
    }

    /** Whether the call says in so many words that commits of the last moments may go. */
    static boolean allowsLoss(String sql) {
        return sql.contains("over(") && sql.contains("allow_loss");
    }

    /** Reports the call with its answer. False if it was refused; one that got no answer may have been carried out. */
    static boolean attempt(Node node, String sql) {
        try {
            var answer = String.valueOf(node.sql("postgres", sql, LIMIT).values());
            tell(node, sql + ": " + answer.substring(0, Math.min(answer.length(), ANSWER_SHOWN)));
            return true;
        } catch (HarnessException refused) {
            var answer = String.valueOf(refused.getCause().getMessage());
            tell(node, sql + ": " + answer.substring(0, Math.min(answer.length(), ANSWER_SHOWN)));
            return !(refused.getCause() instanceof SqlFailure failure) || failure.isFatal();
        }
    }

    static void tell(Node node, String what) {
        System.out.print("\n    " + node + ": " + what.replace('\n', ' ') + " ");
    }
}
