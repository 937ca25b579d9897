package pgreplica.clustertests.clients;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;

import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Blueprint;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.NodeSpec;
import pgreplica.harness.Pool;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.run.Ports;

/**
 * Clients and proxies with the settings that the manual prints, and the addresses of one cluster. Each writes its name
 * into the table "orders" every 50 ms.
 */
public final class PrintedClients implements AutoCloseable {
    static final String JAVA_README = "../clients/java/README.md";
    static final String PYTHON_README = "../clients/python/README.md";

    /** Which of our libraries a client uses. */
    enum Library {
        NONE, JAVA, NODE
    }

    public static final int SECONDS = 1800;
    private static final String NODE = System.getProperty("pgreplica.node");
    private static final Path RECIPES = Path.of(System.getProperty("user.dir")).resolveSibling("clients/recipes");
    private static final String TRANSACTION_POOL = "PgBouncer without errors";
    private static final String DRIVERS = System.getProperty("pgreplica.drivers");

    private final Cluster cluster;
    /**
     * For measurements only the clients with the Java library use TLS: all log in at once, on the nodes' processors.
     */
    private final boolean measures;
    private final Path directory;
    private final String password;
    private final List<Integer> ports;
    private final List<String> names = new ArrayList<>();
    private final List<Process> programs = new ArrayList<>();
    private final List<HikariDataSource> pools = new ArrayList<>();
    private final ScheduledExecutorService threads = Executors.newScheduledThreadPool(4);

    public PrintedClients(Cluster cluster) throws IOException {
        this(cluster, true);
    }

    PrintedClients(Cluster cluster, boolean measures) throws IOException {
        this.cluster = cluster;
        this.measures = measures;
        directory = Files.createTempDirectory(cluster.blueprint().home(), "clients");
        Account.forServers().own(directory);
        password = cluster.blueprint().passwords().application();
        ports = Ports.reserve(4, cluster.blueprint().home());
    }

    static boolean areInstalled() {
        return DRIVERS != null && Pool.isInstalled() && Exec.attempt(List.of("sh", "-c", "command -v haproxy")).ok();
    }

    /** Returns the names of the clients. The database needs the extension. */
    List<String> start(Library... libraries) throws IOException {
        if (measures) Jdbc.offerTls(cluster);
        for (var library : libraries) {
            switch (library) {
                case NONE -> startWithoutLibrary();
                case JAVA -> startWithJavaLibrary();
                case NODE -> startWithNodePool();
            }
        }
        return names;
    }

    private void startWithoutLibrary() throws IOException {
        startHaproxy();
        startBehindHaproxy();
        pgbouncerWithoutErrors();
        var libpq = withAddresses(blocks("libpq: psql, psycopg").getFirst());
        python("libpq", libpq);
        python("libpq with tcp_user_timeout=500", libpq + "&tcp_user_timeout=500");
        for (var name : List.of("sqlalchemy", "django"))
            client(name, "env", urlFor(name), DRIVERS, "python3", RECIPES + "/with_" + name + ".py");
        client("rails", DRIVERS, "ruby", "-e", withLists(Files.readString(RECIPES.resolve("with_rails.rb"))));
        client("pgx", "env", urlFor("pgx"), System.getProperty("pgreplica.pgx"));
        pdo();
        var without = blocks(JAVA_README, "JDBC without the library");
        hikari("JDBC with socketTimeout=3", without.get(1) + sslmode("disable"), without.get(2));
    }

    /** Returns the names of all clients so far. */
    List<String> startBehindHaproxy() throws IOException {
        python("HAProxy", withAddresses(blocks("proxies.md", "Clients of HAProxy").getFirst()));
        pgbouncer("PgBouncer behind HAProxy", blocks("proxies.md", "PgBouncer").stream()
                .map(block -> block.replace("5000", ports.getFirst().toString())).toList(), ports.get(1));
        asyncpg(withAddresses(blocks(PYTHON_README, "asyncpg without the library").getFirst()));
        hikari("JDBC through HAProxy", blocks(JAVA_README, "JDBC without the library").getFirst() + sslmode("disable"),
                "");
        if (NODE != null) postgresJs();
        return List.copyOf(names);
    }

    private void startWithJavaLibrary() throws IOException {
        jdbc(blocks("JDBC").get(3) + sslmode("require"));
        hikari("HikariCP", blocks("JDBC").get(3) + sslmode("require"), "");
        spring();
    }

