package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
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
import pgreplica.harness.run.Exec;

/**
 * README's installation and then production-checklist.md, as they are printed, on three hosts with systemd. A fourth
 * host has Prometheus, and the load of drill.md as its application. ManualTest counts the commands.
 */
@Tag("cluster")
@Tag("long")
@Timeout(1800)
class ProductionTest extends OnMachines {
    private static final String PAGE = "production-checklist.md";
    private static final String PLANTED = "planted";
    private static final String IN_CLEAR = "sent_in_clear";
    private static final String BACKUP_MARK = "/var/lib/prometheus/node-exporter/pgbackrest.prom";
    private static final String FIREWALL = "pg_replica-firewall";
    /** An address for the fourth host that is not in the nodes' network. */
    private static final String OUTSIDE = "192.0.2.4";

    private Machine client;
    private int blocksFollowed;

    @Test
    @Guards({P3, P11, P12})
    void threeEmptyHostsGoToProduction() throws IOException {
        prepareHosts();
        install();
        restrictAccessAndNameZones();
        takeBackups();
        testARestore();
        setUpAlerts();
        var check = commands("8. Ask each node for problems", 0).getFirst();
        awaitNoProblem(check);
        drill();
        awaitNoProblem(check);

        nothingPlantedWasSeen();
        awaitAlert("PgReplicaFailedOver");
        awaitAlert("PgReplicaNoBackup");
        loseAllHosts();
        awaitNoProblem(check);
        int printed = Recipe.page(PAGE).split("\n\n    ").length - 1;
        assertThat(blocksFollowed).as("the blocks that this test has followed").isEqualTo(printed);
    }

    private List<String> commands(String heading, int block) throws IOException {
        blocksFollowed++;
        return Recipe.blocksIn(PAGE, heading).get(block);
    }

    /** A block that is the text of a file, with its indentation. */
    private String text(String heading, int block) throws IOException {
        blocksFollowed++;
        return Pattern.compile("(?m)(^    .*\n)+").matcher(Recipe.section(PAGE, heading)).results().toList().get(block)
                .group().replaceAll("(?m)^    ", "");
    }

    private void write(Machine host, String redirection, String text) {
        asRoot(host, "cat " + redirection + " <<'END'\n" + text + "END");
    }

    private List<Machine> nodes() {
        return machines.subList(0, 3);
    }

    private String sql(Machine host, String query) {
        return asPostgres(host, "psql -XAtc \"" + query + "\"");
    }

    private void awaitWhole() {
        Await.condition("two standbys stream", LIMIT.multipliedBy(2),
                () -> nodes().stream().allMatch(OnMachines::isWhole), this::logs);
    }

    /** The hosts reach no repository, so they get the packages beforehand. /backup is one directory for all. */
    private void prepareHosts() throws IOException {
        assumeThisIsADebianWithItsServer();
        var packages = root.resolve("build/production-hosts");
        assumeTrue(Files.isDirectory(packages), "./dev cluster-tests has not fetched Prometheus and the other tools");
        startMachinesWithSystemd();
        offerPackage();
        Exec.run(List.of("cp", "-r", packages.toString(), home.resolve("shared").toString()));
        client = startMachine(4, Machine::boot);
        // The unit's own sandbox cannot be made inside of these machines.
        asRoot(client, """
                set -e
                ls /shared/production-hosts/*.deb | grep -v /cron | xargs dpkg --install --force-confnew
                sed -i '/hardening/,/^$/d' /lib/systemd/system/prometheus.service
                systemctl daemon-reload && systemctl restart prometheus
                """);
        awaitOutput(client, "curl -fsS http://localhost:9090/-/ready");
        for (var node : nodes()) {
            equip(node);
            asRoot(node, "install -d -o postgres -g postgres /shared/" + node.name() + ".volume");
            mountVolume(node);
            // The HTTP port is not encrypted, and shows the zones.
            asRoot(node, "systemd-run -p DefaultDependencies=no tcpdump -Z root -U -i eth0 -w /shared/" + node.name()
                    + ".pcap not port 8008");
            awaitOutput(node, "test -e /shared/" + node.name() + ".pcap");
        }
    }

