package pgreplica.node.state;

import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Term;

/** How far the primary here has come in giving its place up. {@link Stage} says what holds in each stage. */
public sealed interface Leaving {
    /** Why a primary hands over. */
    enum Cause {
        REQUEST, STOP, RESTART, OTHER_SITE, UNREACHABLE,
        /** Also replaces another cause when the server is found to ail: it might never end a shutdown. */
        ILL_HEALTH
    }

    /** The stages of an operator's stop, which the postmaster holds back until {@link Stopping}. */
    sealed interface WithoutHandover extends Leaving {}

    record Staying() implements WithoutHandover {}

    /** A smart shutdown: no new session is accepted, and the others go on. */
    record AwaitingSessions() implements WithoutHandover {}

    /** @param sinceMillis when the server was told to stop, or when its handover last got on */
    record StopWaiting(long sinceMillis, boolean handoverBegun) implements WithoutHandover {}

    /**
     * @param sinceMillis the beginning until the end of the WAL is in the Raft log, then a standby's last progress
     * @param written     as in {@link Sending}
     */
    record NotingEnd(long sinceMillis, Lsn written) implements WithoutHandover {}

    record Stopping() implements WithoutHandover {}

    /**
     * @param sinceMillis from when the time limit of the step counts
     * @param otherwise   what remains if the handover is given up: a stop may come at any step
     */
    record HandingOver(Cause cause, NodeId target, Term term, Step step, long sinceMillis, WithoutHandover otherwise)
            implements Leaving {
        public HandingOver at(Step next, long since) {
            return new HandingOver(cause, target, term, next, since, otherwise);
        }

        public HandingOver to(NodeId another, long since) {
            return new HandingOver(cause, another, term, step, since, otherwise);
        }

        public HandingOver with(Cause why, WithoutHandover remains) {
            return new HandingOver(why, target, term, step, sinceMillis, remains);
        }
    }

    /** The stages of a handover, in their order. */
    sealed interface Step {}

    /**
     * @param formerTookMillis how long the checkpoint before this one took, with the wait for standbys after it; 0: no
     *                         other one is to follow
     */
    record Checkpointing(long askedAtMillis, long formerTookMillis) implements Step {}

    /**
     * @param leastBytes the smallest lag so far
     * @param goal       where the WAL ended at {@code goalAtMillis}: the target has to receive that much
     */
    record AwaitingReplay(Checkpointing after, long leastBytes, Lsn goal, long goalAtMillis) implements Step {}

    record Draining(long holdsUntilMillis) implements Step {}

    /**
     * @param written   where the WAL ended when the fence was seen to be closed: all acknowledged commits are before
     *                  it; {@link Lsn#ZERO} until then
     * @param confirmed what the target had confirmed when it was last seen to get on
     */
    record Sending(long holdsUntilMillis, Lsn written, Lsn confirmed) implements Step {
        public static Sending holding(long untilMillis) {
            return new Sending(untilMillis, Lsn.ZERO, Lsn.ZERO);
        }
    }

    /** @param tooFewStreams when it began, too few other standbys streamed to confirm the target's commits */
    record ShuttingDown(boolean tooFewStreams) implements Step {}

    /** The target has all WAL, or is not waited for any longer. */
    record Transferring() implements Step {}

    default Stage stage() {
        return switch (this) {
            case Staying _ -> Stage.STAYING;
            case AwaitingSessions _ -> Stage.AWAITING_SESSIONS;
            case StopWaiting _ -> Stage.STOP_WAITING;
            case NotingEnd _ -> Stage.NOTING_END;
            case Stopping _ -> Stage.STOPPING;
            case HandingOver handover -> switch (handover.step()) {
                case Checkpointing _ -> Stage.CHECKPOINTING;
                case AwaitingReplay _ -> Stage.AWAITING_REPLAY;
                case Draining _ -> Stage.DRAINING;
                case Sending _ -> Stage.SENDING;
                case ShuttingDown _ -> Stage.SHUTTING_DOWN;
                case Transferring _ -> Stage.TRANSFERRING;
            };
        };
    }

    /** How far an operator's stop has come, whether or not a handover runs. */
    default WithoutHandover stop() {
        return this instanceof HandingOver handover ? handover.otherwise() : (WithoutHandover) this;
    }

    /** Whether the postmaster holds a stop back, or has done so. */
    default boolean isToldToStop() {
        return stopWaits() || stop() instanceof Stopping;
    }

    default boolean stopWaits() {
        return stop() instanceof StopWaiting || stop() instanceof NotingEnd;
    }

    /** New transactions wait at their first write, until then at the latest; 0: they do not wait. */
    default long holdsUntilMillis() {
        if (!(this instanceof HandingOver handover) || !stage().holdsWrites()) return 0;
        return handover.step() instanceof Draining(var until) ? until : ((Sending) handover.step()).holdsUntilMillis();
    }
}
