package pgreplica.jdbc;

import java.lang.ref.WeakReference;
import java.net.InetSocketAddress;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Properties;
import java.util.Set;

import org.postgresql.Driver;

/** The driver's properties for one connection of the application. They include the password. */
final class Settings {
    private final Properties properties = new Properties();
    private final Set<String> nodes = new LinkedHashSet<>();
    /** The driver also looks in the application's class loader for the plugins that the properties name. */
    private final WeakReference<ClassLoader> plugins = new WeakReference<>(
            Thread.currentThread().getContextClassLoader());

    Settings(Properties given) {
        for (var name : given.stringPropertyNames()) properties.setProperty(name, given.getProperty(name));
        var hosts = get("PGHOST").split(",", -1);
        var ports = get("PGPORT").split(",", -1);
        for (int i = 0; i < hosts.length; i++) {
            int port = Integer.parseInt(ports[i]);
            // An IPv6 address has many spellings. Parsing it gives the one that a socket reports.
            nodes.add(nodeAt(hosts[i].contains(":")
                    ? new InetSocketAddress(hosts[i], port)
                    : InetSocketAddress.createUnresolved(hosts[i], port)));
        }
    }

    /** Host and port, as in a URL. */
    static String nodeAt(InetSocketAddress address) {
        var host = address.getHostString();
        return (host.contains(":") ? "[" + host + "]" : host) + ":" + address.getPort();
    }

    Set<String> nodes() {
        return nodes;
    }

    /** Connections with equal keys can share their probes. */
    List<Object> key() {
        return List.of(nodes, get("PGDBNAME"), get("user"));
    }

    boolean asksForPrimary() {
        return Set.of("primary", "master").contains(get("targetServerType"));
    }

    boolean acceptsAnyNode() {
        return Set.of("", "any", "preferPrimary").contains(get("targetServerType"));
    }

    int connectTimeoutMillis() {
        return 1000 * Integer.parseInt(properties.getProperty("connectTimeout", "10"));
    }

    /** Logs in to one node, whatever its role, with the application's credentials and TLS settings. */
    Connection logIn(String node) throws SQLException {
        var login = new Properties();
        login.putAll(properties);
        login.keySet().removeAll(Set.of("PGHOST", "PGPORT", "socketFactory", "replication"));
        // The driver logs this URL, so the password must stay in the properties.
        var url = "jdbc:postgresql://" + node + "/" + URLEncoder.encode(get("PGDBNAME"), StandardCharsets.UTF_8)
                + "?targetServerType=any&ApplicationName=pg-replica-jdbc&preferQueryMode=simple&autosave=never"
                + "&loginTimeout=0&connectTimeout=2&socketTimeout=3";
        var thread = Thread.currentThread();
        var own = thread.getContextClassLoader();
        thread.setContextClassLoader(plugins.get());
        try {
            return new Driver().connect(url, login);
        } finally {
            thread.setContextClassLoader(own);
        }
    }

    private String get(String name) {
        return properties.getProperty(name, "");
    }
}
