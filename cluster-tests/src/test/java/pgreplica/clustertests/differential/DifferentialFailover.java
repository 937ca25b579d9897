package pgreplica.clustertests.differential;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.time.Duration;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.IncompleteRecord;
import pgreplica.harness.Await;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** The part "failover" of ./dev differential: the primary crashes at the end of a segment, within a record. */
@Tag("cluster")
class DifferentialFailover {
    @Test
    void standbysFollowAsThePageSays() throws Exception {
        Comparison.of("failover", builder -> builder.defaultSegments().set("autovacuum", "off"), side -> {
            var former = side.primary();
            var standbys = side.cluster().others(former);
            IncompleteRecord.killWithin(former, standbys);
            side.replace(former).sql("create table later ()");
            boolean follows = Await.comesTrue(Duration.ofSeconds(15), () -> standbys.stream()
                    .allMatch(node -> node.sql("select to_regclass('later') is not null").single().equals("t")));
            side.note("a standby with an incomplete record at the end of a segment", follows ? "follows" : "waits");

            var primary = side.primary();
            try (var session = Side.session(primary)) {
                standbys.stream().filter(node -> node != primary).forEach(Node::kill);
                side.awaitOfNodes("the primary is fenced", () -> !primary.isWritable());
                side.note("a read on a primary that has lost all standbys", Side.outcome(session, "table later"));
            }
            try (var session = Side.session(primary)) {
                side.note("an advisory lock there, in a new session",
                        Side.outcome(session, "select pg_try_advisory_lock(1)"));
            }
            side.awaitOfNodes("logins are refused", () -> !login(primary).equals("ok"));
            side.note("a login there over TCP", login(primary));
        }).isAsThePageSays();
    }

    private static String login(Node node) {
        try (var _ = Session.open(node.application(), LIMIT)) {
            return "ok";
        } catch (SqlFailure refused) {
            return refused.sqlState();
        } catch (IOException failure) {
            return failure.toString();
        }
    }
}