    private void equip(Machine node) {
        asRoot(node, "find /shared/production-hosts -name 'cron-daemon-common_*' | xargs -r dpkg --install");
        asRoot(node, "ls /shared/production-hosts/*.deb | grep -v /prometheus_ | xargs dpkg --install");
        asRoot(node, "systemctl start prometheus-node-exporter");
        asRoot(node, "install -d -o postgres /shared/backup && ln -s /shared/backup /backup");
    }

    /** A reboot copies the machine's other files, and pg_replica would not trust a copy of its data. */
    private void mountVolume(Machine node) {
        asRoot(node, "mount --bind /shared/" + node.name() + ".volume /var/lib/postgresql");
    }

    private void install() throws IOException {
        var readme = Readme.installation();
        var db1 = machines.getFirst();
        for (var node : nodes()) {
            makeDebiansCertificate(node);
            installPackage(node, readme.install());
        }
        sql(db1, "create table cloned as select '" + PLANTED + " row'");
        var answer = asPostgres(db1, readme.found());
        assertThat(answer).doesNotContain("not be encrypted", "is asynchronous");
        var secret = Readme.secretIn(answer);
        for (var node : nodes().subList(1, 3)) asPostgres(node, Readme.typing(secret, readme.join()));
        for (var node : nodes().reversed()) asRoot(node, readme.restart());
        awaitWhole();
        assertThat(asPostgres(db1, readme.overview())).containsPattern("db1 +\\| primary +\\| primary");
        asPostgres(db1, readme.application());
        for (var node : nodes()) assertThat(awaitOutput(client, statusPage(node))).contains("<html");
        assertThat(asPostgres(client, readme.connect())).endsWith("INSERT 0 1");
        asPostgres(client, readme.connect() + " -c \"create table streamed as select '" + PLANTED + " row'\"");
    }

    private static String statusPage(Machine node) {
        return "curl -fsS -m 5 http://" + node.name() + ":8008/ui";
    }

    private void restrictAccessAndNameZones() throws IOException {
        var heading = "2. Restrict access";
        assertThat(fromOutside()).as("before").contains("7432 is open", "8008 is open", "no password supplied");
        var narrow = commands(heading, 0).getFirst();
        var install = commands(heading, 1).getFirst();
        var rules = text(heading, 2);
        var load = commands(heading, 3).getFirst();
        for (var node : nodes()) {
            assertThat(asRoot(node, narrow)).contains("replicator " + network.range());
            asRoot(node, install);
            asRoot(node, "nft add table ip of_docker");
            write(node, ">/etc/systemd/system/" + FIREWALL + ".service", rules);
            asRoot(node, load);
            assertThat(asRoot(node, "nft list tables")).contains("of_docker");
        }
        asPostgres(machines.getFirst(), commands("3. Name the zones", 0).getFirst()
                .replaceAll("'\\w+'(, node => '(db\\d)')", "'" + PLANTED + "_$2'$1"));
        awaitOwnZones();
        assertThat(fromOutside()).doesNotContain("is open").contains("no pg_hba.conf entry");
        for (var node : nodes()) awaitOutput(client, statusPage(node));
    }

    private void awaitOwnZones() {
        for (var node : nodes()) {
            awaitOutput(node, "psql -XAtc 'show pg_replica.zone' | grep -x " + PLANTED + "_" + node.name());
        }
    }

    /** What db1 answers to the fourth host, while that has an address in another network. */
    private String fromOutside() {
        asRoot(machines.getFirst(), "ip route replace " + OUTSIDE + " dev eth0");
        return asRoot(client, """
                ip address add %1$s dev eth0 && ip route add %2$s dev eth0 src %1$s || exit
                for port in 7432 8008; do timeout 3 bash -c ": </dev/tcp/db1/$port" && echo "$port is open"; done
                psql -w 'host=db1 user=replicator dbname=postgres' 2>&1
                ip route del %2$s && ip address del %1$s/32 dev eth0
                """.formatted(OUTSIDE, network.addressOf(1)));
    }

