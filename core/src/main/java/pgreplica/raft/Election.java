package pgreplica.raft;

import java.util.ArrayList;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import pgreplica.base.Division;
import pgreplica.base.FrozenMap;
import pgreplica.base.FrozenSet;
import pgreplica.base.NodeId;
import pgreplica.base.VoterId;

/** Elects a leader: timeouts, pre-vote, votes in two phases, and what a voter says about its promises. */
final class Election {
    /** A follower campaigns this soon after its leader's process has ended. The spread lets one follower come first. */
    private static final long GONE_DELAY_MILLIS = 5;
    private static final long GONE_SPREAD_MILLIS = 56;

    private Election() {}

    /** A new election timeout, in [T, 1.3 T): never shorter, for a lease may run until just before it. */
    static void waitAnew(Turn turn) {
        waitFor(turn, turn.state.settings().electionTimeoutMillis());
    }

    private static void waitFor(Turn turn, long timeout) {
        long spread = turn.randomBelow(Division.quotient(timeout * 3, 10));
        turn.state = turn.state.withDeadline(turn.nowMillis + timeout + spread);
    }

    private static void hurry(Turn turn, long delayMillis) {
        long at = turn.nowMillis + delayMillis;
        if (at < turn.state.nextDeadlineMillis()) turn.state = turn.state.withDeadline(at);
    }

    static void onTime(Turn turn) {
        if (turn.nowMillis >= turn.state.nextDeadlineMillis()) {
            if (bearsSilence(turn)) waitAnew(turn);
            else askForPreVotes(turn);
            return;
        }
        switch (turn.state.role()) {
            case Role.PreCandidate asking -> {
                if (turn.nowMillis < asking.askAgainAtMillis()) return;
                // This node may have a majority already, and only have waited for another one to go first.
                countPreVote(turn, turn.state.self());
                if (turn.state.role() instanceof Role.PreCandidate still) askPreVotersAgain(turn, still);
            }
            case Role.Candidate asking -> {
                if (turn.nowMillis < asking.askAgainAtMillis()) return;
                if (turn.state.sealsLast()) prepareGrant(turn, asking.release());
                askVotersAgain(turn, asking);
            }
            case Role.Follower _, Role.Leader _ -> {}
        }
    }

    /** Whether this follower goes on waiting for its leader although the election timeout has passed. */
    private static boolean bearsSilence(Turn turn) {
        var settings = turn.state.settings();
        return settings.silenceMillis() > settings.electionTimeoutMillis()
                && turn.state.role() instanceof Role.Follower follower && follower.leader().isPresent()
                && !turn.state.gone().contains(follower.leader().get().node())
                && turn.nowMillis < follower.heardAtMillis() + settings.silenceMillis();
    }

    /** A node learns that a vote is slow only when it has stored one, so the running election gets the time, too. */
    static void onBearSilence(Turn turn, long silenceMillis, long votingMillis) {
        long before = turn.state.settings().votingMillis();
        turn.state = turn.state.withSettings(turn.state.settings().withSilence(silenceMillis, votingMillis));
        boolean awaitsResult = switch (turn.state.role()) {
            case Role.Candidate asking -> asking.refused().isEmpty();
            case Role.Follower follower -> follower.leader().isEmpty() && turn.state.preparing().isPresent();
            case Role.PreCandidate _, Role.Leader _ -> false;
        };
        if (awaitsResult && votingMillis > before)
            turn.state = turn.state.withDeadline(turn.state.nextDeadlineMillis() + votingMillis - before);
    }

    static void onCampaign(Turn turn) {
        if (turn.state.role() instanceof Role.Follower) askForPreVotes(turn);
    }

    static void onProcessGone(Turn turn, NodeId node) {
        if (!isMember(turn.state, node)) return;
        turn.state = turn.state.withGone(FrozenSet.with(turn.state.gone(), node));
        boolean followed = turn.state.role() instanceof Role.Follower follower
                && follower.leader().isPresent()
                && follower.leader().get().node().equals(node);
        if (followed) hurry(turn, GONE_DELAY_MILLIS + turn.randomBelow(GONE_SPREAD_MILLIS));
        // A candidate that has ended is not slow, so the longest ordinary timeout is enough.
        var candidate = turn.state.ballot().votedFor();
        if (turn.state.leader().isEmpty() && candidate.isPresent() && candidate.get().node().equals(node))
            hurry(turn, Division.quotient(turn.state.settings().electionTimeoutMillis() * 13, 10));
        sealAfterOthers(turn);
    }

    private static boolean isMember(RaftState state, NodeId node) {
        for (var member : state.configuration().members()) {
            if (member.node().equals(node)) return true;
        }
        return false;
    }

