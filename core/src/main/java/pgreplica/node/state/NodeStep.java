package pgreplica.node.state;

import java.util.List;
import pgreplica.node.message.Action;

/** The result of one event: the next state, and what the host must now do, in order. */
public record NodeStep(NodeState state, List<Action> actions) {}
