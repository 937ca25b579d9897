package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;

import java.io.IOException;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Machine;

/** The section "TLS" of ansible.md. A certificate is recognized by its organization. */
@Tag("cluster")
@Tag("long")
@Timeout(1800)
class AnsibleTlsTest extends OnAnsibleHosts {
    private static final String NEW_CERTIFICATE = "openssl req -x509 -newkey ec -pkeyopt group:P-256 -nodes";

    @BeforeEach
    void makeCertificates() throws IOException {
        asRoot(control, NEW_CERTIFICATE + " -subj /CN=CA -keyout ca.key -out ca.crt");
        for (var host : machines) {
            asRoot(host, "install -m 644 ca.crt /etc/ssl/nodes.crt");
            issue(host, host.name(), "first");
        }
    }

    @Test
    @Guards({P11, P12})
    void thePrintedInventoryMakesTheChoicesOfTheReadme() throws IOException {
        inventory = printedInventory();

        succeeds(playbook);

        assertThat(onAll("show pg_replica.http_listen")).containsOnly("*:8008");
        replicationIsEncrypted();
    }

    /** The founder has a certificate that the inventory does not name, db2 has Debian's, and the witness none. */
    @Test
    @Guards({P11, P12})
    void noVariableIsNeededAndACertificateThatIsThereStays() throws IOException {
        var configure = "set -e; set_to() { pg_conftool 15 main set \"$@\"; }; set_to ssl on;"
                + " set_to ssl_cert_file /etc/ssl/%s; set_to ssl_key_file /etc/ssl/%s; pg_ctlcluster 15 main reload";
        asRoot(machines.get(1), "cd /etc/ssl && mv db2.crt ssl-cert-snakeoil.pem && mv db2.key ssl-cert-snakeoil.key");
        asRoot(machines.get(0), configure.formatted("db1.crt", "db1.key"));
        asRoot(machines.get(1), configure.formatted("ssl-cert-snakeoil.pem", "ssl-cert-snakeoil.key"));
        asRoot(machines.get(2),
                "sed -i '/^ssl/d' /etc/postgresql/15/main/postgresql.conf; pg_ctlcluster 15 main reload");
        edit("    db3:\n", printedYaml(1).replace("true", "y"));
        edit("    pg_replica_settings:\n", "    pg_replica_encrypt: false\n    pg_replica_settings:\n");

        assertThat(succeeds(playbook)).containsOnlyOnce("pg_replica_encrypt: false has no effect");

        assertThat(states()).endsWith("db3 witness");
        assertThat(onAll("select regexp_replace(current_setting('ssl_cert_file'), '.*/', '')"))
                .containsExactly("db1.crt", "tls.pem", "tls.pem");
        replicationIsEncrypted();
        anotherRunChangesNothing();
    }

    private void replicationIsEncrypted() {
        assertThat(sql(primary(), "select bool_and(ssl) from pg_stat_replication join pg_stat_ssl using (pid)"))
                .isEqualTo("t");
    }

    @Test
    @Guards(P11)
    void aNewClusterWithAWitnessVerifiesItsNodesAndChangesWhileItsStandbyIsDown() throws IOException {
        addSetting(printedYaml(2).strip());
        edit("    db3:\n", printedYaml(1));
        succeeds(playbook);
        nodesVerifyEachOther("first");
        anotherRunChangesNothing();

        var db1 = machines.getFirst();
        takeDown(machines.get(1));
        issue(db1, "db1", "second");
        // The witness lacks these files, and needs them only with conninfo_options.
        asRoot(db1, "cd /etc/ssl && mv db1.crt second-db1.crt && mv db1.key second-db1.key");
        inventory = inventory.replace("/etc/ssl/{{", "/etc/ssl/second-{{");
        edit("pg_replica.conninfo_options:", "#");
        edit("pg_replica_hba:\n", "pg_replica_hba: []\n#");

        assertThat(play(playbook, HOST_UNREACHABLE))
                .contains("The setting pg_replica.conninfo_options is not in the inventory")
                .doesNotContainPattern("failed=[1-9]");

        serves(db1, "second");
        assertThat(sql(db1, APP_RULES)).isEqualTo("0");
    }

    @Test
    @Guards(P11)
    void aRunningClusterGetsCertificatesAndRenewsThem() throws IOException {
        addSetting(printedYaml(2).strip());
        createClusterByHand();
        wrongFilesChangeNothing();
        for (var host : machines) issue(host, host.name(), "first");

        succeeds(playbook);

        nodesVerifyEachOther("first");
        assertThat(promotions()).as("the founding and one switchover").isEqualTo(2);
        assertThat(primary().attempt("postgres", "/",
                "psql -c \"call pg_replica.set('ssl_cert_file', '/etc/ssl/nodes.crt')\"").output())
                .contains("to change certificate and key together", "and then reload");
        var started = startTimes();
        for (var host : machines) issue(host, host.name(), "renewed");

        succeeds(playbook);

        nodesVerifyEachOther("renewed");
        assertThat(startTimes()).isEqualTo(started);
    }

    private void wrongFilesChangeNothing() throws IOException {
        issue(machines.get(1), "another", "first");
        asRoot(control, "cat ca.key >/etc/ssl/db3.key");
        assertThat(fails(playbook)).contains("db2.crt is not for db2", "db3.key is not the key of");
        assertThat(onAll("select count(*) from pg_file_settings where setting ~ '^/etc/ssl/db'")).containsOnly("0");
    }

    private void issue(Machine host, String commonName, String organization) {
        asRoot(host, NEW_CERTIFICATE + """
                 -CA ca.crt -CAkey ca.key -subj /O=%2$s/CN=%3$s -keyout %1$s.key -out %1$s.crt &&
                install -g ssl-cert -m 640 %1$s.key %1$s.crt /etc/ssl
                """.formatted(host.name(), organization, commonName));
    }

    private void nodesVerifyEachOther(String organization) {
        assertThat(onAll("show pg_replica.conninfo_options")).allMatch(it -> it.contains("verify-full"));
        assertThat(onAll("select type from pg_hba_file_rules"
                + " where user_name = array[current_setting('pg_replica.replication_user')]")).containsOnly("hostssl");
        replicationIsEncrypted();
        for (var host : machines) serves(host, organization);
    }

    private void serves(Machine host, String organization) {
        assertThat(asRoot(host, "openssl s_client -starttls postgres -connect localhost:5432 </dev/null"))
                .containsPattern("subject=O ?= ?" + organization);
    }
}
