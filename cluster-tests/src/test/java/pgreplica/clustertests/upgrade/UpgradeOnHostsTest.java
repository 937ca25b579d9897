package pgreplica.clustertests.upgrade;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Machine;
import pgreplica.clustertests.support.OnMachines;
import pgreplica.clustertests.support.Readme;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;

/** The steps of the release notes and of upgrades.md, on Debian hosts that run release 1.8.0, while a client writes. */
@Tag("cluster")
@Tag("long")
@Tag("speed")
@Timeout(900)
class UpgradeOnHostsTest extends OnMachines {
    private static final List<String> FORMER_README = List.of("pg_replica.sync_mode = quorum",
            "pg_replica.conninfo_options = 'sslmode=require channel_binding=require'", "pg_replica.raft_tls = on",
            "pg_replica.http_listen = '*:8008'");

    private TimedWrites writes;

    @Test
    @Guards({P3, P11, P12})
    void fromAClusterThatSetNothing() throws IOException {
        installFormerRelease(List.of(), "off");
        writes.pauseNoLongerThanInARestart(() -> {
            encryptFirst();
            upgrade();
        });
        isEncryptedAndLosesNoCommit();
    }

    @Test
    @Guards({P3, P11, P12})
    void fromAClusterThatFollowedItsReadme() throws IOException {
        installFormerRelease(FORMER_README, "quorum");
        writes.pauseNoLongerThanInARestart(this::upgrade);
        isEncryptedAndLosesNoCommit();
    }

    private void installFormerRelease(List<String> settings, String mode) throws IOException {
        assumeThisIsADebianWithItsServer();
        var former = FormerReleaseTest.buildNamedBy("PGREPLICA_FORMER");
        startMachinesWithSystemd();
        var built = offerPackage();
        Packages.repack(built, 1, former.toString(), built.resolveSibling("former.deb"));
        Packages.repack(built, 2, "", built.resolveSibling("present.deb"));
        for (var host : machines) {
            makeDebiansCertificate(host);
            installPackage(host, "apt install /shared/former.deb");
            append(host, "postgresql.conf", settings);
        }
        var readme = Readme.installation();
        var db1 = machines.getFirst();
        var join = asPostgres(db1, readme.found()).lines().filter(line -> line.contains("pg_replica.join("))
                .findFirst().orElseThrow();
        for (var host : machines.subList(1, 3)) asPostgres(host, join);
        for (var host : machines.reversed()) asRoot(host, "systemctl restart postgresql@15-main");
        Await.condition("two standbys stream", LIMIT, () -> isWhole(db1), this::logs);
        asPostgres(db1, readme.application());
        awaitAnswer(db1, "select version, sync_mode from pg_replica.status()", "1.8.0|" + mode);
        writes = new TimedWrites(this, machines.getLast()).start();
        writes.ask("create unlogged table cache as select 1");
    }

    /** Debian has set ssl = on, so only the second step is due. */
    private void encryptFirst() throws IOException {
        for (var host : machines) {
            awaitAnswer(host, "show ssl", "on");
            append(host, "postgresql.conf", Recipe.blocksIn("upgrades.md", "Encrypt first").getLast());
            asRoot(host, "systemctl reload postgresql@15-main");
        }
    }

    private void upgrade() throws IOException {
        var first = writes.primary();
        asPostgres(first, Recipe.blocksIn("differences.md", "Unlogged tables").getFirst().getFirst());
        for (var host : machines) asRoot(host, "apt install /shared/present.deb");
        // The nodes take some seconds to notice that the others encrypt.
        awaitOutput(first, "psql -c 'SELECT pg_replica.restart(all_servers => true, dry_run => true)'");
        writes.restartAll();
        var primary = writes.primary();
        for (var step : Recipe.in("upgrades.md", "Upgrades of pg_replica").getFirst().steps()) {
            step.until().ifPresentOrElse(wanted -> awaitOutput(primary, step.command() + " | grep -x " + wanted),
                    () -> asPostgres(primary, step.command()));
        }
        for (var host : machines) {
            asPostgres(host, "sed -i /raft_tls/d /etc/postgresql/15/main/postgresql.conf");
            asRoot(host, "systemctl reload postgresql@15-main");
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
        assertThat(writes.ask("table cache")).isEqualTo("1");
        asRoot(primary, "systemctl kill --signal=KILL postgresql@15-main");
        writes.noneIsLost();
    }

    private void awaitAnswer(Machine host, String query, String answer) {
        var command = "psql -XAtc \"" + query + "\"";
        Await.condition(query + " says " + answer, LIMIT, () -> awaitOutput(host, command).equals(answer),
                () -> awaitOutput(host, command) + "\n" + logs());
    }
}
