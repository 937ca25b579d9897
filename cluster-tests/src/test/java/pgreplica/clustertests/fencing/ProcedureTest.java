package pgreplica.clustertests.fencing;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Cluster;
import pgreplica.harness.run.Exec;

/** A procedure can end its transaction while the hook for utility statements is still running. */
@Tag("cluster")
class ProcedureTest {
    /** With a bound parameter, the ROLLBACK frees the plan of the CALL. The work after it reuses that memory. */
    @Test
    @Guards(P11)
    void aProcedureThatRollsBackRunsWithBoundParameters() {
        try (var cluster = Cluster.of(1).start()) {
            var primary = cluster.awaitPrimary();
            primary.sql("""
                    create table t (i int primary key, s text);
                    create table errors (at timestamptz default now(), what text);
                    create procedure p(n int) language plpgsql as $$ begin
                        insert into t values (n); rollback;
                        insert into errors (what) values ('refused ' || n); commit;
                    end $$""");
            var target = primary.superuser("postgres");
            var result = Exec.attempt(primary.command("pgbench", "-n", "-M", "extended", "-c", "5", "-t", "8", "-D",
                    "n=1", "-f", "-", "-h", target.host(), "-p", String.valueOf(target.port()), "-U", target.user(),
                    "postgres"), Map.of(), "call p(:n)");

            assertThat(result.ok()).as(result.output()).isTrue();
            assertThat(primary.sql("select count(*) from errors").single()).isEqualTo("40");
        }
    }
}
