package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.util.List;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Machine;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.run.Exec;

/**
 * An upgrade between two of Debian's minor releases, by the role and by the recipe that the role follows. Each write
 * has a new session, which loads PL/pgSQL for a trigger.
 */
@Tag("cluster")
@Tag("long")
@Timeout(1800)
class AnsibleMinorUpgradeTest extends OnAnsibleHosts {
    private String newest;

    @BeforeEach
    void startOldClusterAndWrites() throws IOException {
        var releases = root.resolve("build/minor-releases");
        assumeTrue(Files.isDirectory(releases), "apt does not offer two minor releases");
        Exec.run(List.of("cp", "-r", releases.toString(), shared.toString()));
        var versions = Files.readAllLines(releases.resolve("versions"));
        newest = versions.getLast();
        for (var host : machines) asRoot(host, """
                set -e
                echo 'deb [trusted=yes] file:/shared/minor-releases ./' >/etc/apt/sources.list
                rm -f /var/lib/man-db/auto-update
                apt-get update
                apt-get install -y --allow-downgrades postgresql-%s=%s
                """.formatted(version, versions.getFirst()));
        createClusterByHand();
        assertThat(onAll("show server_version")).allMatch(it -> it.contains(versions.getFirst()));
        asPostgres(machines.getFirst(), """
                psql -d app -c "set role app; create table orders (id uuid default gen_random_uuid(), node text);
                    create function stamp() returns trigger language plpgsql
                        as 'begin new.node := current_setting(''pg_replica.node_name''); return new; end';
                    create trigger stamp before insert on orders for each row execute function stamp()"
                """);
        // libpq does not try the next host if a standby stops in the middle of a login, also without pg_replica.
        // Only such a login is repeated, once and at once.
        Files.writeString(shared.resolve("writer"), filledIn("""
                write() {
                    /usr/lib/postgresql/15/bin/psql -XqAtc 'insert into orders default values returning node, id' \\
                        'postgresql://app:app-password@db1,db2,db3/app?target_session_attrs=read-write'
                }
                cut_login='port 5432 failed: (server closed the connection|FATAL:  terminating connection)'
                while sleep 0.5; do
                    write 2>/tmp/error || { cat /tmp/error >&2; grep -qE "$cut_login" /tmp/error && write; } ||
                        echo failed
                done
                """));
        asPostgres(control, "setsid -f sh /shared/writer >/tmp/writes 2>/tmp/errors");
        awaitAnotherWrite();
    }

    @Test
    @Guards(P11)
    void byTheRole() throws IOException {
        edit("  vars:\n", "  vars:\n    pg_replica_packages: [postgresql-" + version + "=" + newest + "]\n");
        addSetting("shared_buffers: 64MB");
        var started = startTimes();
        assertThat(succeeds(playbook + " -e pg_replica_restart=false"))
                .contains("The upgrade of the packages on db1, db2, db3 waits");
        assertThat(startTimes()).isEqualTo(started);

        succeeds(playbook);

        assertThat(onAll("show shared_buffers")).containsOnly("64MB");
        onlyOneSwitchoverFailedWrites();
    }

    @Test
    @Guards(P11)
    void byTheManual() throws IOException {
        var recipes = Recipe.in("upgrades.md", "Minor upgrades of PostgreSQL");
        for (var standby : machines.subList(1, 3)) follow(recipes.get(0), standby);
        follow(recipes.get(1), machines.getFirst());
        follow(recipes.get(0), machines.getFirst());
        onlyOneSwitchoverFailedWrites();
    }

    private void follow(Recipe recipe, Machine host) {
        for (var step : recipe.steps()) {
            var command = filledIn(step.command());
            step.until().ifPresentOrElse(
                    wanted -> Await.condition(command + " says " + wanted, LIMIT,
                            () -> host.attempt("root", "/", command).output().strip().equals(wanted), this::logs),
                    () -> asRoot(host, command));
        }
    }

    private void onlyOneSwitchoverFailedWrites() {
        awaitAnotherWrite();
        var errors = asPostgres(control, "cat /tmp/errors");
        assertThat(errors).doesNotContain("could not load library");
        assertThat(onAll("show server_version")).allMatch(it -> it.contains(newest));
        assertThat(promotions()).as("the founding and one switchover").isEqualTo(2);
        assertThat(asPostgres(control, "cut -d'|' -f1 /tmp/writes | uniq | xargs")).as(errors)
                .matches("db1 (failed )?db[23]");
        var acknowledged = acknowledged();
        assertThat(asPostgres(primary(), "psql -d app -XAtc 'select node, id from orders'").lines())
                .containsAll(acknowledged);
    }

    private List<String> acknowledged() {
        return asPostgres(control, "cat /tmp/writes").lines().filter(line -> line.startsWith("db")).toList();
    }

    private void awaitAnotherWrite() {
        int before = acknowledged().size();
        Await.condition("the application writes", LIMIT, () -> acknowledged().size() > before, this::logs);
    }
}
