package pgreplica.node.server;

import pgreplica.base.Division;
import pgreplica.base.Lsn;
import pgreplica.base.Timeline;
import pgreplica.cluster.Ancestry;
import pgreplica.cluster.Appointment;
import pgreplica.node.facts.OnlyReads;
import pgreplica.node.message.Event.ArchiveSeen;
import pgreplica.node.message.Frontier;
import pgreplica.node.state.Turn;

/** What the frontiers of all timelines say of the history that counts here: this primary's, or the last primary's. */
@OnlyReads
record ArchivedWal(Turn turn, ArchiveSeen look) {
    /** The latest frontier of that history, with each range of an earlier one that adjoins it. */
    Frontier known() {
        var steps = history().steps();
        var known = Frontier.NONE;
        // A range may adjoin only after another one has been added, so the steps are walked back and then forth.
        for (int i = 1 - steps.size(); i < steps.size(); i++) {
            int at = Math.abs(i);
            var said = turn.archive.frontiers().get(steps.get(at).timeline());
            // From the segment of its fork on, a timeline's files are no part of the history.
            long end = steps.get(at).end().map(this::segmentOf).orElse(Long.MAX_VALUE);
            if (said == null || said.from() > end) continue;
            if (!known.isKnown()) known = new Frontier(said.timeline(), said.from(), said.from(), said.ahead(), 0);
            known = known.with(said.from(), Math.min(said.to(), end))
                    .withBackup(said.backup() <= end ? said.backup() : 0);
            if (at > 0) known = known.with(segmentOf(steps.get(at - 1).end().get()), Math.min(said.ahead(), end));
        }
        return known;
    }

    /** Whether all WAL here is of that history. A former primary may have other WAL under the same numbers. */
    boolean describesWalHere() {
        return look.isPrimary() || history().relationOf(turn.observed.timeline(),
                turn.observed.flushed()) == Ancestry.Relation.PREFIX;
    }

    /** The last segment that the last primary has written and archived itself, or 0. */
    long sample(Frontier known) {
        var last = turn.cluster.lastServing().filter(appointment -> appointment.timeline().equals(known.timeline()));
        return last.isPresent() && known.ahead() > segmentOf(last.get().fork().get()) ? known.ahead() - 1 : 0;
    }

    long segmentOf(Lsn position) {
        return Division.quotient(position.value(), Math.max(look.segmentBytes(), 1));
    }

    private Ancestry history() {
        if (look.isPrimary()) return Ancestry.of(turn.cluster, look.primary(), look.parent(), look.fork());
        // A node that has started, and has no leader yet, may not know of the timeline of its own note.
        var last = turn.cluster.lastServing().map(Appointment::timeline).orElse(Timeline.NONE);
        return Ancestry.recorded(turn.cluster, look.noted().timeline().isAfter(last) ? look.noted().timeline() : last);
    }
}
