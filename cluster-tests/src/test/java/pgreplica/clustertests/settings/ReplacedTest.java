package pgreplica.clustertests.settings;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.settings.SharedSettingsTest.allNotices;
import static pgreplica.clustertests.settings.SharedSettingsTest.awaitValue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** set() says what it replaces, and ALTER SYSTEM that it changes one node. */
@Tag("cluster")
class ReplacedTest {
    private static final String APP = "hostssl app app 10.0.0.0/24 scram-sha-256";
    private static final String LDAP = "host app staff 10.0.0.0/24 ldap";
    private static final String OPTIONS = " \"ldapbindpasswd=a #Sesame\" ldapserver=localhost ldapbasedn=a";

    @Test
    @Guards({P11, P12})
    @Tag("essential")
    void theCallerLearnsAllThatIsReplacedAndTheLogNoSecret() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(2).start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standby = cluster.others(primary).getFirst();
            primary.sql("create extension if not exists pg_replica");
            assertThat(allNotices(standby, "alter system set work_mem = '7MB'"))
                    .containsExactly("00000 ALTER SYSTEM changes \"work_mem\" only on node " + standby);
            assertThat(allNotices(standby, "alter system reset port")).isEmpty();

            // PostgreSQL logs a new value at its reload, so the mark comes after that.
            primary.sql("alter system set archive_cleanup_command = 'true Sesame'");
            primary.sql("select pg_reload_conf()");
            primary.awaitLog("Sesame", 0, LIMIT);
            long mark = primary.logMark();
            tellsValues(primary, standby);
            tellsRules(primary, standby);
            assertThat(primary.logSince(mark)).doesNotContain("Sesame").contains(
                    "the former value of work_mem was '64MB'",
                    "set(archive_cleanup_command) called by role", "shared rules:\n\t" + APP + "\n\t" + LDAP + "\n");
            answersOnAHardenedServer(primary, standby);
        }
    }

    private static void tellsValues(Node primary, Node standby) throws IOException, SqlFailure {
        var there = ", '" + standby + "'";
        assertThat(replaced(primary, "'work_mem', '8MB'" + there))
                .containsExactly("00000 the former value of work_mem on " + standby + " was '7MB'");
        assertThat(replaced(primary, "'work_mem', '64MB'"))
                .containsExactly("00000 the former value of work_mem on " + primary + " was '4MB'");
        assertThat(replaced(primary, "'work_mem', '64MB'")).isEmpty();
        assertThat(replaced(primary, "'work_mem', NULL" + there)).singleElement().asString().endsWith("was '8MB'");
        assertThat(replaced(primary, "'Work_Mem', NULL"))
                .containsExactly("00000 the former value of work_mem was '64MB'");
        awaitValue(List.of(primary, standby), "work_mem", "4MB");

        standby.sql("alter system set temp_buffers = '77MB'");
        standby.sql("select pg_reload_conf()");
        awaitValue(List.of(standby), "temp_buffers", "77MB");
        assertThat(replaced(primary, "'temp_buffers', '9MB'")).containsExactly(
                "00000 the former value of temp_buffers on " + primary + " was '8MB'",
                "00000 the former value of temp_buffers on " + standby + " was '77MB'");
        assertThat(replaced(primary, "'archive_command', 'true'")).singleElement().asString().endsWith("was ''");
        assertThat(replaced(primary, "'search_path', 'public'")).singleElement().asString().contains("$user");

        assertThat(replaced(primary, "'archive_cleanup_command', NULL")).isEmpty();
        assertThat(replaced(primary, "'archive_cleanup_command', 'true'")).singleElement().asString()
                .endsWith("was 'true Sesame'");
        try (var session = Session.open(primary.superuser("postgres"), LIMIT)) {
            assertThatThrownBy(() -> session.query("call pg_replica.set('work_mem', 'lots')", LIMIT))
                    .hasMessageContaining("refused");
            assertThat(session.notices()).as("of a call that has changed nothing").isEmpty();
        }
    }

    private static void tellsRules(Node primary, Node standby) throws IOException, SqlFailure {
        assertThat(replaced(primary, "'pg_hba.conf', '" + APP + " # Sesame'")).isEmpty();
        var readme = String.join("\n", Recipe.blocksIn("../README.md", "Let another user in").getFirst());
        assertThat(Exec.attempt(primary.command("psql", "-X", "-h", primary.files().socket().toString(), "-p",
                String.valueOf(primary.spec().port()), "-d", "postgres"), Map.of(), readme).output())
                .contains(standby + ": in effect").doesNotContain("taken away");
        assertThat(standby.sql("select user_name from pg_hba_file_rules where address = '10.0.0.0'").column(0))
                .containsExactly("{app}", "{reader}");

        var both = "'pg_hba.conf', '" + APP.replace(" ", "\t ") + "\r\n\n" + LDAP + "\\\n" + OPTIONS + "'";
        assertThat(replaced(primary, both)).containsExactly(
                "01000 set() has taken away these shared rules:\n" + APP.replace("app app", "app reader"));
        assertThat(replaced(primary, "'pg_hba.conf', '" + APP + "', '" + standby + "'"))
                .containsExactly(
                        "01000 set() has taken away these shared rules on " + standby + ":\n" + LDAP + OPTIONS);
        assertThat(replaced(primary, "'pg_hba.conf', NULL")).singleElement().asString().endsWith(LDAP + OPTIONS);
    }

    private static void answersOnAHardenedServer(Node primary, Node standby) throws IOException, SqlFailure {
        try (var session = Session.open(primary.superuser("postgres"), LIMIT)) {
            session.query("set client_min_messages = error", LIMIT);
            session.query("call pg_replica.set('jit_above_cost', '1e7')", LIMIT);
            assertThat(session.notices()).contains("00000 " + standby + ": in effect");
            session.query("alter system set jit = off", LIMIT);
            assertThat(session.notices().getLast()).contains("only on node " + primary);
            session.query("select pg_replica.connection_string('jdbc')", LIMIT);
            assertThat(session.notices().getLast()).contains("JDBC driver does not notice");
            assertThatThrownBy(() -> session.query("call pg_replica.set('jit', 'maybe')", LIMIT));

            primary.sql("set pg_replica.allow_unlogged = on; create unlogged table scratch ()");
            session.query("select pg_replica.pause()", LIMIT);
            assertThat(session.notices().getLast()).contains("empties the unlogged tables");
            assertThat(session.query("show client_min_messages", LIMIT).single()).isEqualTo("error");
        }
    }

    /** What the call says besides the nodes' answers, while the log takes all notices. */
    private static List<String> replaced(Node primary, String arguments) throws IOException, SqlFailure {
        try (var session = Session.open(primary.superuser("postgres"), LIMIT)) {
            session.query("set log_min_messages = notice; set log_min_error_statement = panic", LIMIT);
            session.query("call pg_replica.set(" + arguments + ")", LIMIT);
            return session.notices().stream().filter(it -> !it.matches("(?s)\\d+ n\\d: .*")).toList();
        }
    }
}
