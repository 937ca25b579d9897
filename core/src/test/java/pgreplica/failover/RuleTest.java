package pgreplica.failover;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import pgreplica.base.NodeId;

/** The failover policy as a table: complete, ordered, and every line of it can decide (P4, P7, P11, lesson 39). */
class RuleTest {
    private static final NodeId OTHER = new NodeId("n2");

    /** A leader that has everything it needs to appoint itself; each test takes one thing away. */
    private static final class Given {
        Optional<String> missingFounders = Optional.empty();
        boolean ownTermCommitted = true;
        boolean followsAnotherCluster;
        Optional<String> replacedBy = Optional.empty();
        Optional<NodeId> stillReceiving = Optional.empty();
        Optional<NodeId> handingOverTo = Optional.empty();
        boolean needsRelief;
        boolean servesHere;
        Optional<String> ailment = Optional.empty();
        Optional<NodeId> heir = Optional.empty();
        boolean outdatedPrimaryHere;
        boolean promoting;
        boolean promotionOverdue;
        Optional<String> awaitedReports = Optional.empty();
        Optional<NodeId> recoveringPrimary = Optional.empty();
        boolean paused;
        boolean standsIn;
        Optional<NodeId> returned = Optional.empty();
        int reportsMissing;
        Optional<String> selfObstacle = Optional.empty();
        boolean outranked;
        Optional<NodeId> successor = Optional.empty();
        boolean ahead;
        boolean lossAllowed = true;
        Optional<String> oldData = Optional.empty();
        Optional<NodeId> awaitedPrimary = Optional.empty();
        Optional<NodeId> walSource = Optional.empty();
        Optional<String> barredAhead = Optional.empty();
        Optional<String> missingStandbys = Optional.empty();

        int decidingRule() {
            return Rule.decide(
                    new Facts(missingFounders, ownTermCommitted, followsAnotherCluster, replacedBy, stillReceiving,
                            handingOverTo, needsRelief, servesHere,
                            ailment, heir, outdatedPrimaryHere,
                            promoting, promotionOverdue, awaitedReports, recoveringPrimary, paused, standsIn,
                            returned, reportsMissing, "", selfObstacle, outranked,
                            successor, ahead, "", 0, lossAllowed, oldData, awaitedPrimary, walSource, barredAhead,
                            missingStandbys))
                    .id();
        }
    }

    private record Facts(Optional<String> missingFounders, boolean ownTermCommitted, boolean followsAnotherCluster,
            Optional<String> replacedBy, Optional<NodeId> stillReceiving, Optional<NodeId> handingOverTo,
            boolean needsRelief, boolean servesHere, Optional<String> ailment, Optional<NodeId> heir,
            boolean outdatedPrimaryHere, boolean promoting, boolean promotionOverdue,
            Optional<String> awaitedReports, Optional<NodeId> recoveringPrimary, boolean paused,
            boolean standsIn, Optional<NodeId> returned, int reportsMissing, String wayToReports,
            Optional<String> selfObstacle, boolean outranked, Optional<NodeId> successor,
            boolean ahead, String heldBack, long lossBytes, boolean lossAllowed, Optional<String> oldData,
            Optional<NodeId> awaitedPrimary, Optional<NodeId> walSource, Optional<String> barredAhead,
            Optional<String> missingStandbys) implements View {}

    /** An operator searches the manual for the words that the leader has logged. */
    @Test
    void theManualQuotesTheRulesThatThereAre() throws IOException {
        var manual = Path.of("docs/troubleshooting.md");
        // Maven runs the tests in the module's directory, and those of planted bugs run in the whole one's.
        var page = Files.readString(Files.exists(manual) ? manual : Path.of("..").resolve(manual));
        var quotes = Pattern.compile("`rule (\\d+): ([^`]+)`").matcher(page).results().toList();
        assertThat(quotes).hasSizeGreaterThan(4);
        for (var quote : quotes) {
            assertThat(Rule.ALL).anySatisfy(rule -> {
                assertThat(rule.id()).isEqualTo(Integer.parseInt(quote.group(1)));
                assertThat(rule.why()).matches(Pattern.quote(quote.group(2)).replace("...", "\\E.+\\Q"));
            });
        }
    }

