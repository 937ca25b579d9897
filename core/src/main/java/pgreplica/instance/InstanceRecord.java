package pgreplica.instance;

import java.util.Optional;
import java.util.SortedSet;
import pgreplica.base.Lsn;
import pgreplica.base.Timeline;

/**
 * The facts that this node must remember about its own data. They are kept in the state directory because a rewind or
 * clone replaces everything in the data directory.
 *
 * @param former the data that a job (a rewind or clone) replaces, until it is seen which of the two is there
 */
public record InstanceRecord(DataRecord data, Optional<DataRecord> former) {
    public static final InstanceRecord EMPTY = new InstanceRecord(DataRecord.NONE, Optional.empty());

    public DataIdentity identity() {
        return data.identity();
    }

    public SortedSet<Timeline> explained() {
        return data.explained();
    }

    public Timeline floorTimeline() {
        return data.floorTimeline();
    }

    public Lsn floor() {
        return data.floor();
    }

    /** A job was asked for and is not known to have ended. */
    public boolean working() {
        return former.isPresent();
    }

    public InstanceRecord explaining(SortedSet<Timeline> more) {
        return new InstanceRecord(data.explaining(more), former);
    }

    public InstanceRecord withIdentity(DataIdentity renewed) {
        return new InstanceRecord(data.withIdentity(renewed), former);
    }

    public InstanceRecord withFloor(Timeline timeline, Lsn position) {
        return new InstanceRecord(data.withFloor(timeline, position), former);
    }

    /** The old data is about to be destroyed: its record holds nothing that is true of the new incarnation. */
    public InstanceRecord replacedBy(DataIdentity renewed, SortedSet<Timeline> timelines) {
        return new InstanceRecord(new DataRecord(renewed, timelines, Timeline.NONE, Lsn.ZERO), Optional.of(data));
    }

    /**
     * The record after a job, given the identity that the data directory has now. If that is still the former one, a
     * crash came before the job's file was written, and the former record holds.
     */
    public InstanceRecord settled(DataIdentity found) {
        boolean untouched = former.isPresent() && former.get().identity().equals(found)
                && found.incarnation() != 0;
        return new InstanceRecord(untouched ? former.get() : data, Optional.empty());
    }
}
