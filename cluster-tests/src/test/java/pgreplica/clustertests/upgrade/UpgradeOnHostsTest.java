package pgreplica.clustertests.upgrade;

import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Machine;
import pgreplica.clustertests.support.OnMachines;
import pgreplica.clustertests.support.Readme;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;

/** The steps of upgrades.md, on Debian hosts that run the last release, while a client writes. */
@Tag("cluster")
@Tag("long")
@Tag("speed")
@Timeout(900)
class UpgradeOnHostsTest extends OnMachines {
    private TimedWrites writes;

    @Test
    @Guards({P3, P11, P12})
    void fromAClusterThatFollowedTheReadme() throws IOException {
        installFormerRelease();
        writes.pauseNoLongerThanInARestart(this::upgrade);
        isEncryptedAndLosesNoCommit();
    }

    private void installFormerRelease() throws IOException {
        assumeThisIsADebianWithItsServer();
        var former = FormerReleaseTest.buildNamedBy("PGREPLICA_FORMER");
        startMachinesWithSystemd();
        var built = offerPackage();
        Packages.repack(built, 1, former.toString(), built.resolveSibling("former.deb"));
        Packages.repack(built, 2, "", built.resolveSibling("present.deb"));
        for (var host : machines) {
            makeDebiansCertificate(host);
            installPackage(host, "apt install /shared/former.deb");
        }
        var readme = Readme.installation();
        var db1 = machines.getFirst();
        var join = Readme.typing(Readme.secretIn(asPostgres(db1, readme.found())), readme.join());
        for (var host : machines.subList(1, 3)) asPostgres(host, join);
        for (var host : machines.reversed()) asRoot(host, "systemctl restart postgresql@15-main");
        Await.condition("two standbys stream", LIMIT, () -> isWhole(db1), this::logs);
        asPostgres(db1, readme.application());
        awaitAnswer(db1, "select 'pg_replica-' || version <> '" + release + "' from pg_replica.status()", "t");
        writes = new TimedWrites(this, machines.getLast()).start();
    }

    private void upgrade() throws IOException {
        for (var host : machines) asRoot(host, "apt install /shared/present.deb");
        writes.restartAll();
        var primary = writes.primary();
        for (var step : Recipe.in("upgrades.md", "Upgrades of pg_replica").getFirst().steps()) {
            step.until().ifPresentOrElse(wanted -> awaitOutput(primary, step.command() + " | grep -x " + wanted),
                    () -> asPostgres(primary, step.command()));
        }
    }

    private void isEncryptedAndLosesNoCommit() {
        var primary = writes.primary();
        awaitAnswer(primary, "select 'pg_replica-' || version from pg_replica.members() union"
                + " select 'pg_replica-' || extversion from pg_extension where extname = 'pg_replica'", release);
        awaitAnswer(primary, "select sync_mode, left(sync_state, 5) from pg_replica.status()", "quorum|ANY 1");
        awaitAnswer(primary, "select count(*) from pg_stat_replication join pg_stat_ssl using (pid) where ssl", "2");
        for (var host : machines) {
            awaitAnswer(host, "select current_setting('ssl_cert_file') ~ 'tls.pem'", "t");
            awaitAnswer(host, "select string_agg(problem, '; ') from pg_replica.check() where not ok", "");
        }
        asRoot(primary, "systemctl kill --signal=KILL postgresql@15-main");
        writes.noneIsLost();
    }

    private void awaitAnswer(Machine host, String query, String answer) {
        var command = "psql -XAtc \"" + query + "\"";
        Await.condition(query + " says " + answer, LIMIT, () -> awaitOutput(host, command).equals(answer),
                () -> awaitOutput(host, command) + "\n" + logs());
    }
}
