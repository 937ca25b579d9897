package pgreplica.node.message;

import pgreplica.base.Timeline;

/**
 * Which segments the WAL archive is known to have. The numbers are those of segments in the history of the timeline.
 *
 * @param from   from this segment on, the archive has each one before {@code to}; an earlier one may be missing
 * @param to     the first segment that the archive may lack
 * @param ahead  the archive also has the timeline's own segments before this one, while inherited ones may still wait
 * @param backup the segment in which the latest base backup began, as far as that is known; 0: none is
 */
public record Frontier(Timeline timeline, long from, long to, long ahead, long backup) {
    public static final Frontier NONE = new Frontier(Timeline.NONE, 0, 0, 0, 0);

    public boolean isKnown() {
        return timeline.isAfter(Timeline.NONE);
    }

    /** Whether a restore of the latest base backup may end early. */
    public boolean hasGap() {
        return from > backup;
    }

    /** This frontier with another range that the archive has, if no segment lies between the two. */
    public Frontier with(long first, long end) {
        if (first > to || end < from || first > end) return this;
        return new Frontier(timeline, Math.min(from, first), Math.max(to, end), ahead, backup);
    }

    public Frontier withBackup(long segment) {
        return new Frontier(timeline, from, to, ahead, Math.max(backup, segment));
    }

    /** This frontier when nobody can tell any more whether the archive has the segment. */
    public Frontier past(long segment) {
        return segment < from ? this : new Frontier(timeline, segment + 1, Math.max(to, segment + 1), ahead, backup);
    }

    /** All that this and another frontier of the same timeline say. Of two ranges that lie apart, the later counts. */
    public Frontier merged(Frontier other) {
        if (other.from > from) return other.merged(this);
        return new Frontier(timeline, from, to, Math.max(ahead, other.ahead), Math.max(backup, other.backup))
                .with(other.from, other.to);
    }
}