    /** Starts the clients of docs/virtual-address.md, and returns their names. */
    List<String> startOnVirtualAddress(String addressAndPort) throws IOException {
        var printed = blocks("virtual-address.md", "Clients of a virtual IP address").stream()
                .map(block -> block.replace("10.0.0.100", addressAndPort)).toList();
        python("libpq", printed.getFirst());
        asyncpg(printed.get(1));
        return List.copyOf(names);
    }

    /** Starts a program as {@link HttpLibrariesTest} has them, and returns the names of its writers. */
    List<String> startWriters(String driver, List<String> program) throws IOException {
        var command = new ArrayList<>(List.of("env", "PYTHONDONTWRITEBYTECODE=1", urlFor(driver)));
        command.addAll(program);
        run(driver, command);
        var log = directory.resolve(driver + ".log").toString();
        var line = Await.value("the program names its writers", LIMIT,
                () -> Exec.attempt(List.of("sed", "-n", "s/^writers //p", log)).output().lines().findFirst(),
                this::logs);
        return List.of(line.split(" "));
    }

    private String sslmode(String mode) {
        return measures ? "&sslmode=" + mode : "";
    }

    private String urlFor(String driver) {
        return "CLUSTER_URL=" + cluster.awaitPrimary()
                .sql("app", "select pg_replica.connection_string('" + driver + "')").single().replace("://", "://app@");
    }

    private void client(String name, String... program) throws IOException {
        run(name, List.of(program));
        names.add(name);
    }

    private void asyncpg(String printed) throws IOException {
        client("asyncpg", DRIVERS, "python3", "-uc", """
                import asyncio, asyncpg, socket
                async def main() -> None:
                %s
                    while True:
                        try:
                            await pool.execute("INSERT INTO orders VALUES ('asyncpg')")
                        except Exception as error:
                            print(repr(error))
                        await asyncio.sleep(0.05)
                asyncio.run(main())""".formatted(printed.indent(4)));
    }

    private void pdo() throws IOException {
        client("pdo", DRIVERS, "php", "-n", "-d", "extension=pdo", "-d", "extension=pdo_pgsql", "-r", """
                $password = getenv("PGPASSWORD");
                for (;; usleep(50000)) {
                    try {
                        %s
                        for (;; usleep(50000)) $pdo->exec("INSERT INTO orders VALUES ('pdo')");
                    } catch (PDOException $error) {
                        echo $error->getMessage(), PHP_EOL;
                    }
                }""".formatted(withLists(blocks("PHP").getFirst())));
    }

    private void spring() throws IOException {
        var properties = write("application.properties",
                withAddresses(blocks(JAVA_README, "Spring Boot").getFirst()) + "\n"
                        + blocks(Payers.PAGE, "Java").get(1));
        var libraries = Files.readString(Path.of(System.getProperty("pgreplica.spring"))).strip();
        client("Spring Boot", System.getProperty("java.home") + "/bin/java", "-XX:TieredStopAtLevel=1", "-cp",
                libraries + ":" + Path.of("target/test-classes").toAbsolutePath(),
                "org.springframework.boot.SpringApplication", "--spring.config.location=file:" + properties,
                "--spring.datasource.hikari.data-source-properties.sslmode=" + (measures ? "require" : "prefer"),
                "--spring.main.sources=org.springframework.boot.jdbc.autoconfigure.DataSourceAutoConfiguration,"
                        + SpringWriter.class.getName());
    }

    private void startWithNodePool() throws IOException {
        if (NODE == null) return;
        client("pg", "env", urlFor("node"), "node", NODE + "/test/writers.js");
        names.addAll(List.of("knex", "kysely", "drizzle", "prisma", "prisma7"));
    }

    private void postgresJs() throws IOException {
        // A bug of this driver can end its process, so the manual asks for a supervisor.
        var supervisor = "trap 'kill $!; exit' TERM; while :; do \"$@\" & wait $!; done";
        client("postgres.js", "env", "-C", NODE, "sh", "-c", supervisor, "-", "node", "--input-type=module", "-e", """
                import { setTimeout } from 'node:timers/promises';
                import postgres from 'postgres';
                %s
                for (;; await setTimeout(50)) {
                    await sql`INSERT INTO orders VALUES ('postgres.js')`.catch((error) => console.log(`${error}`));
                }""".formatted(withAddresses(blocks("../clients/node/README.md", "Postgres.js").getFirst())));
    }

