package pgreplica.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.rejoin.PlayedNode.VERSION;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import pgreplica.base.SharedNumbers.Refusal;

/** A tablespace comes to where this node had it, or one that the source has dropped, and to no other place in use. */
class PlacesTest {
    private static final String FILE = "/" + VERSION + "/1";
    private static final String COPY = "/pg_replica.clone.n1";

    private PlayedNode node;

    @BeforeEach
    void begin(@TempDir Path home) throws IOException {
        node = new PlayedNode(home);
        node.link("pg_tblspc/16384", node.home.resolve("one"));
        node.disk.put("../one" + FILE, "old");
        node.disk.put("../two" + FILE, "another server's");
    }

    private String at(String place) {
        return node.home.resolve(place).toString();
    }

    private void nothingIsTouched() throws IOException {
        assertThat(node.read("../one" + FILE)).isEqualTo("old");
        assertThat(node.read("../two" + FILE)).isEqualTo("another server's");
        for (var place : List.of("one", "two")) assertThat(Path.of(at(place) + COPY)).doesNotExist();
    }

    @Test
    void aNewTablespaceTakesThePlaceOfADroppedOne() throws IOException {
        node.answers.put("pg_tablespace", List.of("16400", "f", at("one")));
        assertThat(node.fails("rewind")).contains("only a clone");
        nothingIsTouched();
        node.succeeds("clone");
        assertThat(node.read("../one" + FILE)).isEqualTo("new");
        assertThat(Files.readSymbolicLink(node.disk.data.resolve("pg_tblspc/16400"))).hasToString(at("one"));
        assertThat(Path.of(at("one") + COPY)).doesNotExist();
    }

    @Test
    void aLinkedPlaceWinsOverTheSources() throws IOException {
        node.answers.put("pg_tablespace", List.of("16384", "f", at("two")));
        node.succeeds("clone");
        assertThat(node.read("../one" + FILE)).isEqualTo("new");
        assertThat(node.read("../two" + FILE)).isEqualTo("another server's");
    }

    @Test
    void noOtherPlaceIsTaken() throws IOException {
        node.answers.put("pg_tablespace", List.of("16400", "f", at("two")));
        assertThat(node.fails("clone")).contains("belongs to no tablespace of this node");
        node.answers.put("pg_tablespace", List.of("16400", "f", at("one"), "16384", "f", at("three")));
        assertThat(node.fails("clone")).contains("cannot both be at", "link another directory at pg_tblspc/16400");
        node.answers.put("pg_tablespace", List.of("16384", "t", at("one")));
        assertThat(node.fails("clone")).contains("is linked in this node's pg_tblspc, too");
        nothingIsTouched();
    }

    @Test
    void behindTheLinksOfFreshDataIsNothingOfItsOwn() throws IOException {
        node.disk.put(Layout.CONTROL, PlayedNode.control(true, 16384));
        node.answers.put("pg_tablespace", List.of("16400", "f", at("one")));
        assertThat(node.fails("clone")).contains("belongs to no tablespace of this node");
        node.answers.remove("pg_tablespace");
        node.succeeds("clone");
        nothingIsTouched();
    }

    @Test
    void aRewindSeesOnlyTheTablespace() throws IOException {
        node.disk.put("../one/lost+found/x", "own");
        node.answers.put("pg_tablespace", List.of("16384", "f", at("one")));
        node.programs.put("pg_rewind", arguments -> {
            var link = Layout.REWIND + "/pg_tblspc/16384";
            assertThat(node.read(link + FILE)).isEqualTo("old");
            assertThat(node.read(link + "/lost+found/x")).isEqualTo("nothing");
            node.disk.put(link + FILE, "new");
            return node.pgRewind(arguments);
        });
        node.succeeds("rewind");
        assertThat(node.read("../one" + FILE)).isEqualTo("new");
        assertThat(node.read("pg_tblspc/16384/lost+found/x")).isEqualTo("own");
    }

    /** Clients may hold all sessions of the source. */
    @Test
    void aCloneAsksInAWalSender() {
        node.refuses = "pg_replica_rewind";
        node.answers.put("pg_tablespace", List.of("16384", "f", at("one")));
        node.succeeds("clone");
    }

    @Test
    void aSourceThatDoesNotTellItsTablespacesIsWaitedFor() throws IOException {
        node.refuses = "replication='database'";
        node.fails("clone");
        assertThat(node.refusal).isEqualTo(Refusal.DENIED);
        nothingIsTouched();
    }
}
