package pgreplica.node.server;

import pgreplica.instance.DataCondition;
import pgreplica.instance.DataIdentity;
import pgreplica.node.facts.OwnData;
import pgreplica.node.message.Action;
import pgreplica.node.state.Turn;

/** An operator has given this cluster's data up for that of another node. */
public final class GivenUpData {
    private GivenUpData() {}

    /**
     * With an identity that names no cluster the data is unexplained, in any cluster, and is cloned. Without one, a
     * restored backup would go on waiting for an operator. Another cluster's data keeps its own.
     */
    public static void release(Turn turn) {
        boolean isCopy = OwnData.condition(turn) == DataCondition.RESTORED;
        if (!isCopy && !turn.observed.identity().clusterId().equals(turn.clusterId())) return;
        var ofNoCluster = new DataIdentity("", turn.drawn());
        turn.act(new Action.WriteIdentity(ofNoCluster));
        turn.observed = turn.observed.with(ofNoCluster);
    }
}