    /**
     * Voters campaign. So does a leader whose own removal is in its log and perhaps not committed: it may be the only
     * one that has the entry (dissertation 4.2.2).
     */
    static boolean mayCampaign(RaftState state) {
        if (state.configuration().voters().contains(state.self())) return true;
        long index = state.log().configurationIndex();
        return index > state.commitIndex()
                && state.log().configurationAt(index - 1).voters().contains(state.self());
    }

    private static void askForPreVotes(Turn turn) {
        waitAnew(turn);
        if (!mayCampaign(turn.state)) {
            turn.state = turn.state.withRole(new Role.Follower(Optional.empty(), turn.nowMillis));
            return;
        }
        turn.state = turn.state.withRole(new Role.PreCandidate(new TreeSet<>(), askAgainAt(turn), 0));
        sendPreVoteRequests(turn);
        countPreVote(turn, turn.state.self());
    }

    private static long askAgainAt(Turn turn) {
        return turn.nowMillis + turn.state.settings().askAgainMillis();
    }

    private static void sendPreVoteRequests(Turn turn) {
        turn.sendToOtherVoters(new Message.PreVoteRequest(turn.state.term().next(), turn.state.lastPosition()));
    }

    private static void askPreVotersAgain(Turn turn, Role.PreCandidate asking) {
        turn.state = turn.state
                .withRole(new Role.PreCandidate(asking.granted(), askAgainAt(turn), asking.yieldsUntilMillis()));
        sendPreVoteRequests(turn);
    }

    static void onPreVoteRequest(Turn turn, VoterId candidate, Message.PreVoteRequest request) {
        boolean granted = request.term().isAfter(turn.state.term()) && !awaitsSlowVotes(turn, candidate)
                && request.lastEntry().compareTo(turn.state.lastPosition()) >= 0
                && !isLoyalToAnother(turn, candidate);
        if (granted) letGoFirst(turn, candidate, request);
        turn.send(candidate, new Message.PreVoteReply(granted ? request.term() : turn.state.term(), granted));
    }

    /**
     * Two nodes that ask at once would split the votes, and the further apart they are, the more often again. So one
     * goes first. The other waits for its request for votes, but no longer than such a request may take, because the
     * first node may not be getting any answers.
     */
    private static void letGoFirst(Turn turn, VoterId candidate, Message.PreVoteRequest request) {
        if (!(turn.state.role() instanceof Role.PreCandidate asking) || asking.yieldsUntilMillis() != 0) return;
        boolean level = request.lastEntry().equals(turn.state.lastPosition());
        if (level && candidate.compareTo(turn.state.self()) > 0) return;
        long until = turn.nowMillis + Division.quotient(turn.state.settings().electionTimeoutMillis(), 3);
        turn.state = turn.state.withRole(new Role.PreCandidate(asking.granted(), asking.askAgainAtMillis(), until));
    }

    /**
     * A node that has heard its leader lately wants no other, so that a node that was cut off disturbs nobody
     * (dissertation 4.2.3). Not so if that leader's process is gone, or if it is the leader itself that campaigns: its
     * worker was restarted above a primary that runs on (B3).
     */
    private static boolean isLoyalToAnother(Turn turn, VoterId candidate) {
        var state = turn.state;
        return switch (state.role()) {
            case Role.Leader leader -> Lease.hearsMajority(turn, leader);
            case Role.Follower follower -> follower.leader().isPresent()
                    && !follower.leader().get().equals(candidate)
                    && !state.gone().contains(follower.leader().get().node())
                    && turn.nowMillis < expectedUntil(state, follower);
            case Role.PreCandidate _, Role.Candidate _ -> false;
        };
    }

    /** While votes take long, a node that has lost patience would end an election that is about to be won. */
    private static boolean awaitsSlowVotes(Turn turn, VoterId asking) {
        var state = turn.state;
        if (!votesAreSlow(turn) || state.leader().isPresent() || state.role() instanceof Role.PreCandidate)
            return false;
        return state.role() instanceof Role.Candidate || state.ballot().votedFor()
                .filter(it -> !it.equals(asking) && !it.equals(state.self()) && !state.gone().contains(it.node()))
                .isPresent();
    }

    private static boolean votesAreSlow(Turn turn) {
        return turn.state.settings().votingMillis() > turn.state.settings().electionTimeoutMillis();
    }

    /** A leader with a longer setting speaks less often, and its promise lasts longer. */
    private static long expectedUntil(RaftState state, Role.Follower follower) {
        return Math.max(follower.heardAtMillis() + state.settings().silenceMillis(),
                state.promises().toUntilMillis(follower.leader().get().node()));
    }

    static void onPreVoteReply(Turn turn, VoterId from, Message.PreVoteReply reply) {
        if (reply.granted() && reply.term().equals(turn.state.term().next())) countPreVote(turn, from);
    }

