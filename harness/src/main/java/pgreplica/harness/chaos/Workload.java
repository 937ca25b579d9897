package pgreplica.harness.chaos;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

import pgreplica.harness.Await;
import pgreplica.harness.Blueprint;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** A long job that is under way when a fault comes. The fault may end it, but it must not keep writes from resuming. */
public final class Workload {
    /** PostgreSQL keeps 64 subtransactions of a session in shared memory. */
    private static final int SAVEPOINTS = 200;
    private static final int BATCHES = 20;
    /** A paused standby cannot follow a new primary (docs/troubleshooting.md), so the pause must end by itself. */
    private static final Duration PAUSE = Duration.ofSeconds(10);

    public enum Kind {
        NONE, IMPORT, BULK_LOAD, REPORT, PAUSED_REPLAY, BACKUP;

        @Override
        public String toString() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    private final Kind kind;
    private final Cluster cluster;
    private final Node primary;
    private final Node standby;
    private final CompletableFuture<Void> underWay = new CompletableFuture<>();
    private final CompletableFuture<Void> mayEnd = new CompletableFuture<>();
    /** Why the job failed; empty if it reached its end. */
    private final CompletableFuture<String> outcome = new CompletableFuture<>();

    private Workload(Kind kind, Cluster cluster, Node primary, Node standby) {
        this.kind = kind;
        this.cluster = cluster;
        this.primary = primary;
        this.standby = standby;
    }

    /** Returns when the job is under way. */
    static Workload begin(Kind kind, Cluster cluster, Node primary, Node standby) {
        primary.sql(Blueprint.APPLICATION, "drop table if exists job; create table job (filler text)");
        cluster.others(primary).forEach(other -> Chaos.awaitReplayed(primary, other));
        var job = new Workload(kind, cluster, primary, standby);
        Thread.ofPlatform().daemon().name(kind.toString()).start(job::run);
        Await.condition("the " + kind + " begins", Chaos.LIMIT, () -> job.isUnderWay() || job.outcome.isDone(),
                cluster::describe);
        var failure = job.outcome.getNow("");
        if (!failure.isEmpty()) throw new HarnessException("the " + kind + " failed without a fault: " + failure);
        return job;
    }

    private boolean isUnderWay() {
        return kind == Kind.BACKUP ? Files.exists(backup().resolve("data/backup_label")) : underWay.isDone();
    }

    /** Lets the job end, and returns how it did. A backup that has reported success must be intact. */
    String end() {
        mayEnd.complete(null);
        Await.condition("the " + kind + " ends", Chaos.LIMIT.multipliedBy(2), outcome::isDone, cluster::describe);
        boolean completed = outcome.join().isEmpty();
        if (kind == Kind.BACKUP && completed)
            Exec.run(primary.command("pg_verifybackup", backup().resolve("data").toString()));
        Trees.delete(backup());
        return kind + (completed ? " completed" : " interrupted");
    }

    /** An import is there whole or not at all, and whole if its commit was acknowledged. */
    void checkOn(Node newPrimary) {
        if (kind != Kind.IMPORT) return;
        int rows = Integer.parseInt(newPrimary.sql(Blueprint.APPLICATION, "select count(*) from job").single());
        if (rows != SAVEPOINTS && (rows > 0 || outcome.join().isEmpty()))
            throw new HarnessException(newPrimary + " has " + rows + " of the import's " + SAVEPOINTS + " rows");
    }

    private void run() {
        try {
            switch (kind) {
                case NONE -> {}
                case IMPORT -> keepAnImportOpen();
                case BULK_LOAD -> loadInBulk();
                case REPORT -> blockReplayByAReport();
                case PAUSED_REPLAY -> pauseReplay();
                case BACKUP -> takeABackup();
            }
            outcome.complete("");
        } catch (IOException | SqlFailure | HarnessException failure) {
            outcome.complete(failure.toString());
        }
    }

    /** A server that starts from one of these checkpoints takes no sessions until it has replayed the import's end. */
    private void keepAnImportOpen() throws IOException, SqlFailure {
        try (var session = open(primary)) {
            session.query("begin;" + "savepoint s; insert into job values (''); release s;".repeat(SAVEPOINTS),
                    Chaos.LIMIT);
            session.query("checkpoint", Chaos.LIMIT);
            for (var other : cluster.others(primary)) {
                Chaos.awaitReplayed(primary, other);
                other.sql("postgres", "checkpoint", Chaos.LIMIT);
            }
            underWay.complete(null);
            mayEnd.join();
            session.query("commit", Chaos.LIMIT);
        }
    }

    /** Each batch is 10 MB. */
    private void loadInBulk() throws IOException, SqlFailure {
        try (var session = open(primary)) {
            for (int batch = 0; batch < BATCHES && !mayEnd.isDone(); batch++) {
                session.query("insert into job select repeat('x', 1000) from generate_series(1, 10000)", Chaos.LIMIT);
                underWay.complete(null);
            }
        }
    }

    /** Replay waits for the report's lock, for up to max_standby_streaming_delay. */
    private void blockReplayByAReport() throws IOException, SqlFailure {
        try (var session = open(standby)) {
            session.query("begin isolation level repeatable read; table job", Chaos.LIMIT);
            primary.sql(Blueprint.APPLICATION, "truncate job");
            underWay.complete(null);
            mayEnd.join();
            session.query("commit", Chaos.LIMIT);
        }
    }

    /** Whatever ends this session, a restart or a crash, also ends the pause. */
    private void pauseReplay() throws IOException, SqlFailure {
        try (var session = open(standby)) {
            session.query("select pg_wal_replay_pause()", Chaos.LIMIT);
            underWay.complete(null);
            Await.comesTrue(PAUSE, mayEnd::isDone);
            session.query("select pg_wal_replay_resume() where pg_is_in_recovery()", Chaos.LIMIT);
        }
    }

    private void takeABackup() throws IOException {
        Account.forServers().own(Files.createDirectory(backup()));
        var source = primary.superuser("postgres");
        var done = Exec.attempt(primary.command("pg_basebackup", "--host=" + source.host(), "--port=" + source.port(),
                "--username=" + source.user(), "--pgdata=" + backup().resolve("data"), "--checkpoint=fast",
                "--max-rate=8M", "--no-sync"), Map.of(), "", Chaos.LIMIT);
        if (!done.ok()) throw new HarnessException(done.output());
    }

    private Path backup() {
        return cluster.blueprint().home().resolve("backup");
    }

    private static Session open(Node node) throws IOException, SqlFailure {
        return Session.open(node.superuser(Blueprint.APPLICATION), Chaos.LIMIT);
    }
}
