package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.SyncWish;
import pgreplica.node.message.SyncWish.Mode;

/** check() names the setting that keeps commits from being in one zone alone. */
class TwoZonesTest {
    private static List<String> row(Mode mode, int standbys, String... zones) {
        var cluster = new SmallCluster(zones.length, _ -> zones.length, new SyncWish(mode, standbys));
        cluster.run(8000);
        for (int i = 0; i < zones.length; i++) cluster.give("n" + (i + 1), new Event.ZoneConfigured(zones[i]));
        cluster.run(4000);
        return cluster.last("n2", Action.Publish.class, publish -> publish.page() == Action.Page.SETTLED).orElseThrow()
                .tables().getLast().rows().stream().filter(row -> row.getFirst().equals("pg_replica.zone")).findAny()
                .orElseThrow();
    }

    private static String text(Mode mode, int standbys, String... zones) {
        return String.join(" | ", row(mode, standbys, zones));
    }

    @Test
    void theNumberIsThatOfTheDataNodesInTheLargestZone() {
        assertThat(text(Mode.QUORUM, 0, "a", "a", "a", "b", "b")).contains("false", "can lack acknowledged commits",
                "pg_replica.sync_standbys = 3,");
        assertThat(text(Mode.QUORUM, 3, "a", "a", "a", "a", "b")).contains("false", "pg_replica.sync_standbys = 4,");
        assertThat(text(Mode.QUORUM_AVAILABLE, 0, "b", "a", "b")).contains("false", "pg_replica.sync_standbys = 2,");
        assertThat(text(Mode.OFF, 0, "a", "a", "b")).contains("sync_standbys = 2 and a pg_replica.sync_mode");
    }

    @Test
    void twoZonesThatBothHaveEachCommitAreNoProblem() {
        assertThat(text(Mode.QUORUM_AVAILABLE, 3, "a", "a", "a", "b", "b")).contains("true", "take over by hand");
    }

    @Test
    void theSettingIsNotNamedWhereItDoesNotHelp() {
        assertThat(text(Mode.QUORUM, 0, "a", "a", "a")).contains("false").doesNotContain("sync_standbys");
        assertThat(text(Mode.QUORUM, 3, "a", "a", "a", "b", "c")).contains("false", "Move a node")
                .doesNotContain("sync_standbys");
        assertThat(row(Mode.QUORUM, 0, "a", "a", "b", "b", "c")).endsWith("true", "", "");
    }
}
