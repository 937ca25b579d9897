package pgreplica.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.rejoin.PlayedNode.FORKED;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.base.SharedNumbers.Step;
import pgreplica.instance.CloneMethod;

/** After a rewind and after a clone a data directory has what the source has, and the node's own files as they were. */
class SwapTest {
    private PlayedNode node;

    @BeforeEach
    void begin(@TempDir Path home) throws IOException {
        node = new PlayedNode(home);
    }

    /** The source has these files, too. */
    private void sourceHas(List<String> names) {
        for (var program : List.of("pg_rewind", "pg_basebackup")) {
            var played = node.programs.get(program);
            var data = program.equals("pg_rewind") ? Layout.REWIND : Layout.CLONE;
            node.programs.put(program, arguments -> {
                boolean good = played.run(arguments);
                for (var name : names) node.disk.put(data + "/" + name, "new");
                return good;
            });
        }
    }

    private void hasTheSourcesData() throws IOException {
        for (var name : List.of("PG_VERSION", "base/1/1", "global/1", "pg_xact/0000")) {
            assertThat(node.read(name)).as(name).isEqualTo("new");
        }
        assertThat(node.read("pg_wal/" + FORKED)).isEqualTo("nothing");
        for (var work : List.of(Layout.REWIND, Layout.CLONE)) {
            assertThat(node.disk.data.resolve(work)).doesNotExist();
            assertThat(node.disk.data.resolve("pg_wal/" + work)).doesNotExist();
        }
    }

    /** An error must not pass for "there is no such file": the directory would be left behind, and then removed. */
    @ParameterizedTest
    @ValueSource(strings = {"rewind", "clone"})
    void oneErrorOfTheDiskLosesNothing(String work, @TempDir Path homes) throws IOException {
        int questions = 0;
        do {
            node = new PlayedNode(Files.createDirectory(homes.resolve("n" + questions)));
            node.disk.questionsBeforeError = questions++;
            // As the core has it: data that is half rewound is replaced by a clone.
            if (!node.attempt(work) && node.step == Step.REWINDING) continue;
            if (!node.failure.isEmpty()) node.succeeds(work);
            hasTheSourcesData();
        } while (node.disk.questionsBeforeError < 0);
        assertThat(questions).isGreaterThan(20);
    }

    /** Whichever question to the disk ends an attempt, the next one goes on, and the tables never come back half. */
    @Test
    void aCloneInPlaceRemovesTheTablesFirstAndGoesOnAfterEachError(@TempDir Path homes) throws IOException {
        int questions = 0;
        do {
            node = new PlayedNode(Files.createDirectory(homes.resolve("n" + questions)));
            node.method = CloneMethod.IN_PLACE;
            node.programs.put("pg_basebackup", arguments -> {
                assertThat(node.read("base/1/1")).isEqualTo("nothing");
                return node.pgBasebackup(arguments);
            });
            node.disk.questionsBeforeError = questions++;
            if (!node.attempt("clone")) {
                if (node.step == Step.ORDERED) assertThat(node.read("base/1/1")).isEqualTo("old");
                node.succeeds("clone");
            }
            hasTheSourcesData();
        } while (node.disk.questionsBeforeError < 0);
        assertThat(questions).isGreaterThan(20);
    }

    @ParameterizedTest
    @ValueSource(strings = {"rewind", "clone"})
    void ownFilesStay(String work) throws IOException {
        var owned = List.of("conf.d/10.conf", "only comments.conf", "guests", "two words", "keys/server.key",
                "fetch.sh", "log/today", "postgresql.auto.conf", ".pgpass", "pg_wal/dump.sql", "pg_wal/lost+found/x");
        for (var name : owned) node.disk.put(name, "own");
        node.disk.put("node.conf", "# include 'unused'\ninclude_dir = 'conf.d'\nINCLUDE 'only comments.conf' # so\n");
        node.disk.put("access.conf", "host all @guests,@\"" + node.disk.data + "/two words\" 10.0.0.0/8 md5\n");
        node.disk.put("unused", "old");
        node.settings.put("config_file", node.disk.data + "/node.conf");
        node.settings.put("hba_file", node.disk.data + "/access.conf");
        node.settings.put("ssl_key_file", "keys/server.key");
        node.settings.put("restore_command", "./fetch.sh %f %p");
        node.settings.put("log_directory", "log");
        sourceHas(owned);
        sourceHas(List.of("unused"));
        node.succeeds(work);
        hasTheSourcesData();
        for (var name : owned) assertThat(node.read(name)).as(name).isEqualTo("own");
        assertThat(node.read("unused")).isEqualTo("new");
    }

    @ParameterizedTest
    @ValueSource(strings = {"rewind", "clone"})
    void directoriesOfExtensionsAreTheSources(String work) throws IOException {
        node.link("elsewhere", node.home.resolve("disk"));
        for (var name : List.of("extension/1", "extension/gone", "elsewhere/1", "backup.sh"))
            node.disk.put(name, "old");
        sourceHas(List.of("extension/1", "elsewhere/1"));
        node.succeeds(work);
        assertThat(node.read("extension/1")).isEqualTo("new");
        assertThat(node.read("extension/gone")).isEqualTo("nothing");
        assertThat(node.read("../disk/1")).isEqualTo("old");
        assertThat(node.read("backup.sh")).isEqualTo("old");
    }

    @ParameterizedTest
    @ValueSource(strings = {"rewind", "clone"})
    void mountedDirectoriesStay(String work) throws IOException {
        for (var name : List.of("pg_wal", "base", "pg_xact")) {
            node.disk.mounts.add(node.disk.data.resolve(name));
            node.disk.put(name + "/lost+found/x", "own");
        }
        node.succeeds(work);
        hasTheSourcesData();
        assertThat(node.read("pg_wal/lost+found/x")).isEqualTo("own");
    }

    @Test
    void aRewindLeavesADirectoryThatAServerCanBeginToStartIn() throws IOException {
        node.programs.put("pg_rewind", _ -> false);
        node.fails("rewind");
        assertThat(node.disk.data.resolve("base")).isEmptyDirectory();
        assertThat(node.read("PG_VERSION")).isEqualTo("old");
        assertThat(Files.exists(node.disk.data.resolve(Layout.CONTROL))).isTrue();
        assertThat(node.read("pg_replica.identity")).isEqualTo("nothing");
        node.succeeds("clone");
        hasTheSourcesData();
    }

    @ParameterizedTest
    @ValueSource(strings = {"rewind", "clone"})
    void filesOfOthersStayBehindLinksAndMountPoints(String work) throws IOException {
        node.link("dumps", node.home.resolve("disk"));
        node.link("pg_stat_tmp", node.home.resolve("ram"));
        for (var name : List.of("mounted", "exports/nfs", "key")) node.disk.mounts.add(node.disk.data.resolve(name));
        var others = List.of("../disk/daily/monday", "../ram/1", "mounted/monday", "exports/nfs/monday", "key");
        for (var name : others) node.disk.put(name, "own");
        var common = List.of("dumps/daily/tuesday", "mounted/tuesday", "exports/tuesday");
        for (var name : common) node.disk.put(name, "old");
        sourceHas(Stream.concat(common.stream(), Stream.of("key")).toList());
        node.succeeds(work);
        hasTheSourcesData();
        for (var name : others) assertThat(node.read(name)).as(name).isEqualTo("own");
        assertThat(node.read("dumps/daily/tuesday")).isEqualTo("old");
        assertThat(node.read("mounted/tuesday")).isEqualTo("old");
        assertThat(node.read("exports/tuesday")).isEqualTo("new");
    }
}
