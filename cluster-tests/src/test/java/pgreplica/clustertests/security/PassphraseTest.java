package pgreplica.clustertests.security;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SlowWork;
import pgreplica.harness.Cluster;

/** Passwords in the settings do not reach other users of the machine. */
@Tag("cluster")
class PassphraseTest {
    /** The password file is of no use here, so the clone succeeds only if pg_basebackup has got the password. */
    @Test
    @Guards(P12)
    @Tag("turn")
    void aCloneShowsNoPasswordInTheListOfProcesses() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var source = cluster.awaitPrimary();
            var node = cluster.others(source).getFirst();
            var password = cluster.blueprint().passwords().replication();
            // Files that only the primary has: no standby gives the copy.
            source.sql("copy (select 1) to program 'cat >/dev/null; truncate -s 100M nothing'");
            node.stop();
            node.wipeState();
            Files.writeString(node.files().passfile(), "*:*:*:replicator:wrong\n");
            node.reconfigure(Map.of("pg_replica.conninfo_options", "sslpassword=Phrase password=" + password));
            SlowWork.startHeldClone(node, source);
            var commands = ProcessHandle.of(node.postmaster().orElseThrow()).orElseThrow().descendants()
                    .map(process -> process.info().commandLine().orElse("")).toList();
            SlowWork.letCloneGoOn(source);
            assertThat(String.join("\n", commands)).contains("pg_basebackup", "--dbname=").doesNotContain("Phrase",
                    password);
            node.awaitStreaming(LIMIT);
        }
    }
}
