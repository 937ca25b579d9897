package pgreplica.node.consensus;

import java.util.List;
import java.util.Optional;
import pgreplica.base.VoterId;
import pgreplica.cluster.ClusterCommand;
import pgreplica.node.facts.Membership;
import pgreplica.node.facts.OldData;
import pgreplica.node.facts.Primary;
import pgreplica.node.state.Overload.Postponed;
import pgreplica.node.state.Turn;
import pgreplica.raft.Entry;
import pgreplica.raft.Input;
import pgreplica.raft.Message;
import pgreplica.raft.Payload;

/**
 * A follower answers no heartbeat while it writes to its Raft log. So if its disk is slow and the lease depends on it,
 * it keeps the entries about outdated standbys in memory, unacknowledged. To Raft they are a message that arrives late.
 */
public final class SlowDisk {
    /** Less than a full message, after which the leader would send the next entries at once, again and again. */
    public static final int MOST_ENTRIES = 31;
    /** A disk that stays slow takes the entries in the end, because other changes of the cluster wait behind them. */
    private static final long MOST_TIMEOUTS = 60;
    /** Another follower that can store the entries has done so in the time of this many writes here. */
    private static final long OTHERS_WRITES = 4;

    private SlowDisk() {}

    /** Returns the message for Raft: this one, or only its heartbeat. */
    public static Message pass(Turn turn, VoterId from, Message message) {
        // Whoever wins an election must know which standbys are outdated (B22). Raft refuses the entries in a later
        // term, and even a refused pre-vote can begin that.
        boolean endsTerm = message.term().isAfter(turn.term()) && !(message instanceof Message.PreVoteRequest);
        if (endsTerm) store(turn);
        if (!(message instanceof Message.AppendRequest request) || request.entries().isEmpty()) return message;
        long since = turn.overload.postponed().map(Postponed::sinceMillis).orElse(turn.now);
        boolean isNext = request.term().equals(turn.term()) && turn.raft.leader().equals(Optional.of(from))
                && request.previous().equals(turn.raft.lastPosition());
        if (!isNext || !canWait(request.entries()) || !turn.server.writes().isSlow()) return message;
        // Also if they are written in this same step: the worker may be ended during that write.
        keep(turn, Optional.of(new Postponed(request, since)));
        return new Message.AppendRequest(request.term(), request.previous(), List.of(), request.commitIndex(),
                request.sentAtMillis(), request.promiseMillis());
    }

    public static void storeIfDue(Turn turn) {
        if (turn.overload.postponed().isEmpty()) return;
        var postponed = turn.overload.postponed().get();
        boolean overtaken = !postponed.request().previous().equals(turn.raft.lastPosition());
        if (overtaken || !mustWait(turn, postponed)) store(turn);
    }

    /** Whether no client or operator waits for any of the entries. */
    public static boolean canWait(List<Entry> entries) {
        for (var entry : entries) {
            if (!(entry.payload() instanceof Payload.Application(ClusterCommand.RequireWal(var wal)))) return false;
            if (wal.isPresent() && wal.get().stopped()) return false;
        }
        return entries.size() <= MOST_ENTRIES;
    }

    private static boolean mustWait(Turn turn, Postponed postponed) {
        if (!turn.server.writes().isSlow() || !isNeeded(turn)) return false;
        long most = MOST_TIMEOUTS * turn.settings.electionTimeoutMillis();
        if (isOnlyInMemory(turn, postponed.request()))
            most = Math.min(most, place(turn) * OTHERS_WRITES * turn.server.writes().slowWriteMillis());
        boolean overdue = turn.now - postponed.sinceMillis() > most;
        return turn.server.writes().diskWaits() || !overdue && Primary.takingWrites(turn).isPresent();
    }

    /** Whether no majority has stored yet that a standby is outdated, so that a reboot here would let it win. */
    private static boolean isOnlyInMemory(Turn turn, Message.AppendRequest request) {
        boolean required = turn.cluster.required().isPresent();
        long index = request.previous().index();
        for (var entry : request.entries()) {
            boolean requires = entry.payload() instanceof Payload.Application(ClusterCommand.RequireWal(var wal))
                    && wal.isPresent();
            if (++index > request.commitIndex() && requires && !required) return true;
            required = requires;
        }
        return false;
    }

    /** The first followers, by name, keep the lease alive. The others write at once, however long that takes. */
    private static boolean isNeeded(Turn turn) {
        int answering = 1;
        for (var voter : turn.raft.configuration().voters()) {
            if (isFollowerBefore(turn, voter) && Membership.answers(turn, voter.node())) answering++;
        }
        return answering < turn.raft.configuration().majority();
    }

    /** The followers that keep the lease alive write one after the other, by name. The first one has place 1. */
    private static int place(Turn turn) {
        int place = 1;
        for (var voter : turn.raft.configuration().voters()) {
            if (isFollowerBefore(turn, voter)) place++;
        }
        return Math.min(place, turn.raft.configuration().majority() - 1);
    }

    private static boolean isFollowerBefore(Turn turn, VoterId voter) {
        return voter.compareTo(turn.raft.self()) < 0 && !turn.raft.leader().equals(Optional.of(voter));
    }

    private static void store(Turn turn) {
        if (turn.overload.postponed().isEmpty()) return;
        Overloads.beforeWrite(turn);
        Consensus.feed(turn, new Input.TakeEntries(turn.overload.postponed().get().request()));
        keep(turn, Optional.empty());
    }

    private static void keep(Turn turn, Optional<Postponed> postponed) {
        turn.overload = turn.overload.postponing(postponed);
        turn.act(OldData.memory(turn));
    }
}
