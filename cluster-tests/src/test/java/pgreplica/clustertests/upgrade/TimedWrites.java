package pgreplica.clustertests.upgrade;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;

import pgreplica.clustertests.support.Machine;
import pgreplica.clustertests.support.OnMachines;
import pgreplica.clustertests.support.Speed;
import pgreplica.harness.Await;

/** README's application on one of three hosts. It notes each acknowledged row, with the millisecond of its insert. */
public record TimedWrites(OnMachines hosts, Machine client) {
    /** Less than an election timeout, so an upgrade cannot hide an unplanned failover in it. */
    private static final Duration NOISE = Speed.limit(Duration.ofMillis(800));
    private static final String PSQL = "/usr/lib/postgresql/15/bin/psql -XqAt"
            + " 'postgresql://app:app-password@db1,db2,db3/app?target_session_attrs=read-write&connect_timeout=2'";

    public interface Steps {
        void follow() throws IOException;
    }

    public TimedWrites start() throws IOException {
        ask("create table orders (id uuid default gen_random_uuid(),"
                + " at bigint default 1000 * extract(epoch from clock_timestamp()))");
        Files.writeString(hosts.home.resolve("shared/writer"), hosts.filledIn("while sleep 0.02; do " + PSQL
                + " <<'END'\ninsert into orders default values returning id, at \\watch 0.02\nEND\ndone\n"));
        hosts.asPostgres(client, ": >/tmp/acknowledged; setsid -f sh /shared/writer >>/tmp/acknowledged 2>/dev/null");
        awaitAnother();
        return this;
    }

    public String ask(String query) {
        return hosts.awaitOutput(client, PSQL + " -c \"" + query + "\"");
    }

    /** Follows the steps of an upgrade, and then restarts the upgraded cluster once more. */
    public void pauseNoLongerThanInARestart(Steps upgrade) throws IOException {
        long upgrading = longestPauseIn(upgrade);
        long restarting = longestPauseIn(this::restartAll);
        System.out.printf("writes paused for %d ms in the upgrade, and for %d ms in a rolling restart%n", upgrading,
                restarting);
        assertThat(upgrading).as(hosts::logs).isLessThan(restarting + NOISE.toMillis());
    }

    /** Returns when the former primary streams, which restarts after the call. */
    public void restartAll() {
        var former = primary();
        hosts.asPostgres(former, "psql -c 'SELECT pg_replica.restart(all_servers => true)'");
        hosts.awaitOutput(former, "psql -XAtc 'select state from pg_replica.status()' | grep -x streaming");
        var next = primary();
        Await.condition("both standbys could take over", LIMIT, () -> hosts
                .awaitOutput(next, "psql -XAtc 'select count(*) from pg_replica.members() where can_take_over'")
                .equals("2"), hosts::logs);
    }

    public Machine primary() {
        var name = ask("show pg_replica.node_name");
        return hosts.machines.stream().filter(host -> host.name().equals(name)).findFirst().orElseThrow();
    }

    public void noneIsLost() {
        awaitAnother();
        var acknowledged = acknowledged();
        assertThat(ask("table orders").lines()).containsAll(acknowledged);
    }

    private long longestPauseIn(Steps steps) throws IOException {
        int before = acknowledged().size();
        steps.follow();
        awaitAnother();
        var times = acknowledged().stream().skip(before - 1).mapToLong(row -> Long.parseLong(row.split("\\|")[1]))
                .toArray();
        long longest = 0;
        for (int i = 1; i < times.length; i++) longest = Math.max(longest, times[i] - times[i - 1]);
        return longest;
    }

    private List<String> acknowledged() {
        return hosts.asPostgres(client, "cat /tmp/acknowledged").lines().filter(row -> row.matches(".*\\|\\d{13}"))
                .toList();
    }

    private void awaitAnother() {
        int before = acknowledged().size();
        Await.condition("the application writes", LIMIT, () -> acknowledged().size() > before, hosts::logs);
    }
}
