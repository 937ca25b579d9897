package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;

/** The role does what the inventory says, or says what it left. */
@Tag("cluster")
@Tag("long")
@Timeout(1800)
class AnsibleInventoryTest extends OnAnsibleHosts {
    @Test
    @Guards(P11)
    void aCheckLeavesFreshHostsAlone() throws IOException {
        asRoot(machines.get(1), "pg_dropcluster --stop 15 main && rm /lib/systemd/system/postgresql*.service"
                + " && systemctl daemon-reload && userdel postgres"
                + " && dpkg --remove --force-depends python3-apt python3-psycopg2");
        addSetting(printedYaml(2).strip());

        assertThat(succeeds(command("Change the cluster", 0))).contains("restarts and joins")
                .doesNotContain("changed=0");

        for (var host : machines) assertThat(asRoot(host, "dpkg --list")).doesNotContain("pg-replica");
    }

    @Test
    @Guards(P11)
    void aRuleIsRevokedWhileAHostIsDown() throws IOException {
        createClusterByHand();
        var db1 = machines.getFirst();
        var db2 = machines.get(1);
        aRunSaysWhatItLeaves();
        var started = startTimes();
        takeDown(db2);
        edit("pg_replica_hba:", "pg_replica_hba: []");
        addSetting("shared_buffers: 64MB");

        // Twice, because a second play has the variables that the first one has registered.
        asRoot(control, "sed -n '/^- name/,$p' packaging/ansible/cluster.yml >/tmp/play"
                + " && cat /tmp/play >>packaging/ansible/cluster.yml");
        assertThat(play(playbook, HOST_UNREACHABLE))
                .contains("There is no answer from db2", "waits for a rolling restart")
                .doesNotContainPattern("failed=[1-9]");

        assertThat(List.of(sql(db1, APP_RULES), sql(control, APP_RULES))).containsOnly("0");
        asRoot(db2, "systemctl start postgresql@15-main");
        awaitOutput(db2, "psql -XAtc \"" + APP_RULES + "\" | grep -x 0");
        assertThat(startTimes()).contains(started.getFirst(), started.getLast());
    }

    @Test
    @Guards(P11)
    void theVariablesOfOneHostDoNotCountWhenItIsThePrimary() throws IOException {
        createClusterByHand();
        sql(control, "select pg_replica.switchover('db3')");
        Await.condition("two standbys stream from db3", LIMIT, () -> isWhole(control), this::logs);
        sql(control, "call pg_replica.set('pg_replica.sync_mode', 'quorum')");
        var before = sql(control, "table pg_replica.settings order by name");
        edit("    db3:\n", """
                    db3:
                      pg_replica_sync_mode: "off"
                      pg_replica_hba: [host all reports all scram-sha-256]
                      pg_replica_settings: {jit: false}
                      pg_replica_address: moved.example
                """);

        assertThat(succeeds(playbook))
                .contains("different values of pg_replica_sync_mode", "different values of pg_replica_hba",
                        "different values of jit", "The node db3 stays at db3:5432, not moved.example:5432")
                .doesNotContain("The node db1 stays");

        assertThat(sql(control, "table pg_replica.settings order by name")).isEqualTo(before);
    }

    private void aRunSaysWhatItLeaves() throws IOException {
        var db1 = machines.getFirst();
        sql(db1, "call pg_replica.set('jit', 'off')");
        // The cluster has the value of db2, as if that had been the primary at the last run.
        sql(db1, "call pg_replica.set('effective_cache_size', '2GB')");
        addSetting("effective_cache_size: \"{{ inventory_hostname[-1] }}GB\"");
        edit("      - host app", "#     - host app");
        edit("    db3:", "#   db3:");
        // An empty package stands for another major version.
        for (var host : machines.subList(0, 2)) asRoot(host, """
                cd /tmp && mkdir -p next/DEBIAN &&
                printf 'Package: postgresql-99\\nVersion: 1\\nArchitecture: all\\n' >next/DEBIAN/control &&
                dpkg-deb --build next && dpkg --install next.deb
                """);

        assertThat(succeeds(playbook + " -e pg_replica_postgresql_version=99"))
                .contains("To revoke them all: pg_replica_hba: []", "The setting jit is not in the inventory",
                        "different values of effective_cache_size", "The node db3 is not in the inventory",
                        "The cluster stays on PostgreSQL " + version)
                .doesNotContain("different values of work_mem");

        assertThat(onAll(APP_RULES)).containsOnly("1");
        assertThat(onAll("show effective_cache_size")).containsOnly("2GB");
        edit("#   db3:", "    db3:");
    }
}
