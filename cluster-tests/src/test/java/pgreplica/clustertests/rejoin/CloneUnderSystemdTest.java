package pgreplica.clustertests.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Machine;
import pgreplica.clustertests.support.OnMachines;
import pgreplica.clustertests.support.Readme;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;

/**
 * A new node closes its socket for the clone a moment after its start. pg_ctlcluster takes that for a failed start, and
 * systemd must not end the server for it.
 */
@Tag("cluster")
@Tag("long")
class CloneUnderSystemdTest extends OnMachines {
    /** An empty server's 22 MB then take longer than the 30 s for which pg_ctlcluster waits. */
    private static final String SLOW_CLONE = "pg_replica.clone_max_rate = '512kB'";

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Guards(P11)
    void aLongCloneOfAnAddedServerGoesOn(boolean withOurDropIn) throws IOException {
        assumeThisIsADebianWithItsServer();
        var readme = Readme.installation();
        var add = Recipe.blocksIn("operations.md", "Add and remove nodes").stream().map(List::getFirst).toList();
        var secret = startCluster(readme);
        var db4 = startMachine(4, Machine::boot);
        asDistributionsLeaveIt(db4);
        db4.run("root", "/shared", filledIn(readme.install()));
        if (!withOurDropIn) removeDropIn(db4);
        asPostgres(db4, Readme.typing(secret, add.get(0)));
        append(db4, "postgresql.conf", List.of(SLOW_CLONE));

        asRoot(db4, add.get(1));

        var state = "psql -XAtc \"select state from pg_replica.members() where node = 'db4'\"";
        Await.condition("db4 streams", LIMIT.multipliedBy(2),
                () -> asPostgres(machines.getFirst(), state).equals("streaming"), this::logs);
        var journal = asRoot(db4, "journalctl -u postgresql@15-main");
        assertThat(asRoot(db4, "cat /var/log/postgresql/*")).as(journal).containsOnlyOnce("then clones it");
        var postmaster = asRoot(db4, "head -n 1 /var/lib/postgresql/15/main/postmaster.pid");
        assertThat(asRoot(db4, "systemctl show -p ActiveState,NRestarts,MainPID postgresql@15-main").lines())
                .as(journal).containsExactlyInAnyOrder("ActiveState=active", "NRestarts=0", "MainPID=" + postmaster);
    }

    /** Returns the cluster's secret. */
    private String startCluster(Readme readme) throws IOException {
        startMachinesWithSystemd();
        offerPackage();
        for (var machine : machines) installPackage(machine, readme.install());
        var secret = Readme.secretIn(asPostgres(machines.getFirst(), readme.found()));
        for (var machine : machines.subList(1, 3)) asPostgres(machine, Readme.typing(secret, readme.join()));
        for (var machine : machines) asRoot(machine, readme.restart());
        Await.condition("two standbys stream", LIMIT, () -> isWhole(machines.getFirst()), this::logs);
        return secret;
    }

    /** Leaves Debian's own unit, as after an installation from source. */
    private void removeDropIn(Machine machine) {
        asRoot(machine, "rm /usr/lib/systemd/system-generators/pg_replica-* && systemctl daemon-reload");
    }
}