    void python(String name, String url) throws IOException {
        var loop = "import itertools, random, sys, time\nimport psycopg\nURL, order = sys.argv[1:]\n"
                + blocks("libpq: psql, psycopg").get(1);
        if (name.equals(TRANSACTION_POOL))
            loop = loop.replace("autocommit=True", "autocommit=True, prepare_threshold=None");
        var parts = loop.split("(?m)^(?=for )", 2);
        var script = write(name + ".py", parts[0] + "while True:\n" + parts[1].indent(4) + "    time.sleep(0.05)\n");
        run(name, List.of(DRIVERS, "python3", script.toString(), url, name));
        names.add(name);
    }

    /** One connection, without a pool. */
    private void jdbc(String url) {
        var _ = threads.scheduleWithFixedDelay(() -> {
            try (var connection = DriverManager.getConnection(withAddresses(url), Blueprint.APPLICATION, password);
                    var statement = connection.createStatement()) {
                for (;; TimeUnit.MILLISECONDS.sleep(50)) statement.executeUpdate("insert into orders values ('JDBC')");
            } catch (SQLException | InterruptedException _) {
                // The application connects again, until close() ends it.
            }
        }, 0, 50, TimeUnit.MILLISECONDS);
        names.add("JDBC");
    }

    private void hikari(String name, String url, String printed) throws IOException {
        var settings = new Properties();
        settings.load(new StringReader(printed));
        var config = new HikariConfig(settings);
        config.setJdbcUrl(withAddresses(url));
        config.setUsername(Blueprint.APPLICATION);
        config.setPassword(password);
        var pool = new HikariDataSource(config);
        pools.add(pool);
        var _ = threads.scheduleWithFixedDelay(() -> {
            try (var connection = pool.getConnection(); var statement = connection.createStatement()) {
                statement.executeUpdate("insert into orders values ('" + name + "')");
            } catch (SQLException _) {
                // The application does nothing about an error but to try again.
            }
        }, 0, 50, TimeUnit.MILLISECONDS);
        names.add(name);
    }

    /** Each idle connection of a pool can cost time after a fault. */
    void awaitFullPools() {
        Await.condition("HikariCP has ten connections", LIMIT,
                () -> pools.stream().allMatch(pool -> pool.getHikariPoolMXBean().getTotalConnections() == 10),
                cluster::describe);
    }

    /** Returns its port. */
    public int startHaproxy() throws IOException {
        return runHaproxy(blocks("proxies.md", "HAProxy").getFirst());
    }

    /** HAProxy sends all to the first node, as it does until its checks have found that this is a standby. */
    int startHaproxyWithoutChecks() throws IOException {
        return runHaproxy(
                blocks("proxies.md", "HAProxy").getFirst().replaceAll("server db[23] .*| check port 8008", ""));
    }

    int startHaproxyWithTcpUt() throws IOException {
        return runHaproxy(blocks("proxies.md", "HAProxy").getFirst().replaceAll("server (db.) .*",
                blocks("proxies.md", "HAProxy").get(1).replace("db1", "$1")));
    }

    /** Returns the port for reads. */
    int startHaproxyForReads() throws IOException {
        runHaproxy(blocks("proxies.md", "HAProxy").getFirst() + "\n"
                + blocks("proxies.md", "HAProxy for reads").getFirst().replace("*:5001", "127.0.0.1:" + ports.get(3)));
        return ports.get(3);
    }

    private int runHaproxy(String printed) throws IOException {
        var debians = "defaults\n timeout client 50s\n timeout server 50s\n";
        var config = debians + printed.replace("*:5000", "127.0.0.1:" + ports.getFirst());
        for (var node : cluster.nodes()) config = config.replace("db" + node.spec().number() + ":5432", Jdbc.at(node));
        run("haproxy", List.of("haproxy", "-db", "-f", write("haproxy.cfg", config + "\n").toString()));
        Await.condition("HAProxy listens", LIMIT,
                () -> !Exec.run(List.of("ss", "-Htln", "sport = :" + ports.getFirst())).isBlank(), this::logs);
        return ports.getFirst();
    }

