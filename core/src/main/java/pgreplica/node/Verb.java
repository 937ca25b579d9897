package pgreplica.node;

import java.util.List;
import java.util.Optional;

/** The kinds of an operator's request, by the names of their SQL functions. */
public enum Verb {
    /** Another node shall be primary, whichever is best. */
    FAILOVER("failover", false),
    /** The named node shall be primary. */
    SWITCHOVER("switchover", true),
    /** Only asks whether the named node could take over now. */
    CAN_TAKE_OVER("can_take_over", true),
    /** The servers whose settings wait for a restart shall restart, one after the other. */
    RESTART("restart", false),
    /** Automatic failover shall stop. */
    PAUSE("pause", false),
    RESUME("resume", false),
    /** The named standby shall take a new copy of the data. */
    REINIT("reinit", true),
    /** The named node shall leave the cluster. */
    REMOVE_NODE("remove_node", true),
    ADD_NODE("add_node", true),
    /** This server shall go on without the others, which are lost. */
    FORCE_NEW_CLUSTER("force_new_cluster", false),
    /** Another cluster shall have the primary, and this one follow it. */
    FOLLOW_CLUSTER("follow_cluster", false),
    /** This cluster shall have the primary, and follow no other. */
    PROMOTE_CLUSTER("promote_cluster", false),
    /** Nobody asks for this: a granted handover becomes it, until the node that it names takes writes. */
    AWAIT_PRIMARY("await_primary", true);

    /** The argument by which an operator accepts that acknowledged commits may be lost. */
    static final String ALLOW_LOSS = "allow_loss";
    /** The argument that marks a request of the health check, not of a person. */
    static final String AUTOMATIC = "automatic";

    private static final List<Verb> ALL = List.of(FAILOVER, SWITCHOVER, CAN_TAKE_OVER, RESTART, PAUSE, RESUME, REINIT,
            REMOVE_NODE,
            ADD_NODE, FORCE_NEW_CLUSTER, FOLLOW_CLUSTER, PROMOTE_CLUSTER);

    private final String word;
    private final boolean namesNode;

    Verb(String word, boolean namesNode) {
        this.word = word;
        this.namesNode = namesNode;
    }

    static Optional<Verb> of(String word) {
        for (var verb : ALL) {
            if (verb.word.equals(word)) return Optional.of(verb);
        }
        return Optional.empty();
    }

    public String word() {
        return word;
    }

    /** Whether the request's first argument is a node. */
    boolean namesNode() {
        return namesNode;
    }

    /** Whether the request is about the primary of this cluster, or its standbys. */
    boolean needsPrimary() {
        return handsOver() || this == CAN_TAKE_OVER || this == PAUSE || this == REINIT || this == RESTART;
    }

    /** Whether the request depends on the state of the other cluster. */
    boolean concernsOther() {
        return this == FOLLOW_CLUSTER || this == PROMOTE_CLUSTER;
    }

    /** Whether the answer may have to wait for open transactions. */
    boolean drains() {
        return handsOver() || this == AWAIT_PRIMARY;
    }

    boolean handsOver() {
        return this == FAILOVER || this == SWITCHOVER;
    }
}
