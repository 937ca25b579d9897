package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Machine;
import pgreplica.clustertests.support.OnMachines;
import pgreplica.clustertests.support.Readme;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;

/** The installation with found() and join() on real servers, line by line from README and the manual. */
@Tag("cluster")
class InstallTest extends OnMachines {
    /** README's commands, with the default settings, through a failover. Mistakes on the way change nothing. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void inThreeCommands() throws IOException {
        assumeThisIsADebianWithItsServer();
        startMachinesWithSystemd();
        offerPackage();
        var readme = Readme.installation();
        var db1 = machines.getFirst();
        for (var machine : machines) installPackage(machine, readme.install());
        asPostgres(db1, "createdb old && psql -d old -c 'create table old as select generate_series(1, 1000)'");
        mistakesOfWhoeverFounds(db1, readme.found());
        append(db1, "postgresql.conf", List.of("listen_addresses = '127.0.0.1'"));

        var answer = asPostgres(db1, readme.found());
        assertThat(asPostgres(db1, readme.found().replaceAll("-c \"CREATE[^\"]*\"", "")).lines().toList())
                .as("called again").isEqualTo(answer.lines().skip(1).toList());
        assertThat(answer).endsWith(filledIn("as root:\n\n    systemctl restart postgresql@15-main"));
        assertThat(answer).contains("\n    " + readme.join() + "\n");
        var secret = Readme.secretIn(answer);
        var join = Readme.typing(secret, readme.join());
        mistakesOfWhoeverJoins(machines.get(1), join);
        asPostgres(machines.get(1), join.replace("')\"", "', discard => true)\""));
        asPostgres(machines.get(2), join);
        var files = filesOf(machines.get(2));
        asPostgres(machines.get(2), join.replaceAll("-c \"CREATE[^\"]*\"", ""));
        assertThat(filesOf(machines.get(2))).as("after the second call").isEqualTo(files);
        for (var machine : machines.reversed()) asRoot(machine, readme.restart());

        Await.condition("two standbys stream", LIMIT, () -> isWhole(db1), this::logs);
        for (var machine : machines) {
            assertThat(asPostgres(machine,
                    "psql -XAtc \"select setting || ': ' || problem from pg_replica.check() where not ok\"")).isEmpty();
        }
        assertThat(asPostgres(machines.get(1), "psql -XAtc \"select to_regclass('precious')\"")).as("discarded")
                .isEmpty();
        anApplicationConnects();
        theOldPrimaryComesBack(readme.restart(), readme.connect());
        itStartsWithFreshData(readme.restart(), join);
        aServerIsAdded(readme.install(), secret);
    }

    /** The smallest cluster: the server that is left goes on, because the witness votes for it. */
    @Test
    @Guards(P11)
    @Tag("long")
    void twoServersAndAWitness() throws IOException {
        assumeThisIsADebianWithItsServer();
        startMachinesWithSystemd();
        offerPackage();
        var readme = Readme.installation();
        var asWitness = Recipe.blocksIn("install.md", "Two servers and a witness").getFirst().getFirst();
        for (var machine : machines) {
            makeDebiansCertificate(machine);
            installPackage(machine, readme.install());
        }
        var db2 = machines.get(1);
        var db3 = machines.get(2);
        var answer = asPostgres(machines.getFirst(), readme.found());
        var secret = Readme.secretIn(answer);
        asPostgres(db2, Readme.typing(secret, readme.join()));
        asPostgres(db3, "psql -c 'create table precious (i int)'");
        refuses(db3, Readme.typing(secret, asWitness), "a witness accepts no writes: table public.precious");
        asPostgres(db3, "psql -c 'drop table precious' -c 'drop extension if exists pg_replica'");
        assertThat(asPostgres(db3, Readme.typing(secret, asWitness))).contains("db3, votes, and holds no data");
        for (var machine : machines) asRoot(machine, readme.restart());

        awaitTwoAndAWitness();
        for (var machine : machines) {
            assertThat(asPostgres(machine,
                    "psql -XAtc \"select setting || ': ' || problem from pg_replica.check() where not ok\"")).isEmpty();
        }
        machines.getFirst().kill();
        Await.condition("the other one is the primary", LIMIT,
                () -> db2.attempt("postgres", "/", "psql -XAtc 'create table after_it (i int)'").ok(), this::logs);
    }