    @Test
    void idsRiseAndAreUnique() {
        var ids = new HashSet<Integer>();
        int before = 0;
        for (var rule : Rule.ALL) {
            assertThat(rule.id()).isGreaterThan(before);
            assertThat(ids.add(rule.id())).isTrue();
            before = rule.id();
        }
    }

    @Test
    void theLastRuleMatchesAlwaysAndAppoints() {
        assertThat(new Given().decidingRule()).isEqualTo(140);
    }

    @Test
    void everyRuleCanDecide() {
        var deciding = new HashSet<Integer>();
        for (var situation : situations()) deciding.add(situation.decidingRule());
        for (var rule : Rule.ALL) assertThat(deciding).as("rule " + rule.id()).contains(rule.id());
    }

    @Test
    void anUnhealthyPrimaryGoesOnServingWithoutAHealthyStandby() {
        var given = new Given();
        given.servesHere = true;
        given.ailment = Optional.of("its disk does not take writes");
        assertThat(given.decidingRule()).isEqualTo(30);
    }

    /** B16: pausing stops what happens by itself, and takes nothing from the primary that is there. */
    @Test
    void whileFailoverIsPausedThePrimaryHereIsNotLeft() {
        for (var situation : situations()) {
            situation.paused = true;
            situation.servesHere = true;
            if (situation.decidingRule() > 25) assertThat(situation.decidingRule()).isEqualTo(30);
        }
    }

    @Test
    void whileFailoverIsPausedAnOverduePromotionIsNotHandedOver() {
        var overdue = situations().get(4);
        assertThat(overdue.decidingRule()).isEqualTo(50);
        overdue.paused = true;
        assertThat(overdue.decidingRule()).isEqualTo(60);
    }

    @Test
    void nothingIsDecidedBeforeAnEntryOfTheTermIsCommitted() {
        for (var situation : situations()) {
            situation.ownTermCommitted = false;
            assertThat(situation.decidingRule()).isEqualTo(10);
        }
    }

    private static List<Given> situations() {
        var all = new java.util.ArrayList<Given>();
        for (int i = 0; i < 28; i++) all.add(new Given());
        all.get(23).oldData = Optional.of("n2 has less");
        all.get(23).selfObstacle = Optional.of("it lacks WAL");
        all.get(24).awaitedPrimary = Optional.of(OTHER);
        all.get(0).ownTermCommitted = false;
        all.get(1).missingFounders = Optional.of("n3");
        all.get(2).servesHere = true;
        all.get(3).outdatedPrimaryHere = true;
        all.get(4).promoting = true;
        all.get(4).promotionOverdue = true;
        all.get(4).successor = Optional.of(OTHER);
        all.get(5).promoting = true;
        all.get(6).awaitedReports = Optional.of("no report from n3 yet");
        all.get(7).recoveringPrimary = Optional.of(OTHER);
        all.get(8).reportsMissing = 1;
        all.get(9).outranked = true;
        all.get(10).selfObstacle = Optional.of("Postgres is starting");
        all.get(10).successor = Optional.of(OTHER);
        all.get(11).selfObstacle = Optional.of("Postgres is starting");
        all.get(12).lossAllowed = false;
        all.get(14).handingOverTo = Optional.of(OTHER);
        all.get(15).servesHere = true;
        all.get(15).needsRelief = true;
        all.get(16).servesHere = true;
        all.get(16).ailment = Optional.of("its disk does not take writes");
        all.get(16).heir = Optional.of(OTHER);
        all.get(17).reportsMissing = 1;
        all.get(17).ahead = true;
        all.get(17).successor = Optional.of(OTHER);
        all.get(18).standsIn = true;
        all.get(19).standsIn = true;
        all.get(19).returned = Optional.of(OTHER);
        all.get(20).followsAnotherCluster = true;
        all.get(21).stillReceiving = Optional.of(OTHER);
        all.get(22).replacedBy = Optional.of("the other cluster has taken over");
        all.get(25).walSource = Optional.of(OTHER);
        all.get(26).barredAhead = Optional.of("n2");
        all.get(26).reportsMissing = 1;
        all.get(27).missingStandbys = Optional.of("n2");
        return all;
    }
}
