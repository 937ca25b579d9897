package pgreplica.clustertests.sites;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.Trees;

/** Makes a stopped server an external standby, by the commands of docs/layouts.md. */
final class ExternalStandby {
    private ExternalStandby() {}

    /** @param where the hosts and ports of all nodes, as in a connection string */
    static void attach(Cluster site, Node primary, String where, Cluster own, Node standby) throws IOException {
        admit(site, primary);
        copy(where, own, standby, "reports");
    }

    static void admit(Cluster site, Node primary) throws IOException {
        Recipe.in("layouts.md", "Attach an external standby").getFirst().with("10.0.0.9/32", "127.0.0.1/32")
                .with("hostssl app", "host app")
                .followOn(site, primary);
    }

    static void copy(String where, Cluster own, Node standby, String slot) throws IOException {
        var recipes = Recipe.in("layouts.md", "Attach an external standby");
        Trees.delete(standby.files().data());
        var script = recipes.get(1).with("/var/lib/postgresql/15/main", standby.files().data().toString())
                .with("-S reports", "-S " + slot).with("host=db1,db2,db3", where).steps().stream()
                .map(Recipe.Step::command)
                .collect(Collectors.joining(" && "));
        new Recipe(List.of(new Recipe.Step(script, Optional.empty()))).followOn(own, standby);
        standby.start().awaitAccepting(LIMIT);
        awaitStream(standby);
    }

    static void awaitStream(Node standby) {
        Await.condition(standby + " streams", LIMIT,
                () -> standby.sql("select status from pg_stat_wal_receiver").column(0).contains("streaming"),
                standby::describe);
    }
}