    private void takeBackups() throws IOException {
        var heading = "5. Take backups";
        var configuration = text(heading, 0);
        for (var node : nodes()) write(node, ">/etc/pgbackrest.conf", configuration);
        assertThat(asPostgres(machines.getFirst(), commands(heading, 1).getFirst())).doesNotContain("WARNING");
        var name = awaitOutput(machines.get(1),
                "psql -XAtc \"select node from pg_replica.members() where state = 'primary'\" | grep -x 'db[23]'");
        var primary = nodes().stream().filter(node -> node.name().equals(name)).findFirst().orElseThrow();
        awaitWhole();
        for (var command : commands(heading, 2)) asPostgres(primary, command);
        var crontab = text(heading, 3);
        var keep = commands(heading, 4);
        for (var node : nodes()) {
            asPostgres(node, "crontab - <<'END'\n" + crontab + "END");
            for (var command : keep) asRoot(node, command);
            asRoot(node, "cp /root/" + node.name() + ".tar /shared && touch -d @0 " + BACKUP_MARK);
        }
        var nights = crontab.lines().map(line -> line.split(" ", 6)[5]).toList();
        asRoot(primary, "mv /etc/pgbackrest.conf /etc/aside");
        for (var night : nights) assertThat(primary.attempt("postgres", "/", night).ok()).isFalse();
        asRoot(primary, "mv /etc/aside /etc/pgbackrest.conf");
        assertThat(asRoot(primary, "stat -c %Y " + BACKUP_MARK)).as("after backups that fail").isEqualTo("0");
        for (var night : List.of(nights.getFirst(), nights.getFirst(), nights.getLast())) {
            for (var node : nodes()) asPostgres(node, night);
        }
        assertThat(asPostgres(primary, "pgbackrest info | grep -o '[a-z]* backup: '").lines().map(String::strip))
                .as("the first backup has expired").containsExactly("full backup:", "full backup:", "diff backup:");
        assertThat(nodes()).filteredOn(node -> !asRoot(node, "stat -c %Y " + BACKUP_MARK).equals("0"))
                .containsExactly(primary);
        asPostgres(primary, "psql -d app -c 'insert into orders default values'");
    }

    private void testARestore() throws IOException {
        var heading = "6. Test a restore";
        var db1 = machines.getFirst();
        for (var command : commands(heading, 0)) asRoot(db1, command);
        var look = commands(heading, 1).getFirst();
        assertThat(awaitOutput(db1, look)).endsWith("(2 rows)");
        asPostgres(db1, commands(heading, 2).getFirst());
        awaitWhole();
        assertThat(asPostgres(db1, look)).endsWith("(3 rows)");
        awaitOwnZones();
    }

    private void setUpAlerts() throws IOException {
        var heading = "7. Set up alerts";
        asRoot(client, commands(heading, 0).getFirst());
        asRoot(machines.getFirst(),
                "cmp packaging/prometheus/alerts.yml /usr/share/doc/postgresql-15-pg-replica/alerts.yml");
        // The first line is from Debian's own file.
        write(client, ">/etc/prometheus/prometheus.yml",
                "global: {scrape_interval: 15s, evaluation_interval: 15s}\n" + text(heading, 1));
        asRoot(client, commands(heading, 2).getFirst());
        Await.condition("Prometheus sees one primary among three nodes", LIMIT.multipliedBy(3),
                () -> prometheus("query?query=count(pg_replica_primary)*10%2Bsum(pg_replica_primary)")
                        .contains("\"31\""),
                () -> prometheus("targets"));
        assertThat(prometheus("rules")).contains("PgReplicaNoPrimary").doesNotContain("\"firing\"");
        Await.condition("Prometheus sees the last backup", LIMIT.multipliedBy(3),
                () -> prometheus("query?query=count(node_textfile_mtime_seconds%3E0)").contains("\"1\"]")
                        && !prometheus("alerts").contains("PgReplicaNoBackup"),
                () -> prometheus("targets"));
        for (var node : nodes()) asRoot(node, "touch -d '31 hours ago' " + BACKUP_MARK);
    }

