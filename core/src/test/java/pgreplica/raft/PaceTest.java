package pgreplica.raft;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import pgreplica.base.Term;

/** The lease is short while clients commit, and never longer than the promises that cover it. Guards P2. */
class PaceTest {
    private static final long LONG_PROMISE = Sample.SETTINGS.promiseMillis();
    private static final long SHORT_PROMISE = 304;

    /** A leader whose clients have committed for so long that its last long lease is over. */
    private static Voter busy() {
        var voter = Voter.leading(3);
        for (int round = 0; round < 10; round++) voter.feed(new Input.CommitsSeen()).pass(100).answer(2);
        return voter;
    }

    private static long asked(Voter voter) {
        return ((Message.AppendRequest) voter.sentTo(2).getLast()).promiseMillis();
    }

    private static Voter answer(Voter voter, long sentAt) {
        return voter.hear(2, new Message.AppendReply(voter.state.term(), true, 2, sentAt));
    }

    @Test
    void theLeaseIsShortUntilTwoElectionTimeoutsAfterTheLastCommit() {
        var voter = busy().feed(new Input.CommitsSeen());
        for (int round = 0; round < 20; round++) {
            assertThat(asked(voter.pass(100))).isEqualTo(SHORT_PROMISE);
            assertThat(voter.answer(2).state.leaseUntilMillis()).isEqualTo(voter.now + 300);
        }
        assertThat(asked(voter.pass(100))).isEqualTo(LONG_PROMISE);
        assertThat(voter.answer(2).state.leaseUntilMillis()).isEqualTo(voter.now + 800);
    }

    @Test
    void anAnswerCountsByWhatItsHeartbeatAskedFor() {
        var voter = busy().feed(new Input.CommitsSeen());
        for (int round = 0; round < 19; round++) voter.pass(100).answer(2);
        long sentAt = voter.pass(100).now;
        voter.now += 10;
        assertThat(answer(voter, sentAt).state.leaseUntilMillis()).isEqualTo(sentAt + 300);
    }

    @Test
    void aHeartbeatOfTheMillisecondInWhichThePaceChangesCountsAsShort() {
        var voter = busy();
        long late = voter.pass(100).now;
        assertThat(asked(voter.pass(160))).isEqualTo(SHORT_PROMISE);
        answer(voter, late);
        assertThat(voter.answer(2).state.leaseUntilMillis()).isEqualTo(voter.now + 300);
        assertThat(asked(voter.feed(new Input.CommitsSeen()).pass(100))).isEqualTo(LONG_PROMISE);
    }

    @Test
    void slowAnswersKeepTheLeaseLong() {
        var voter = Voter.leading(3);
        for (int round = 0; round < 30; round++) {
            long sentAt = voter.pass(100).now;
            assertThat(asked(voter)).isEqualTo(LONG_PROMISE);
            voter.now += 151;
            answer(voter, sentAt).feed(new Input.CommitsSeen());
        }
    }

    @Test
    void oneSlowVoterOfThreeDoesNot() {
        var voter = busy();
        voter.hear(3, new Message.AppendReply(voter.state.term(), true, 2, voter.now - 500));
        assertThat(asked(voter.pass(100))).isEqualTo(SHORT_PROMISE);
    }

    @Test
    void aLeaseThatRanOutStaysLongForTenElectionTimeouts() {
        var voter = busy().pass(300).answer(2);
        for (int round = 0; round < 100; round++) {
            assertThat(asked(voter.feed(new Input.CommitsSeen()).pass(100))).isEqualTo(LONG_PROMISE);
            voter.answer(2);
        }
        assertThat(asked(voter.feed(new Input.CommitsSeen()).pass(100))).isEqualTo(SHORT_PROMISE);
    }

    @Test
    void theFirstRoundOfATermAndAGroupOfTwoAskForLongPromises() {
        assertThat(asked(Voter.elected(3).feed(new Input.CommitsSeen()).pass(100))).isEqualTo(LONG_PROMISE);
        assertThat(asked(Voter.leading(2).feed(new Input.CommitsSeen()).pass(100))).isEqualTo(LONG_PROMISE);
    }

    private static Voter promise(Voter voter, long millis) {
        return voter.hear(2, new Message.AppendRequest(new Term(2), Sample.at(2, 2), List.of(), 2, 77, millis));
    }

    @Test
    void aChangeOfPaceWritesNothing() {
        var voter = Voter.following(3);
        voter.now += LONG_PROMISE;
        assertThat(promise(voter, SHORT_PROMISE).notSent()).isEmpty();
        assertThat(promise(voter, LONG_PROMISE).notSent()).isEmpty();
    }

    /** A4. The leader has a longer election timeout than the voter. */
    @Test
    void aLongPromiseStaysStoredWhileItOutlastsTheShortOnes() {
        var voter = promise(Voter.following(3), 4849);
        voter.now += 600;
        assertThat(promise(voter, 1819).state.ballot().promisedMillis()).isEqualTo(4849);
        voter.now += 2430;
        assertThat(promise(voter, 1819).state.ballot().promisedMillis()).isEqualTo(1819);
    }
}
