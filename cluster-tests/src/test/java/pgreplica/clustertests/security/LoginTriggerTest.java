package pgreplica.clustertests.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.harness.Await.LIMIT;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Cluster;
import pgreplica.harness.run.Account;
import pgreplica.harness.wire.Session;

/** Since 17 a database can run a trigger at each login, and the manual's own example writes who it was. */
@Tag("cluster")
@Tag("essential")
class LoginTriggerTest {
    /**
     * A fenced primary is no standby, so the trigger would write. Clients have to get in to learn that they must move
     * on.
     */
    @Test
    @Guards({P2, P11})
    void keepsNobodyOutOfAPrimaryThatIsCutOff() throws Exception {
        var builder = Cluster.of(3).namespaces();
        assumeTrue(builder.majorVersion() >= 17, "login triggers came with 17");
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = builder.start()) {
            var former = cluster.awaitPrimary();
            former.sql("app", """
                    grant pg_monitor to app;
                    create table logins (who text);
                    create function note_login() returns event_trigger language plpgsql security definer as $$
                        begin
                            if not pg_is_in_recovery() then insert into logins values (session_user); end if;
                        end $$;
                    create event trigger note_login on login execute function note_login()""");
            assertThat(former.sql("app", "select count(*) from logins").single()).isEqualTo("1");

            cluster.others(former).forEach(standby -> Checks.awaitReceived(standby, former));
            cluster.isolate(former);
            var next = cluster.awaitPrimaryOtherThan(former);
            assertThat(former.sql("select pg_is_in_recovery()").single()).isEqualTo("f");
            assertThat(former.sql("app", "select count(*) from logins").single()).isEqualTo("1");
            try (var session = Session.open(former.application(), LIMIT)) {
                assertThat(session.query("show transaction_read_only", LIMIT).single()).isEqualTo("on");
            }
            assertThat(next.sql("app", "select count(*) from logins").single()).isEqualTo("2");
        }
    }
}
