package pgreplica.clustertests.busy;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import pgreplica.clustertests.differential.Comparison;
import pgreplica.clustertests.differential.Side;
import pgreplica.harness.Await;
import pgreplica.harness.Node;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;
import pgreplica.harness.wire.Target;

/** What is done to a database now and then: migrations, databases for tenants, backups and imports. */
final class Jobs {
    /** Gives about 1 MB of WAL for each 1,000 rows. */
    private static final String ROWS = "select i, md5(i::text), repeat('x', 900) from generate_series(1, %d) i";

    /** An import writes about 570 MB of WAL. That is more than a third of a disk, and leaves a quarter of it free. */
    private static final int BATCHES = 16;
    private static final int BATCH_ROWS = 35_000;

    private final Servers servers;
    private final Logbook logbook;
    private final Node primary;
    private final Target warehouse;

    /** The warehouse takes a quarter of the disk. It is a database of its own, which no logical reader decodes. */
    Jobs(Servers servers, Logbook logbook) throws IOException, SqlFailure {
        this.servers = servers;
        this.logbook = logbook;
        primary = servers.primary();
        primary.sql("alter role app createdb");
        run(primary.application(), "create database warehouse", Clients.TABLES);
        warehouse = inDatabase("warehouse");
        run(warehouse, "create table sales (id int, code text, text text)");
        for (int i = 0; i < 6; i++) {
            run(warehouse, "insert into sales " + ROWS.formatted(45_000));
            servers.awaitReplay(servers.standbys());
        }
    }

    private Target inDatabase(String name) {
        var app = primary.application();
        return new Target(app.host(), app.port(), name, app.user(), app.password());
    }

    private static void run(Target target, String... statements) throws IOException, SqlFailure {
        try (var session = Session.open(target, LIMIT)) {
            for (var statement : statements) session.query(statement, LIMIT);
        }
    }

    void migrate() {
        logbook.attempt("a migration", () -> run(primary.application(),
                "alter table customers add column region int",
                "update customers set region = id % 10",
                "create index concurrently on customers (region)",
                "create unlogged table scratch as table customers",
                "begin; drop table scratch; alter table customers drop column region; commit",
                "vacuum analyze customers"));
    }

    /** The tenant's slot never gets a reader. On 17 and later a cluster begins to copy it, and cannot finish. */
    void hostTenant() {
        logbook.attempt("CREATE DATABASE", () -> run(primary.application(), "create database tenant"));
        boolean isCopied = Comparison.VERSION >= 17;
        logbook.attempt("making a logical slot", () -> run(primary.superuser("tenant"),
                "select pg_create_logical_replication_slot('tenant', 'pgoutput'"
                        + (isCopied ? ", failover => true)" : ")")));
        // The drop is to meet the copies. Whether they come is not this test's question.
        if (isCopied && !servers.isPlain()) {
            Await.comesTrue(Duration.ofSeconds(5), () -> servers.standbys().stream().noneMatch(node -> node
                    .sql("select from pg_replication_slots where slot_name = 'tenant'").values().isEmpty()));
        }
        logbook.attempt("DROP DATABASE", () -> run(primary.application(), "drop database tenant"));
        logbook.check("the replay of DROP DATABASE", () -> servers.awaitReplay(servers.standbys()));
    }

    void backUp() {
        var directory = servers.home().resolve("backup");
        Exec.run(List.of("mkdir", "-m", "700", directory.toString()));
        Account.forServers().own(directory);
        if (logbook.attempt("a base backup", () -> Exec
                .run(Side.client(primary, "pg_basebackup", "-D", directory.toString(), "-c", "fast", "-N")))) {
            logbook.check("pg_verifybackup",
                    () -> Exec.run(primary.command("pg_verifybackup", "-q", directory.toString())));
        }
        Trees.delete(directory);
    }

    /** One transaction, which leaves little data behind. */
    void load(String kind) throws IOException {
        outrun(kind, "create table staging (like sales);"
                + (" truncate staging; insert into staging " + ROWS.formatted(BATCH_ROWS) + ";").repeat(BATCHES)
                + " drop table staging");
    }

    void buildIndex(String kind) throws IOException {
        outrun(kind, "create index by_code on sales (code, id) include (text) where id <= 10000");
        logbook.check(kind, () -> run(warehouse, "drop index by_code"));
    }

    /** The link and the archive, where they were slowed down, stay slow until the statement has written all its WAL. */
    private void outrun(String kind, String sql) throws IOException {
        logbook.attempt(kind, () -> {
            try (var session = Session.open(warehouse, LIMIT)) {
                var done = CompletableFuture.runAsync(() -> logbook.check(kind, () -> session.query(sql, LIMIT)));
                Await.condition(kind + " has written its WAL", LIMIT, () -> done.isDone() || !primary
                        .sql("select from pg_stat_activity where wait_event = 'SyncRep' and pid = "
                                + session.backendPid())
                        .values().isEmpty(), primary::describe);
                servers.speedUp();
                done.join();
            }
        });
        servers.speedUp();
    }
}
