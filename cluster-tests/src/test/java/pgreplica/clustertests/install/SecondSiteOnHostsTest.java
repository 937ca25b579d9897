package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;
import java.util.regex.Pattern;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Machine;
import pgreplica.clustertests.support.OnMachines;
import pgreplica.clustertests.support.Readme;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;

/**
 * second-site.md from top to bottom, on six hosts with systemd. The page's a1 to a3 are db1 to db3, and its b1 to b3
 * are db4 to db6. Both sites are in one network here, and a copy through /shared stands in for scp.
 */
@Tag("cluster")
@Tag("long")
@Timeout(1800)
class SecondSiteOnHostsTest extends OnMachines {
    private static final String SECRET = "/var/lib/postgresql/15/main.pg_replica/secret";
    private static final String ORDER = "psql -d app -c 'insert into orders default values'";

    private List<Machine> first;
    private List<Machine> second;

    @Test
    @Guards({P11, P12})
    void fromEmptyHostsToATakeoverAndBack() throws IOException {
        assumeThisIsADebianWithItsServer();
        startMachinesWithSystemd();
        offerPackage();
        for (int number = 4; number <= 6; number++) startMachine(number, Machine::boot);
        first = List.copyOf(machines.subList(0, 3));
        second = List.copyOf(machines.subList(3, 6));
        installTheFirstSite();
        installTheSecondSite();
        startTheStandbyCluster();
        awaitSharedSetting();
        upgrade();

        for (var host : first) asRoot(host, "pg_ctlcluster 15 main stop -m immediate");
        awaitOutput(second.getLast(), command("When the first site is lost", 0));
        asPostgres(primaryOf(second), ORDER);

        for (var host : first) asRoot(host, "pg_ctlcluster 15 main start");
        // The first site has stopped with WAL of its own or without, which the page's two calls stand for.
        var follow = command("When the first site is back", 0);
        awaitOutput(first.getFirst(), follow + " || " + follow.replace("()", "(allow_loss => true)"));
        awaitFollowing(first);
        asPostgres(primaryOf(second), command("Planned switchover between sites", 0));
        asPostgres(first.getFirst(), command("Planned switchover between sites", 1));
        awaitFollowing(second);
        assertThat(asPostgres(primaryOf(first), "psql -d app -XAtc 'select count(*) from orders'")).isEqualTo("2");
        awaitNoProblem();
    }

    private static List<String> block(String heading, int number) throws IOException {
        return Recipe.blocksIn("second-site.md", heading).get(number).stream()
                .map(line -> Pattern.compile("\\b([ab])([123])\\b").matcher(line).replaceAll(
                        name -> "db" + (Integer.parseInt(name.group(2)) + (name.group(1).equals("a") ? 0 : 3))))
                .toList();
    }

    private static String command(String heading, int number) throws IOException {
        return String.join(" && ", block(heading, number));
    }

    /** README's cluster, with a shared setting that needs a restart, as after the production checklist. */
    private void installTheFirstSite() throws IOException {
        var readme = Readme.installation();
        install(first, readme.install());
        found(first, readme.found(), readme.join(), readme.restart());
        asPostgres(first.getFirst(), readme.application());
        asPostgres(first.getLast(), readme.connect());
        asPostgres(first.getFirst(), "psql -c \"CALL pg_replica.set('archive_mode', 'on')\""
                + " -c \"CALL pg_replica.set('archive_command', 'true')\"");
    }

    private void install(List<Machine> site, String install) {
        for (var host : site) {
            makeDebiansCertificate(host);
            installPackage(host, install);
        }
    }

    private void found(List<Machine> site, String found, String join, String restart) {
        var secret = Readme.secretIn(asPostgres(site.getFirst(), found));
        for (var host : site.subList(1, 3)) asPostgres(host, Readme.typing(secret, join));
        for (var host : site.reversed()) asRoot(host, restart);
        Await.condition("two standbys stream", LIMIT, () -> isWhole(site.getFirst()), this::logs);
    }

    private void installTheSecondSite() throws IOException {
        var heading = "Install the second site";
        install(second, command(heading, 0));
        asRoot(first.getFirst(), "install -m 644 " + SECRET + " /shared/secret");
        asPostgres(second.getFirst(),
                command("Prepare the second site", 0).replace("scp db1:" + SECRET, "cp /shared/secret"));
        found(second, command(heading, 1), command(heading, 2), command(heading, 3));
        for (var host : machines) {
            asRoot(host, "sed -i 's|^hostssl replication,postgres replicator .*|"
                    + String.join("\\n", block(heading, 4)) + "|' /etc/postgresql/15/main/pg_hba.conf");
        }
    }

    private void startTheStandbyCluster() throws IOException {
        for (var host : second) asPostgres(host, command("Tell each site about the other", 0));
        for (var host : first) asPostgres(host, command("Tell each site about the other", 1));
        asPostgres(second.getFirst(), command("Start the standby cluster", 0));
        awaitFollowing(second);
        assertThat(asPostgres(primaryOf(first),
                "psql -XAtc 'select count(*) from pg_stat_replication join pg_stat_ssl using (pid) where ssl'"))
                .as("encrypted streams").isEqualTo("5");
    }

    private void awaitSharedSetting() {
        for (var host : second) {
            awaitOutput(host, "psql -XAtc \"select name from pg_settings where name = 'archive_mode'"
                    + " and (pending_restart or setting = 'on')\" | grep .");
        }
    }

    /** The restarts also bring archive_mode into effect. The release stays the same; FormerReleaseTest changes it. */
    private void upgrade() throws IOException {
        var heading = "Upgrade both sites";
        asPostgres(first.getFirst(), command(heading, 0));
        Await.condition("the first site has restarted", LIMIT,
                () -> primaryOf(first) != first.getFirst() && isWhole(first.getFirst()), this::logs);
        var restart = block(heading, 1);
        for (var host : second) {
            asRoot(host, restart.getFirst().replace("pg_ctl", "pg_ctlcluster 15 main"));
            awaitOutput(host, restart.getLast().replace("# until it says:", "| grep -x"));
        }
        asPostgres(primaryOf(first), command(heading, 2));
        awaitFollowing(second);
        awaitNoProblem();
    }

    /** The start of archiving and a takeover each call for a base backup. */
    private void awaitNoProblem() throws IOException {
        asPostgres(primaryOf(first), "psql -c \"SELECT pg_backup_start('new', true), pg_backup_stop(false)\"");
        var check = command("Get ready for a takeover", 0);
        for (var host : machines) {
            Await.condition("check() on " + host.name() + " finds no problem", LIMIT,
                    () -> host.attempt("postgres", "/", check).output().strip().endsWith("(0 rows)"),
                    () -> host.attempt("postgres", "/", check).output());
        }
    }

    private void awaitFollowing(List<Machine> site) throws IOException {
        var members = command("Start the standby cluster", 1);
        Await.condition("all nodes follow the other site", LIMIT.multipliedBy(2),
                () -> site.getFirst().attempt("postgres", "/", members).output().lines()
                        .filter(row -> row.matches(".*\\| following +\\| +0 \\|.*")).count() == 3,
                this::logs);
    }

    private Machine primaryOf(List<Machine> site) {
        return Await.value("a node accepts writes", LIMIT,
                () -> site.stream().filter(host -> host.attempt("postgres", "/",
                        "psql -XAtc 'show transaction_read_only'").output().strip().equals("off")).findFirst(),
                this::logs);
    }
}