    private void awaitAlert(String name) {
        Await.condition("Prometheus has the alert " + name, LIMIT.multipliedBy(3),
                () -> prometheus("alerts").contains(name), () -> prometheus("alerts"));
    }

    /** Only the repository and the three archives are left. The last backup was not taken on the host that gets it. */
    private void loseAllHosts() throws IOException {
        asPostgres(client, Readme.installation().connect() + " -c 'create table quiet as select 7'");
        var primary = nodes().stream().filter(node -> sql(node, "show transaction_read_only").equals("off")).findAny()
                .orElseThrow();
        var archived = "select last_archived_wal >= '" + sql(primary, "select pg_walfile_name(pg_current_wal_lsn())")
                + "' from pg_stat_archiver";
        Await.condition("archive_timeout sends the last commit", Await.scaled(Duration.ofMinutes(2)),
                () -> sql(primary, archived).equals("t"), this::logs);
        nodes().forEach(Machine::kill);
        nodes().clear();
        for (int number = 1; number <= 3; number++) {
            Exec.run(List.of("rm", "-rf", home.resolve("db" + number).toString(),
                    home.resolve("shared/db" + number + ".volume").toString()));
            startMachine(number, Machine::boot);
        }
        machines.add(machines.removeFirst());

        var heading = "Restore a cluster that is lost";
        var steps = Recipe.blocksIn("backup.md", heading).stream().map(lines -> String.join(" && ", lines)).toList();
        assertThat(steps).hasSize(5);
        for (var node : nodes()) {
            equip(node);
            makeDebiansCertificate(node);
            installPackage(node, Readme.installation().install());
            asRoot(node, "cp /shared/" + node.name() + ".tar /root");
            asRoot(node, steps.get(0));
        }
        var db1 = machines.getFirst();
        asRoot(db1, steps.get(1));
        for (var node : nodes().subList(1, 3)) asPostgres(node, steps.get(2));
        for (var node : nodes().subList(1, 3)) asRoot(node, steps.get(3));
        awaitOutput(db1, "psql -d app -c 'table quiet'");
        assertThat(asPostgres(db1, steps.get(4))).isNotEmpty();
        awaitOutput(db1, "psql -XAtc 'select count(version) from pg_replica.members()' | grep -x 3");
        var call = awaitOutput(db1, "psql -XAtc 'select pg_replica.adopt()' | grep -o \"adopt('[^']*')\"");
        sql(db1, "select pg_replica." + call);
        awaitWhole();
        for (var node : nodes()) {
            awaitOutput(node, "psql -XAtc \"select setting = 'on' or pending_restart from pg_settings"
                    + " where name = 'archive_mode'\" | grep -x t");
        }
        Await.condition("restart() has turned archive_mode on", LIMIT, () -> {
            db1.attempt("postgres", "/", "psql -c 'SELECT pg_replica.restart()'");
            return nodes().stream().allMatch(node -> awaitOutput(node, "psql -XAtc 'show archive_mode'").equals("on"));
        }, this::logs);
        awaitWhole();
        for (var node : nodes()) {
            assertThat(awaitOutput(node, "psql -XAt -d app -c 'table quiet'")).isEqualTo("7");
        }
        awaitOwnZones();
        var load = Recipe.blocksIn(PAGE, "2. Restrict access").get(3).getFirst();
        for (var node : nodes()) asRoot(node, load);
        assertThat(fromOutside()).as("restored").doesNotContain("is open").contains("no pg_hba.conf entry");
        assertThat(asPostgres(client, Readme.installation().connect())).endsWith("INSERT 0 1");
        awaitOutput(db1, "crontab -l | tail -n 1 | cut -d' ' -f6- | sh");
        assertThat(asPostgres(db1, "find " + BACKUP_MARK + " -mmin -1")).isNotEmpty();
    }

