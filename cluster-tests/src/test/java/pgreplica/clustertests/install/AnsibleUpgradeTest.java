package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.clustertests.support.Guarantee.P3;

import java.io.IOException;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.upgrade.FormerReleaseTest;
import pgreplica.clustertests.upgrade.Packages;
import pgreplica.clustertests.upgrade.TimedWrites;
import pgreplica.harness.run.Exec;

/** The role upgrades a cluster that the role of the last release has created, while a client writes. */
@Tag("cluster")
@Tag("long")
@Tag("speed")
@Timeout(1800)
class AnsibleUpgradeTest extends OnAnsibleHosts {
    @Test
    @Guards({P3, P11, P12})
    void fromTheInventoryOfTheManual() throws IOException {
        inventory = printedInventory();
        upgradeUnder(createWithFormerRole());
    }

    private TimedWrites createWithFormerRole() throws IOException {
        var former = FormerReleaseTest.buildNamedBy("PGREPLICA_FORMER");
        Exec.run(List.of("cp", "-r", former.resolveSibling("packaging/ansible").toString(),
                shared.resolve("former-role").toString()));
        Packages.repack(built, 1, former.toString(), shared.resolve(release).resolve("pg-replica.deb"));
        for (var host : machines) {
            makeDebiansCertificate(host);
            asRoot(host, "pg_dropcluster --stop 15 main");
            asDistributionsLeaveIt(host);
        }
        succeeds(playbook.replace("packaging/ansible", "/shared/former-role"));
        assertThat(sql(primary(), "select 'pg_replica-' || version from pg_replica.status()")).isNotEqualTo(release);
        sql(primary(), "create role app login password 'app-password'");
        asPostgres(primary(), "createdb -O app app");
        return new TimedWrites(this, control).start();
    }

    private void upgradeUnder(TimedWrites writes) throws IOException {
        Packages.repack(built, 2, "", shared.resolve(release).resolve("pg-replica.deb"));
        int before = promotions();

        writes.pauseNoLongerThanInARestart(() -> succeeds(playbook));

        var primary = writes.primary();
        assertThat(promotions()).as("one switchover in the upgrade, and one in the restart").isEqualTo(before + 2);
        assertThat(sql(primary, "select 'pg_replica-' || version from pg_replica.members() union"
                + " select 'pg_replica-' || extversion from pg_extension where extname = 'pg_replica'"))
                .isEqualTo(release);
        assertThat(sql(primary, "select sync_mode, left(sync_state, 5) from pg_replica.status()"))
                .isEqualTo("quorum|ANY 1");
        assertThat(sql(primary, "select count(*) from pg_stat_replication join pg_stat_ssl using (pid) where ssl"))
                .isEqualTo("2");
        asRoot(primary, "systemctl kill --signal=KILL postgresql@15-main");
        writes.noneIsLost();
    }
}
