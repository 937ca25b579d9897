package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.OnMachines;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;

/** "Install by hand" of docs/install.md on real servers, line by line. It compiles the released source. */
@Tag("cluster")
class InstallByHandTest extends OnMachines {
    @Test
    @Guards(P11)
    @Tag("long")
    void asTheManualSays() throws IOException {
        assumeThisIsADebianWithItsServer();
        startMachines();
        var section = Recipe.blocksIn("install.md", "Install by hand");
        assertThat(section).as("blocks of the section").hasSize(9);
        var db1 = machines.getFirst();
        for (var machine : machines) asDistributionsLeaveIt(machine);
        asPostgres(db1, "createdb app && psql -d app -c 'create table old as select i from generate_series(1, 1000) i' "
                + "-c \"create role client login password 'c'\" -c 'grant select on old to client'");

        for (var machine : machines) section.get(0).forEach(line -> asRoot(machine, line));
        for (var line : section.get(1)) onOneAndCopied(line);
        asPostgres(db1, "psql -v ON_ERROR_STOP=1 <<'SQL'\n" + filledIn(String.join("\n", section.get(2))) + "\nSQL");
        for (var machine : machines.subList(1, 3)) section.get(3).forEach(line -> asRoot(machine, line));
        for (var machine : machines) {
            append(machine, "postgresql.conf", section.get(4).stream()
                    .map(line -> line.replace("node_name = 'db1'", "node_name = '" + machine.name() + "'")).toList());
            append(machine, "pg_hba.conf", section.get(5));
        }
        for (var machine : machines) section.get(6).forEach(line -> asRoot(machine, line));
        for (var line : section.get(7)) awaitOutput(db1, line);
        Await.condition("two standbys stream", LIMIT, () -> isWhole(db1), this::logs);
        assertThat(asPostgres(db1, "psql -XAtc 'select count(*) from pg_replica.check() where not ok'")).isEqualTo("0");

        aClientGoesOn(section.get(8).getFirst());
    }

    /** A client on db3 reaches the current primary, which has the old data. */
    private void aClientGoesOn(String command) {
        for (var machine : machines)
            append(machine, "pg_hba.conf", List.of("host app client 10.0.0.0/24 scram-sha-256"));
        for (var machine : machines) asPostgres(machine, "psql -c 'select pg_reload_conf()'");
        var db3 = machines.getLast();
        var asked = "PGUSER=client PGPASSWORD=c PGCONNECT_TIMEOUT=2 " + command
                + " -XAtc \"select count(*), current_setting('pg_replica.node_name') from old\"";
        assertThat(awaitOutput(db3, asked)).isEqualTo("1000|db1");
        machines.getFirst().kill();
        assertThat(awaitOutput(db3, asked)).matches("1000\\|db[23]");
    }

    private void onOneAndCopied(String line) {
        if (!line.contains("# on one")) {
            machines.forEach(machine -> asRoot(machine, line));
            return;
        }
        asRoot(machines.getFirst(), line);
        var file = line.replaceAll(".*> *([^ ]+).*", "$1");
        asRoot(machines.getFirst(), "cp -p " + file + " /shared/copied");
        for (var other : machines.subList(1, machines.size())) asRoot(other, "cp -p /shared/copied " + file);
    }
}