    /** Commands for the witness do not hit the other cluster of its server. */
    @Test
    @Guards(P11)
    @Tag("long")
    void aWitnessBesideAnotherCluster() throws IOException {
        assumeThisIsADebianWithItsServer();
        startMachinesWithSystemd();
        offerPackage();
        var readme = Readme.installation();
        var beside = Recipe.blocksIn("install.md", "Two servers and a witness").stream().map(List::getFirst).toList();
        assertThat(beside).as("blocks of the section").hasSize(4);
        for (var machine : machines) installPackage(machine, readme.install());
        var db3 = machines.get(2);
        var busySince = "psql -XAtc 'select pg_postmaster_start_time()'";
        var before = asPostgres(db3, busySince) + filesOf(db3);

        var answer = asPostgres(machines.getFirst(), readme.found().replace("db3", "db3:5433"));
        var secret = Readme.secretIn(answer);
        asPostgres(machines.get(1), Readme.typing(secret, readme.join().replace("db3", "db3:5433")));
        asRoot(db3, beside.get(1));
        assertThat(asPostgres(db3, Readme.typing(secret, beside.get(2)))).contains("db3, votes, and holds no data")
                .endsWith(filledIn("systemctl restart postgresql@15-witness"));
        for (var machine : machines.subList(0, 2)) asRoot(machine, readme.restart());
        asRoot(db3, beside.get(3));
        awaitTwoAndAWitness();
        asRoot(db3, "pg_dropcluster --stop 15 witness && rm -rf /var/lib/postgresql/15/witness.pg_replica");
        assertThat(asPostgres(db3, busySince) + filesOf(db3)).isEqualTo(before);
    }

    private void awaitTwoAndAWitness() {
        var members = "psql -XAtc \"select string_agg(node || ' ' || state, ', ' order by node) from "
                + "pg_replica.members()\"";
        Await.condition("all are there", LIMIT,
                () -> machines.get(1).attempt("postgres", "/", members).output().strip()
                        .equals("db1 primary, db2 streaming, db3 witness"),
                this::logs);
    }

    /** Adds a server as operations.md says: nothing is done on the others. */
    private void aServerIsAdded(String install, String secret) throws IOException {
        var section = Recipe.blocksIn("operations.md", "Add and remove nodes").stream().map(List::getFirst).toList();
        var db4 = startMachine(4, Machine::boot);
        installPackage(db4, install);
        assertThat(asPostgres(db4, Readme.typing(secret, section.get(0))))
                .contains("The cluster runs already. Restart this server alone");
        asRoot(db4, section.get(1));
        var members = "psql -XAtc \"select string_agg(node, ' ' order by node) from pg_replica.members()"
                + " where voter and state in ('primary', 'streaming')\"";
        for (var machine : List.of(machines.getFirst(), db4))
            Await.condition("four servers on " + machine.name(), LIMIT,
                    () -> machine.attempt("postgres", "/", members).output().strip().equals("db1 db2 db3 db4"),
                    this::logs);
        asPostgres(machines.getFirst(), section.get(2));
    }

    private void mistakesOfWhoeverFounds(Machine machine, String found) {
        asPostgres(machine, "psql -c 'CREATE EXTENSION pg_replica'");
        var before = filesOf(machine);
        refuses(machine, found.replace("db3", "db9"), "could not look up the host name \"db9\"");
        refuses(machine, found.replace("db1, db2, db3", "db2, db3"),
                "this server is not in the list: its host name is \"db1\"");
        refuses(machine, found.replace("db3", "db2"), "two nodes have the same name");
        refuses(machine, found.replace("db1", "db1:5433"), "listens on port 5433, but its port is 5432");
        refuses(machine, found.replace("db3", "10.1.1.1"), "has no name");
        refuses(machine,
                found.replace("psql", "psql -d old").replace("CREATE EXTENSION", "CREATE EXTENSION IF NOT EXISTS"),
                "must be called in the database \"postgres\"");
        asRoot(machine, "ip route add unreachable " + network.addressOf(3));
        refuses(machine, found, "server \"db3\" cannot be reached at db3, port 5432");
        asRoot(machine, "ip route del unreachable " + network.addressOf(3));
        assertThat(filesOf(machine)).isEqualTo(before);
        assertThat(asPostgres(machine, "psql -XAtc \"select count(*) from pg_roles where rolname = 'replicator'\""))
                .isEqualTo("0");
        // The list as it looks when it is copied out of a table on another system.
        var copied = found.replace("'db1, db2, db3'", "E'\\uFEFFDB1\\r\\nDB2 ;  db3\\r\\n', write => false");
        assertThat(asPostgres(machine, copied)).contains("'db1=db1:5432/7432,db2=db2:5432/7432,db3=db3:5432/7432'");
        assertThat(filesOf(machine)).isEqualTo(before);
    }

