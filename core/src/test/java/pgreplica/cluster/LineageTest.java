package pgreplica.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** B15: a cluster's id says which clusters were given up for it. */
class LineageTest {
    private static final String LOST = "8e4fffeabb110e59";

    @Test
    void aClusterIsGivenUpForThoseThatComeAfterIt() {
        var next = Lineage.successor(LOST, "1f");
        var afterThat = Lineage.successor(next, "2a");
        assertThat(Lineage.isGivenUpFor(LOST, next)).isTrue();
        assertThat(Lineage.isGivenUpFor(LOST, afterThat)).isTrue();
        assertThat(Lineage.isGivenUpFor(next, afterThat)).isTrue();
    }

    @Test
    void aClusterIsNotGivenUpForAnyOther() {
        var next = Lineage.successor(LOST, "1f");
        assertThat(Lineage.isGivenUpFor(next, LOST)).isFalse();
        assertThat(Lineage.isGivenUpFor(LOST, LOST)).isFalse();
        assertThat(Lineage.isGivenUpFor(next, Lineage.successor(LOST, "1f2"))).as("another survivor's").isFalse();
        assertThat(Lineage.isGivenUpFor(LOST, "")).isFalse();
    }

    @Test
    void anEmptyClusterIdIsNeverGivenUp() {
        assertThat(Lineage.isGivenUpFor("", Lineage.successor("", "1f"))).isFalse();
    }
}