    private static void countPreVote(Turn turn, VoterId from) {
        if (!(turn.state.role() instanceof Role.PreCandidate asking)) return;
        var granted = new TreeSet<>(asking.granted());
        if (turn.state.configuration().voters().contains(from)) granted.add(from);
        turn.state = turn.state.withRole(
                new Role.PreCandidate(granted, asking.askAgainAtMillis(), asking.yieldsUntilMillis()));
        boolean won = granted.size() >= turn.state.configuration().majority();
        if (won && turn.nowMillis >= asking.yieldsUntilMillis()) campaign(turn, Optional.empty());
    }

    /** Enters the next term with a vote for itself. The vote counts when it was prepared like any other. */
    static void campaign(Turn turn, Optional<Release> release) {
        var term = turn.state.term().next();
        var role = new Role.Candidate(new TreeMap<>(), new TreeSet<>(), release, askAgainAt(turn));
        turn.state = turn.state
                .withBallot(turn.state.ballot().inTerm(term).votingFor(turn.state.self()), role)
                .withPreparing(Optional.empty());
        waitFor(turn, turn.state.settings().votingMillis());
        if (release.isEmpty()) prepareGrant(turn, release);
        turn.sendToOtherVoters(new Message.VoteRequest(term, turn.state.lastPosition(), release));
        sealAfterOthers(turn);
    }

    /**
     * A candidate that takes over from a running primary seals itself last, or when the others do not answer for a
     * moment. That primary sends WAL until all are sealed, and a standby that got more of it would have to lead
     * instead.
     */
    private static void sealAfterOthers(Turn turn) {
        if (!turn.state.sealsLast() || !(turn.state.role() instanceof Role.Candidate asking)) return;
        for (var voter : turn.state.configuration().voters()) {
            boolean awaited = !voter.equals(turn.state.self()) && !turn.state.gone().contains(voter.node())
                    && !asking.votes().containsKey(voter) && !asking.refused().contains(voter);
            if (awaited) return;
        }
        prepareGrant(turn, asking.release());
    }

    private static void askVotersAgain(Turn turn, Role.Candidate asking) {
        turn.state = turn.state.withRole(
                new Role.Candidate(asking.votes(), asking.refused(), asking.release(), askAgainAt(turn)));
        var request = new Message.VoteRequest(turn.state.term(), turn.state.lastPosition(), asking.release());
        for (var voter : turn.state.configuration().voters()) {
            boolean answered = asking.votes().containsKey(voter) || asking.refused().contains(voter);
            if (!answered && !voter.equals(turn.state.self())) turn.send(voter, request);
        }
    }

    static void onVoteRequest(Turn turn, VoterId candidate, Message.VoteRequest request) {
        var ballot = turn.state.ballot();
        boolean current = request.term().equals(ballot.term());
        boolean voteIsFree = ballot.votedFor().isEmpty() || ballot.votedFor().get().equals(candidate);
        boolean upToDate = request.lastEntry().compareTo(turn.state.lastPosition()) >= 0;
        if (!current || !voteIsFree || !upToDate) {
            turn.send(candidate, new Message.VoteReply(ballot.term(), false, 0, Optional.empty()));
            return;
        }
        if (ballot.votedFor().isEmpty()) {
            if (votesAreSlow(turn) && turn.state.role() instanceof Role.PreCandidate) stepDown(turn);
            turn.state = turn.state.withBallot(ballot.votingFor(candidate), turn.state.role());
            waitFor(turn, turn.state.settings().votingMillis());
        }
        prepareGrant(turn, request.release());
    }

    /** One grant is prepared at a time: a candidate that repeats its request gets the answer that is on its way. */
    private static void prepareGrant(Turn turn, Optional<Release> release) {
        if (turn.state.preparing().isPresent()) return;
        var term = turn.state.term();
        var valid = release.isPresent() && release.get().holdsFor(term) ? release : Optional.<Release>empty();
        turn.state = turn.state.withPreparing(Optional.of(new Preparation(term, valid)));
        turn.put(new Output.PrepareGrant(term));
    }

    /** The node is sealed: only now the vote is said, with what is promised to others at this moment (A5). */
    static void onGrantReady(Turn turn, Input.GrantReady ready) {
        var preparing = turn.state.preparing();
        if (preparing.isEmpty() || !preparing.get().term().equals(ready.term())) return; // of an older term
        turn.state = turn.state.withPreparing(Optional.empty());
        var candidate = turn.state.ballot().votedFor().get();
        long until = turn.state.promises().toOthersUntilMillis(candidate.node(), preparing.get().release());
        if (candidate.equals(turn.state.self())) {
            countVote(turn, candidate, new Grant(ready.attachment(), until));
            return;
        }
        long left = Math.max(0, until - turn.nowMillis);
        turn.send(candidate, new Message.VoteReply(turn.state.term(), true, left, ready.attachment()));
    }

