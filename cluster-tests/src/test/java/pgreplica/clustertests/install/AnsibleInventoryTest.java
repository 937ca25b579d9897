package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.io.IOException;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.support.Guards;

/** The role does what the inventory says, or says what it left. */
@Tag("cluster")
@Tag("long")
@Timeout(1800)
class AnsibleInventoryTest extends OnAnsibleHosts {
    private static final int HOST_UNREACHABLE = 4;
    private static final String RULES = "select count(*) from pg_hba_file_rules where user_name = '{app}'";

    @Test
    @Guards(P11)
    void aRuleIsRevokedWhileAHostIsDown() throws IOException {
        createClusterByHand();
        var db1 = machines.getFirst();
        var db2 = machines.get(1);
        sql(db1, "call pg_replica.set('jit', 'off')");
        edit("      - host app", "#     - host app");
        assertThat(succeeds(playbook)).contains("To revoke them all: pg_replica_hba: []",
                "The setting jit is not in the inventory");
        assertThat(onAll(RULES)).containsOnly("1");
        var started = startTimes();
        asRoot(db2, "systemctl stop ssh postgresql@15-main");
        // Ansible keeps its connections open for a minute.
        asRoot(control, "rm -f ~deploy/.ansible/cp/*");
        edit("pg_replica_hba:", "pg_replica_hba: []");
        addSetting("shared_buffers: 64MB");

        // Twice, because a second play has the variables that the first one has registered.
        asRoot(control, "sed -n '/^- name/,$p' packaging/ansible/cluster.yml >/tmp/play"
                + " && cat /tmp/play >>packaging/ansible/cluster.yml");
        assertThat(play(playbook, HOST_UNREACHABLE))
                .contains("There is no answer from db2", "waits for a rolling restart")
                .doesNotContainPattern("failed=[1-9]");

        assertThat(List.of(sql(db1, RULES), sql(control, RULES))).containsOnly("0");
        asRoot(db2, "systemctl start postgresql@15-main");
        awaitOutput(db2, "psql -XAtc \"" + RULES + "\" | grep -x 0");
        assertThat(startTimes()).contains(started.getFirst(), started.getLast());
    }
}
