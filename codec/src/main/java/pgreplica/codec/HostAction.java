package pgreplica.codec;

import pgreplica.base.NodeId;
import pgreplica.node.message.Action;

/** An action as the host receives it: files and messages are encoded as bytes already. */
public sealed interface HostAction {
    record StoreReplace(String name, byte[] content) implements HostAction {}

    record StoreAppend(String name, long offset, byte[] content) implements HostAction {}

    /** The assistant writes the file, and the node worker does not wait for it. */
    record StoreLater(String name, byte[] content) implements HostAction {}

    record Send(NodeId to, byte[] payload) implements HostAction {}

    /** All actions that need no more encoding. */
    record Plain(Action.Plain action) implements HostAction {}
}
