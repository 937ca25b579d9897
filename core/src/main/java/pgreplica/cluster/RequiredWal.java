package pgreplica.cluster;

import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;

/**
 * WAL that a primary is known to have had, while a standby lacked it and received none. A node with less is not
 * promoted unless an operator accepts the loss (B22).
 *
 * @param stopped the primary was stopped in order here, so that {@code max_failover_lag} allows no loss either
 */
public record RequiredWal(NodeId primary, Timeline timeline, Lsn end, boolean stopped) {
    public boolean isMetBy(Timeline reached, Lsn position) {
        return reached.equals(timeline) ? !end.isAfter(position) : reached.isAfter(timeline);
    }
}
