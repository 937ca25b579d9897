package pgreplica.clustertests.install;

import static pgreplica.harness.Await.LIMIT;

import java.util.List;

import pgreplica.clustertests.support.Machine;
import pgreplica.clustertests.support.OnMachines;
import pgreplica.harness.Await;

/**
 * The HAProxy of a site with Patroni, and a client that writes through one of its ports and reads through the other.
 */
final class BehindHaproxy {
    /** These take longer than HAProxy needs to notice a failed check, and than a cycle of Patroni. */
    private static final int ROUNDS = 12;
    private static final String LISTENER = """
            listen %1$s
                bind 127.0.0.1:%2$d
                timeout connect 5s
                timeout check 5s
                timeout client 30s
                timeout server 30s
                option httpchk OPTIONS /%1$s
                http-check expect status 200
                default-server inter 1s fall 3 rise 2 on-marked-down shutdown-sessions
                server db1 db1:5432 check port 8008
                server db2 db2:5432 check port 8008
                server db3 db3:5432 check port 8008
            """;
    private static final String CLIENT = """
            ask() { psql -qX -o /dev/null -h 127.0.0.1 -p $1 -U client -c "$2" postgres; }
            while sleep 0.5; do
                ask 5000 'insert into ledger values (0)' &&
                    ask 5001 'select 1 / pg_is_in_recovery()::int' && echo served
            done >>/tmp/proxied 2>&1
            """;

    private final OnMachines site;
    private final Machine host;

    BehindHaproxy(OnMachines site, Machine host) {
        this.site = site;
        this.host = host;
        host.run("root", "/", "touch /tmp/proxied");
        start("proxy", "haproxy -db -f", LISTENER.formatted("primary", 5000) + LISTENER.formatted("replica", 5001));
        start("proxy-client", "sh", CLIENT);
    }

    private void start(String unit, String program, String file) {
        host.run("root", "/tmp", "cat >" + unit + " <<'END'\n" + file + "END\n"
                + "systemd-run --quiet --unit " + unit + " " + program + " /tmp/" + unit);
    }

    /** Waits for so many rounds in a row without an error, from now on. */
    void awaitServed() {
        int before = said().size();
        Await.condition("the clients behind HAProxy are served", LIMIT, () -> {
            var said = said();
            return said.size() >= before + ROUNDS && said.reversed().stream().limit(ROUNDS).allMatch("served"::equals);
        }, () -> said() + site.logs());
    }

    List<String> failures() {
        return said().stream().filter(line -> !line.equals("served")).toList();
    }

    void stop() {
        host.run("root", "/", "systemctl stop proxy-client proxy");
    }

    private List<String> said() {
        return host.run("root", "/", "cat /tmp/proxied").lines().toList();
    }
}
