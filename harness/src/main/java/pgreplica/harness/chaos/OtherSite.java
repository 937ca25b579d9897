package pgreplica.harness.chaos;

import java.util.Optional;
import java.util.Random;
import java.util.stream.Collectors;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;

/** The site in {@code pg_replica.other_cluster} while an operator mixes the sites up. It has one server. */
final class OtherSite {
    private enum Kind {
        /** The same line was copied to both sites. */
        ITSELF,
        /** A cluster with data of its own. */
        STRANGER,
        /** It follows ours, as it should. */
        FOLLOWER
    }

    private final Random random;
    private final Kind kind;
    private final Cluster ours;
    private final Optional<Cluster> theirs;

    private OtherSite(Random random, Kind kind, Cluster ours) {
        this.random = random;
        this.kind = kind;
        this.ours = ours;
        this.theirs = kind == Kind.ITSELF ? Optional.empty() : Optional.of(found(ours));
    }

    static OtherSite any(Random random, Cluster ours) {
        return new OtherSite(random, Kind.values()[random.nextInt(Kind.values().length)], ours);
    }

    private static Cluster found(Cluster ours) {
        var site = Cluster.of(1).version(ours.blueprint().version()).set("pg_replica.other_cluster", addressOf(ours))
                .create();
        site.startAll();
        site.awaitPrimary().sql("create extension pg_replica");
        return site;
    }

    /** The line for the servers of our site. */
    String setting() {
        return "pg_replica.other_cluster = '" + addressOf(theirs.orElse(ours)) + "'";
    }

    private static String addressOf(Cluster cluster) {
        return "host=" + cluster.nodes().stream().map(node -> node.spec().host()).collect(Collectors.joining(","))
                + " port="
                + cluster.nodes().stream().map(node -> "" + node.spec().port()).collect(Collectors.joining(","));
    }

    /** Each site gets the calls that were meant for the other one. None of them asks for other data. */
    void getWrongCalls(Node node) {
        Calls.tell(node, "the other site is: " + kind);
        var there = theirs.map(site -> site.nodes().getFirst());
        if (kind == Kind.STRANGER) there.get().sql("create table only_here as select 1 as one");
        if (kind == Kind.FOLLOWER) promoteFollower(there.get());
        var follow = "select pg_replica.follow_cluster(allow_loss => " + (random.nextInt(4) > 0) + ")";
        Fault.pause(1500);
        Calls.attempt(node, follow);
        if (kind == Kind.STRANGER) {
            Calls.attempt(there.get(), follow);
            Fault.pause(1000);
            there.get().sql("select from only_here");
        }
    }

    private void promoteFollower(Node follower) {
        var follow = "select pg_replica.follow_cluster(allow_loss => true)";
        Await.condition("the other site agrees to follow", Cluster.PRIMARY_LIMIT, () -> Calls.attempt(follower, follow),
                follower::describe);
        Await.condition("the other site follows", Cluster.WHOLE_LIMIT,
                () -> follower.status().extension().filter(told -> told.state().equals("following")).isPresent(),
                follower::describe);
        if (Calls.attempt(follower, "select pg_replica.promote_cluster(other_site_lost => true)")) {
            throw new HarnessException("both sites have a primary\n" + follower.describe());
        }
    }

    void close() {
        theirs.ifPresent(Cluster::close);
    }
}
