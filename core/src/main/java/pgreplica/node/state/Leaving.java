package pgreplica.node.state;

import pgreplica.base.Lsn;
import pgreplica.base.NodeId;

/**
 * A primary that gives its place up.
 *
 * @param sinceMillis since when writes have been refused for it; while {@link Planned#drains}, when it began
 * @param written     where its WAL ended when the fence was seen to be closed: all acknowledged commits are before it;
 *                    {@link Lsn#ZERO} until then
 */
public record Leaving(NodeId target, long sinceMillis, Lsn written) {}
