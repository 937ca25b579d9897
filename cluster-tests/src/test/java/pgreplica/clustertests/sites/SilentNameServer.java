package pgreplica.clustertests.sites;

import java.io.IOException;
import java.net.BindException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

import pgreplica.clustertests.support.Habits;
import pgreplica.harness.Cluster;
import pgreplica.harness.Launch;
import pgreplica.harness.Node;

/** A hosts file for the servers of a cluster, and a name server that never answers about any other name. */
final class SilentNameServer implements AutoCloseable {
    private static final int NAME_SERVICE = 53;

    private final Cluster cluster;
    private final Map<String, String> addresses = new LinkedHashMap<>();
    private String shared = "";
    private final Path hosts;
    private final DatagramSocket silent;

    SilentNameServer(Cluster cluster, Launch launch) throws IOException {
        this.cluster = cluster;
        silent = listen();
        hosts = file("hosts", "");
        var resolver = file("resolv.conf", "nameserver " + silent.getLocalAddress().getHostAddress() + "\n");
        var order = file("nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\n");
        for (var node : cluster.nodes()) {
            addresses.put(node.name(), node.spec().host());
            node.launchedBy(new Launch(launch.inside(), server -> {
                var command = new ArrayList<>(List.of("unshare", "--mount", "--propagation", "slave", "sh", "-c",
                        """
                                mount --bind $1 /etc/hosts && mount --bind $2 /etc/resolv.conf &&
                                    mount --bind $3 /etc/nsswitch.conf && shift 3 && exec "$@"
                                """,
                        "sh",
                        hosts.toString(), resolver.toString(), order.toString()));
                command.addAll(server);
                return command;
            }));
            node.reconfigure(Map.of("pg_replica.nodes", list()));
        }
        write();
    }

    /** Another run of this test may do so at this moment, so each takes an address of its own. */
    private static DatagramSocket listen() throws IOException {
        for (int last = 1;; last++) {
            try {
                var address = InetAddress.getByName("127.0.9." + last);
                return new DatagramSocket(new InetSocketAddress(address, NAME_SERVICE));
            } catch (BindException taken) {
                if (last == 254) throw taken;
            }
        }
    }

    private Path file(String name, String text) throws IOException {
        return Files.writeString(cluster.nodes().getFirst().files().home().resolve(name), text);
    }

    /** The value for pg_replica.nodes. */
    String list() {
        return Habits.listed(cluster, spec -> spec.name() + ".test");
    }

    /** Writes the hosts file in place, because the file is mounted and not its name. */
    private void write() throws IOException {
        var text = new StringBuilder("127.0.0.1 localhost\n");
        addresses.forEach((name, address) -> text.append(address).append(' ').append(name).append(".test\n"));
        if (!shared.isEmpty())
            addresses.keySet().forEach(name -> text.append(shared).append(' ').append(name).append(".test\n"));
        Files.writeString(hosts, text);
    }

    void forget() throws IOException {
        Files.writeString(hosts, "");
    }

    void remember() throws IOException {
        write();
    }

    /** Gives all names this address, too. */
    void alsoAt(String address) throws IOException {
        shared = address;
        write();
    }

    void move(Node node, String address) throws IOException {
        addresses.put(node.name(), address);
        write();
        node.reconfigure(Map.of("pg_replica.nodes", list(), "pg_replica.priority", "200",
                "listen_addresses", address, "pg_replica.listen_addresses", address));
    }

    @Override
    public void close() {
        silent.close();
    }
}