    private String prometheus(String request) {
        return asRoot(client, "curl -sS 'http://localhost:9090/api/v1/" + request + "'");
    }

    private void awaitNoProblem(String check) {
        for (var node : nodes()) {
            Await.condition("check() on " + node.name() + " finds no problem", LIMIT,
                    () -> asPostgres(node, check).endsWith("(0 rows)"), () -> asPostgres(node, check));
        }
    }

    private void drill() throws IOException {
        var steps = Recipe.blocksOn("drill.md").stream().map(lines -> String.join("\n", lines)).toList();
        assertThat(steps).hasSize(5);
        var shell = "mkdir -p /tmp/drill && cd /tmp/drill && " + steps.get(0) + "\n";
        var load = shell + steps.get(1);
        var running = CompletableFuture.supplyAsync(() -> asPostgres(client, load),
                task -> Thread.ofVirtual().start(task));
        try {
            awaitCommits(shell);
            asPostgres(machines.get(1), steps.get(2));
            awaitWhole();
            awaitCommits(shell);
            assertThat(sql(machines.getFirst(), "show transaction_read_only")).isEqualTo("off");
            // The host's kernel must not close its connections.
            for (int other = 2; other <= 4; other++) network.cut(1, other);
            reboot(machines.getFirst());
            awaitCommits(shell);
        } finally {
            asPostgres(client, shell + steps.get(3));
        }
        running.join();
        var output = asPostgres(client, shell + steps.get(4));
        var result = Pattern.compile("(\\d+) commits, longest pause [\\d.]+ s\n(\\d+) rows").matcher(output);
        assertThat(result.find()).as(output).isTrue();
        int commits = Integer.parseInt(result.group(1));
        assertThat(Integer.parseInt(result.group(2))).as(output).isBetween(commits, commits + 2);
        assertThat(asRoot(client, "curl -fsS http://db2:8008/history").split("}"))
                .anyMatch(promotion -> promotion.contains("silent host") && promotion.contains("no data loss"));

        network.heal(4);
        // These machines mount nothing and start no service at boot.
        mountVolume(machines.getFirst());
        asRoot(machines.getFirst(),
                "systemctl is-enabled %1$s postgresql && systemctl start %1$s postgresql".formatted(FIREWALL));
        asRoot(machines.getFirst(), "systemctl start prometheus-node-exporter");
        awaitWhole();
        assertThat(asRoot(machines.getFirst(), "cat /var/log/postgresql/*.log")).contains("was interrupted")
                .doesNotContain("found a copy");
    }

    private void awaitCommits(String shell) {
        var count = shell + "psql \"$URL\" -XAtc 'select count(*) from pgbench_history'";
        var enough = awaitOutput(client, count) + " + 20";
        awaitOutput(client, count.replace("count(*)", "count(*) > " + enough) + " | grep -x t");
    }

    /** The captures have the first clones, streaming, Raft, the application, and the clone after the restore. */
    private void nothingPlantedWasSeen() {
        client.attempt("root", "/", "psql -w 'host=db2 sslmode=disable user=" + IN_CLEAR + "'");
        awaitOutput(client, "grep -q " + IN_CLEAR + " /shared/db2.pcap");
        for (var node : nodes()) {
            var capture = "/shared/" + node.name() + ".pcap";
            assertThat(Long.parseLong(asRoot(client, "stat -c %s " + capture))).isGreaterThan(10_000_000);
            assertThat(asRoot(client, "grep -c " + PLANTED + " " + capture + "; true")).as(capture).isEqualTo("0");
        }
    }
}