    static void onVoteReply(Turn turn, VoterId from, Message.VoteReply reply) {
        if (!reply.term().equals(turn.state.term())) return; // from an older term
        if (!reply.granted()) {
            onRefusal(turn, from);
            return;
        }
        // Counted from the receipt, the time left is never too short.
        long until = turn.nowMillis + Math.max(0, reply.promisedToOthersMillis());
        countVote(turn, from, new Grant(reply.attachment(), until));
    }

    /** Pre-votes were won, so a refusal means that votes are split: the next round need not wait for a timeout. */
    private static void onRefusal(Turn turn, VoterId from) {
        if (!(turn.state.role() instanceof Role.Candidate asking)) return;
        var refused = FrozenSet.with(asking.refused(), from);
        turn.state = turn.state.withRole(
                new Role.Candidate(asking.votes(), refused, asking.release(), asking.askAgainAtMillis()));
        sealAfterOthers(turn);
        int possible = 0;
        for (var voter : turn.state.configuration().voters()) {
            if (!refused.contains(voter) && !turn.state.gone().contains(voter.node())) possible++;
        }
        long spread = Math.max(1, Division.quotient(turn.state.settings().votingMillis(), 10));
        boolean lost = possible < turn.state.configuration().majority();
        // While it can still win, voters that are sealing themselves get the time for it.
        if (!lost && votesAreSlow(turn)) return;
        hurry(turn, (lost ? 0 : 2 * spread) + turn.randomBelow(spread));
    }

    private static void countVote(Turn turn, VoterId from, Grant grant) {
        switch (turn.state.role()) {
            case Role.Candidate asking -> {
                var votes = FrozenMap.with(asking.votes(), from, grant);
                turn.state = turn.state.withRole(
                        new Role.Candidate(votes, asking.refused(), asking.release(), asking.askAgainAtMillis()));
                if (isElected(turn.state, votes)) lead(turn, votes);
                else sealAfterOthers(turn);
            }
            case Role.Leader leader -> {
                var grants = FrozenMap.with(leader.grants(), from, grant);
                // A majority of later members need not share a voter with those that renewed the old leases.
                boolean sameMembers = turn.state.log().configurationIndex() < leader.firstIndex();
                long over = sameMembers ? othersLeaseOverAt(turn.state, grants) : leader.othersLeaseOverAtMillis();
                turn.state = turn.state.withRole(leader.withGrants(grants, over));
            }
            case Role.Follower _, Role.PreCandidate _ -> {} // given up meanwhile
        }
    }

    /** A candidate needs its own vote, which may come last: a node that could not seal itself must not lead. */
    private static boolean isElected(RaftState state, SortedMap<VoterId, Grant> votes) {
        int counted = 0;
        for (var voter : votes.keySet()) {
            if (state.configuration().voters().contains(voter)) counted++;
        }
        return votes.containsKey(state.self()) && counted >= state.configuration().majority();
    }

    /**
     * When the leases of all earlier leaders have run out. Each of them was renewed by a majority, and any majority of
     * grants holds one of those voters; so the majority with the shortest promises decides, and a grant that arrives
     * late can only bring the moment forward.
     */
    private static long othersLeaseOverAt(RaftState state, SortedMap<VoterId, Grant> grants) {
        var ends = new ArrayList<Long>();
        for (var grant : grants.entrySet()) {
            if (state.configuration().voters().contains(grant.getKey())) {
                ends.add(grant.getValue().othersPromiseOverAtMillis());
            }
        }
        ends.sort(null);
        int majority = state.configuration().majority();
        return ends.size() < majority ? Long.MAX_VALUE : ends.get(majority - 1);
    }

    private static void lead(Turn turn, SortedMap<VoterId, Grant> votes) {
        long firstIndex = turn.state.lastPosition().index() + 1;
        var progress = new TreeMap<VoterId, Progress>();
        for (var member : turn.state.configuration().members()) {
            if (!member.equals(turn.state.self())) progress.put(member, Progress.unknown(firstIndex));
        }
        long over = othersLeaseOverAt(turn.state, votes);
        turn.state = turn.state.withRole(new Role.Leader(
                progress, votes, turn.nowMillis, firstIndex, 0, over, false, Optional.empty(), Pace.LONG));
        Replication.append(turn, new Payload.NoOp());
    }

    /** Leadership ends without a new term: a majority is not heard, or a hand-over with a release failed. */
    static void stepDown(Turn turn) {
        turn.state = turn.state.withRole(new Role.Follower(Optional.empty(), turn.nowMillis));
        waitAnew(turn);
    }
}
