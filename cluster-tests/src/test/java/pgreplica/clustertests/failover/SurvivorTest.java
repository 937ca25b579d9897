package pgreplica.clustertests.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.clients.Tokens;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.HarnessException;

/** The commands that force_new_cluster() prints give a primary that commits. */
@Tag("cluster")
@Tag("long")
class SurvivorTest {
    @Test
    @Guards(P11)
    void withASharedPriorityZeroAndSynchronousCommits() {
        try (var cluster = Quorums.of(3).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var survivor = cluster.others(primary).getLast();
            primary.sql("postgres", "call pg_replica.set('pg_replica.priority', '0', '" + survivor + "')", LIMIT);
            var token = Tokens.committedOn(primary);
            cluster.others(primary).getFirst().kill();
            primary.kill();
            var preview = Await.value("nobody else was heard lately", LIMIT, () -> {
                try {
                    return Optional.of(survivor.sql("select pg_replica.force_new_cluster()").single());
                } catch (HarnessException refused) {
                    return Optional.empty();
                }
            }, cluster::describe);
            var steps = commandsIn(survivor.sql("select pg_replica.force_new_cluster(true)").single());
            assertThat(steps).hasSize(2).isEqualTo(commandsIn(preview));
            new Recipe(steps).followOn(cluster, survivor);
            cluster.awaitPrimary().sql("create table orders ()");
            assertThat(Tokens.ask(survivor, token)).as("of the lost cluster").isEqualTo(Tokens.CANNOT_BE_KNOWN);
            assertThat(Tokens.ask(survivor, Tokens.committedOn(survivor))).isEqualTo("t");
        }
    }

    private static List<Recipe.Step> commandsIn(String answer) {
        return Pattern.compile("psql [^;]+").matcher(answer).results()
                .map(command -> new Recipe.Step(command.group(), Optional.empty())).toList();
    }
}
