package pgreplica.cluster;

import static pgreplica.base.Invariant.check;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.SortedSet;
import pgreplica.base.FrozenSet;
import pgreplica.base.LogPosition;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.raft.Snapshot;

/**
 * The replicated state: who may be primary, and how the timelines descend from each other. A function of the committed
 * entries alone, so it is equal on every node that has applied the same ones.
 *
 * @param founding     part of the very first snapshot; empty on a node that nobody has admitted yet
 * @param appointments oldest first; bounded, see {@link #MAX_APPOINTMENTS}
 * @param paused       an operator has paused automatic failover
 * @param removed      nodes that an operator has taken out of the cluster
 * @param following    whether there is to be no primary here, because another cluster has it
 */
public record ClusterState(Optional<Founding> founding, boolean foundingComplete, List<Appointment> appointments,
        SyncSet sync, boolean paused,
        SortedSet<NodeId> removed, Following following, Optional<RequiredWal> required) implements Snapshot {
    /** A node whose WAL ends on a timeline older than these is cloned: its fork is no longer known. */
    public static final int MAX_APPOINTMENTS = 200;
    /** No name is added beyond this. A stored state may have more. */
    public static final int MAX_REMOVED = 64;

    public static final ClusterState EMPTY = new ClusterState(Optional.empty(), false, List.of(), SyncSet.NONE, false,
            FrozenSet.empty(), Following.NO, Optional.empty());

    public ClusterState {
        removed = FrozenSet.of(removed);
        for (int i = 1; i < appointments.size(); i++) {
            check(appointments.get(i).timeline().isAfter(appointments.get(i - 1).timeline()),
                    "timeline numbers rise with the order of appointment (P5)");
        }
    }

    public static ClusterState founded(Founding founding) {
        return EMPTY.withFounding(Optional.of(founding), false);
    }

    public ClusterState apply(LogPosition position, ClusterCommand command) {
        return switch (command) {
            case ClusterCommand.CompleteFounding() -> withFounding(founding, true);
            case ClusterCommand.Appoint appoint -> appoint(position, appoint);
            case ClusterCommand.RecordFork fork -> recordFork(fork);
            case ClusterCommand.SetSync(var changed) -> withSync(changed);
            case ClusterCommand.SetPaused(var wanted) -> withPaused(wanted);
            case ClusterCommand.SetRemoved(var node, var gone) ->
                withRemoved(gone ? FrozenSet.with(removed, node) : FrozenSet.without(removed, node));
            case ClusterCommand.FollowAnother(var system, var timeline) -> followAnother(system, timeline);
            case ClusterCommand.StandAlone(var highest) ->
                withFounding(founding.map(founded -> founded.withHighest(highest)), foundingComplete)
                        .withFollowing(Following.ENDS);
            case ClusterCommand.RequireWal(var wal) -> withRequired(wal);
        };
    }

    /**
     * The sync set, the required WAL and a pause end with the primary. The appointments go, too, if the other cluster
     * is another system.
     */
    private ClusterState followAnother(long systemIdentifier, Timeline timeline) {
        var founded = founding.get();
        boolean same = founded.systemIdentifier() == systemIdentifier;
        var followed = same ? founded
                : new Founding(founded.clusterId(), systemIdentifier, founded.primary(), timeline,
                        founded.highestTimeline(),
                        founded.nodes()).withHighest(nextTimeline()).withHighest(timeline);
        return withFounding(Optional.of(followed), foundingComplete).withAppointments(same ? appointments : List.of())
                .withSync(SyncSet.NONE).withPaused(false).withRequired(Optional.empty()).withFollowing(Following.YES);
    }

    /** The lowest number that no promotion has taken or may still take. */
    public Timeline nextTimeline() {
        var highest = founding.map(Founding::highestTimeline).orElse(Timeline.NONE);
        boolean later = !appointments.isEmpty() && appointments.getLast().timeline().isAfter(highest);
        return later ? appointments.getLast().timeline().next() : highest.next();
    }

    /** The one node that may be primary now, with its timeline. */
    public Optional<Appointment> latest() {
        return appointments.isEmpty() ? Optional.empty() : Optional.of(appointments.getLast());
    }

    /**
     * How the cluster's text is sorted: as on the last primary that can have written. Empty before the first
     * appointment.
     */
    public String collation() {
        return lastServing().or(this::latest).map(Appointment::collation).orElse("");
    }

    /** The last primary that can have written, which is the last one whose fork is recorded. */
    public Optional<Appointment> lastServing() {
        for (int i = appointments.size() - 1; i >= 0; i--) {
            if (appointments.get(i).fork().isPresent()) return Optional.of(appointments.get(i));
        }
        return Optional.empty();
    }

    public Optional<Appointment> appointmentOf(Timeline timeline) {
        for (var appointment : appointments) {
            if (appointment.timeline().equals(timeline)) return Optional.of(appointment);
        }
        return Optional.empty();
    }

    public boolean isFoundingTimeline(Timeline timeline) {
        return founding.isPresent() && founding.get().timeline().equals(timeline);
    }

    public boolean isAppointed(NodeId node, Timeline timeline) {
        var appointment = appointmentOf(timeline);
        return appointment.isPresent() && appointment.get().node().equals(node);
    }

    private ClusterState appoint(LogPosition position, ClusterCommand.Appoint appoint) {
        // A leader that was deposed may have proposed a number that its successor took meanwhile; the later entry
        // loses, and its proposer sees that the reservation is not its own.
        if (appoint.timeline().compareTo(nextTimeline()) < 0) return this;
        if (following == Following.YES) return this;
        var grown = new ArrayList<>(appointments);
        grown.add(new Appointment(position.index(), position.term(), appoint.node(), appoint.timeline(),
                appoint.parent(), Optional.empty(), appoint.collation(), appoint.atMillis(), appoint.why()));
        while (grown.size() > MAX_APPOINTMENTS) grown.removeFirst();
        return withAppointments(grown).withFollowing(Following.NO);
    }

    private ClusterState recordFork(ClusterCommand.RecordFork recorded) {
        var changed = new ArrayList<Appointment>();
        for (var appointment : appointments) {
            boolean here = appointment.timeline().equals(recorded.timeline()) && appointment.fork().isEmpty();
            changed.add(here ? appointment.withFork(recorded.parent(), recorded.fork()) : appointment);
        }
        return withAppointments(changed);
    }

    private ClusterState withFounding(Optional<Founding> next, boolean complete) {
        return new ClusterState(next, complete, appointments, sync, paused, removed, following, required);
    }

    private ClusterState withAppointments(List<Appointment> next) {
        return new ClusterState(founding, foundingComplete, List.copyOf(next), sync, paused, removed, following,
                required);
    }

    private ClusterState withSync(SyncSet next) {
        return new ClusterState(founding, foundingComplete, appointments, next, paused, removed, following, required);
    }

    private ClusterState withPaused(boolean next) {
        return new ClusterState(founding, foundingComplete, appointments, sync, next, removed, following, required);
    }

    private ClusterState withRemoved(SortedSet<NodeId> next) {
        return new ClusterState(founding, foundingComplete, appointments, sync, paused, next, following, required);
    }

    private ClusterState withFollowing(Following next) {
        return new ClusterState(founding, foundingComplete, appointments, sync, paused, removed, next, required);
    }

    private ClusterState withRequired(Optional<RequiredWal> next) {
        return new ClusterState(founding, foundingComplete, appointments, sync, paused, removed, following, next);
    }
}