    private void mistakesOfWhoeverJoins(Machine machine, String join) {
        asPostgres(machine, "psql -c 'CREATE EXTENSION pg_replica' -c 'create table precious (i int)'");
        var before = filesOf(machine);
        refuses(machine, join, "holds data that would be replaced: table public.precious");
        refuses(machine, join.replaceAll("....\nTYPED", "\nTYPED"), "the secret is not complete");
        refuses(machine, join.replace("PGOPTIONS", "DROPPED"), "needs the secret");
        assertThat(filesOf(machine)).isEqualTo(before);
    }

    private void refuses(Machine machine, String command, String why) {
        assertThat(machine.attempt("postgres", "/", filledIn(command.replace("psql", "psql 2>&1 "))).output())
                .contains("ERROR:").contains(why)
                .contains("HINT:");
    }

    private String filesOf(Machine machine) {
        return asRoot(machine, "find /etc/postgresql /var/lib/postgresql -name '*.conf' -exec md5sum {} + | sort -k 2;"
                + " ls /var/lib/postgresql/15");
    }

    /** README's last steps. The application runs on db3, and its row arrives on the primary. */
    private void anApplicationConnects() throws IOException {
        var readme = Readme.installation();
        var db1 = machines.getFirst();
        assertThat(asPostgres(db1, readme.overview())).containsPattern("db1 +\\| primary +\\| primary")
                .containsPattern("db2 +\\| standby +\\| streaming").containsPattern("db3 +\\| standby +\\| streaming");
        var application = readme.connect();
        assertThat(machines.getLast().attempt("postgres", "/", application + " 2>&1").output())
                .contains("no pg_hba.conf entry");
        asPostgres(db1, readme.application());
        assertThat(awaitOutput(machines.getLast(), application)).endsWith("INSERT 0 1");
        assertThat(asPostgres(db1, "psql -d app -XAtc 'select count(*) from orders'")).isEqualTo("1");
    }

    /** The client finds the new primary, and the server that has crashed comes back as a standby. */
    private void theOldPrimaryComesBack(String restart, String client) {
        var asked = "PGOPTIONS='-c client_min_messages=warning' " + client + " -XqAtc 'show pg_replica.node_name'";
        assertThat(awaitOutput(machines.getLast(), asked)).isEqualTo("db1");
        var db1 = machines.getFirst();
        // systemd would start a killed server again, which might then stay the primary.
        asRoot(db1, "pg_ctlcluster 15 main stop -m immediate");
        assertThat(awaitOutput(machines.getLast(), asked)).matches("db[23]");
        for (var machine : machines.subList(1, 3)) {
            assertThat(awaitOutput(machine, "psql -d old -XAtc 'select count(*) from old'")).isEqualTo("1000");
        }
        asRoot(db1, restart);
        Await.condition("the former primary is a standby", LIMIT, () -> isWhole(machines.getLast()), this::logs);
        assertThat(asPostgres(db1, "psql -XAtc 'select role from pg_replica.status()'")).isEqualTo("standby");
    }

    /**
     * The server starts with fresh data: first with the settings of its old data, then as if its disk was lost, too.
     */
    private void itStartsWithFreshData(String restart, String join) throws IOException {
        var db1 = machines.getFirst();
        asRoot(db1, "pg_ctlcluster 15 main stop");
        asPostgres(db1,
                String.join("\n", Recipe.blocksIn("operations.md", "Reinitialize a node").getFirst()));
        asRoot(db1, restart);
        Await.condition("it is a standby with a copy of the data", LIMIT, () -> isWhole(db1), this::logs);

        asRoot(db1, "pg_dropcluster --stop 15 main && rm -r /var/lib/postgresql/15/* && pg_createcluster 15 main"
                + " && pg_ctlcluster 15 main start");
        asPostgres(db1, join);
        asRoot(db1, restart);
        Await.condition("it is a standby again", LIMIT, () -> isWhole(db1), this::logs);
    }
}