    /** As in a reload, a new process takes over from that of startHaproxy(), which keeps its sessions. */
    void reloadHaproxy() throws IOException {
        long old = programs.getFirst().children().findFirst().orElseThrow().pid();
        run("haproxy-reloaded", List.of("haproxy", "-db", "-f", directory + "/haproxy.cfg", "-sf", "" + old));
        Await.condition("the old process stops listening", Cluster.PRIMARY_LIMIT,
                () -> logs().contains("Proxy primary stopped"), this::logs);
    }

    private void pgbouncer(String name, List<String> printed, int port) throws IOException {
        var config = String.join("\n", printed) + """

                listen_addr = 127.0.0.1
                listen_port = %d
                unix_socket_dir = %s
                auth_type = trust
                auth_file = %s
                admin_users = pgbouncer
                """.formatted(port, directory, write("users", "\"app\" \"" + password + "\"\n\"pgbouncer\" \"\"\n"));
        run("pgbouncer-" + port, Account.forServers()
                .command(List.of("/usr/sbin/pgbouncer", write(port + ".ini", config).toString())));
        Await.condition("PgBouncer listens", Cluster.PRIMARY_LIMIT,
                () -> Files.exists(directory.resolve(".s.PGSQL." + port)), this::logs);
        python(name, "postgresql://app@127.0.0.1:" + port + "/app");
    }

    /** The servers share the pool's file system, so its socket stands for its host, and a shell for ssh. */
    private void pgbouncerWithoutErrors() throws IOException {
        var blocks = blocks("proxies.md", TRANSACTION_POOL).stream()
                .map(block -> block.replace("/etc/pgbouncer", directory.toString())).toList();
        write("primary.ini", "");
        pgbouncer(TRANSACTION_POOL, blocks.subList(0, 2), ports.get(2));
        for (var node : cluster.nodes()) {
            var script = "ssh() { sh -c \"$2\"; }\nhostname() { echo " + node.spec().host() + "; }\n"
                    + blocks.get(2).replace("psql -h pool -p 6432",
                            node.program("psql") + " -h " + directory + " -p " + ports.get(2));
            node.reconfigure(Map.of("pg_replica.announce_handover", "on", "pg_replica.role_change_command",
                    "sh " + write(node + ".sh", script + "\n")));
            node.sql("select pg_reload_conf()");
        }
    }

    private static List<String> blocks(String heading) throws IOException {
        return blocks("clients.md", heading);
    }

    /** Unlike those of {@link Recipe}, these keep their indentation, which Python needs. */
    static List<String> blocks(String page, String heading) throws IOException {
        return List.of(Recipe.section(page, Pattern.quote(heading)).split("\n\n")).stream()
                .filter(block -> block.startsWith("    ")).map(block -> block.indent(-4).strip()).toList();
    }

    /** The program ends by itself if this JVM is killed. */
    private void run(String name, List<String> program) throws IOException {
        var command = new ArrayList<>(List.of("timeout", "--kill-after=1", String.valueOf(SECONDS)));
        command.addAll(program);
        programs.add(
                Exec.builder(command,
                        measures ? Map.of("PGPASSWORD", password, "PGSSLMODE", "disable")
                                : Map.of("PGPASSWORD", password))
                        .redirectErrorStream(true)
                        .redirectOutput(directory.resolve(name + ".log").toFile()).start());
    }

    private Path write(String name, String text) throws IOException {
        var file = Files.writeString(directory.resolve(name), text);
        Account.forServers().own(file);
        return file;
    }

    private String withAddresses(String url) {
        return url.replace("proxy:5000", "127.0.0.1:" + ports.getFirst()).replace("db1,db2,db3",
                Jdbc.list(cluster.nodes()));
    }

    /** For a recipe that lists hosts and ports apart. */
    private String withLists(String recipe) {
        var specs = cluster.nodes().stream().map(Node::spec).toList();
        return recipe.replace("db1,db2,db3", specs.stream().map(NodeSpec::host).collect(Collectors.joining(",")))
                .replace("5432,5432,5432",
                        specs.stream().map(spec -> String.valueOf(spec.port())).collect(Collectors.joining(",")));
    }

    String logs() {
        return Exec.run(List.of("sh", "-c", "tail -n 12 '" + directory + "'/*.log"));
    }

    @Override
    public void close() {
        threads.shutdownNow();
        programs.forEach(Process::destroy);
        programs.forEach(program -> program.onExit().join());
        pools.forEach(HikariDataSource::close);
    }
}
