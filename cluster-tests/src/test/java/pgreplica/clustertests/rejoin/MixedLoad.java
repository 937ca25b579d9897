package pgreplica.clustertests.rejoin;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

import pgreplica.harness.Await;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** Clients of a primary that do all kinds of things at once: pgbench with the transactions below. */
final class MixedLoad implements AutoCloseable {
    static final String SCHEMA = """
            set default_tablespace = elsewhere;
            create table child (id bigserial primary key, acc int, t timestamptz default clock_timestamp());
            create index on child (acc);
            set default_tablespace = '';
            create table acc (id int primary key, bal int not null, grp int, filler text);
            insert into acc select i, 0, i % 100, repeat('x', 60) from generate_series(1, 20000) i;
            create index on acc (grp);
            create table item (id bigserial primary key, k int, v text, tags int[], p point);
            insert into item (k, v, tags, p)
              select i, md5(i::text), array[i % 50, i % 7], point(i, -i) from generate_series(1, 8000) i;
            create index on item (k);
            create index on item using hash (v);
            create index on item using gin (tags);
            create index on item using gist (p);
            create index on item using spgist (v);
            create index on item using brin (k);
            alter table child add foreign key (acc) references acc;
            create index on item (k, id) tablespace elsewhere;
            create table big (id serial primary key, data text);
            alter table big alter data set storage external;
            create sequence s;
            create function nested(n int) returns void language plpgsql as $$
            begin
              for i in 1..n loop
                begin
                  insert into item (k, v, tags) values (i, md5(random()::text), array[i]);
                  if i % 3 = 0 then raise exception 'x'; end if;
                exception when others then null;
                end;
              end loop;
            end $$;""";

    /** An empty line is between two. Each begins with how often it is chosen. */
    private static final String TRANSACTIONS = """
            6
            insert into item (k, v, tags, p)
              select random() * 100000, md5(random()::text), array[(random() * 50)::int], point(random() * 1000, 1)
              from generate_series(1, (random() * 20)::int);

            8
            update acc set bal = bal + 1 where id = (random() * 20000)::int;

            4
            begin;
            select 1 from acc where id = :client_id + 1 for key share;
            insert into child (acc) values (:client_id + 1);
            commit;

            3
            update acc set grp = random() * 100 where id = (random() * 20000)::int;

            3
            begin;
            select 1 from acc where id between 1 and 5 for share;
            select pg_sleep(0.005);
            commit;

            3
            delete from item where id in (select id from item order by id limit 12 offset (random() * 500)::int);

            2
            begin;
            savepoint a;
            update acc set bal = bal + 5 where id = :client_id + 100;
            rollback to a;
            savepoint b;
            insert into child (acc) values (:client_id + 1);
            release b;
            select nested(12);
            commit;

            1
            begin;
            update acc set bal = 0 where id between 200 and 220;
            rollback;

            2
            select nextval('s') from generate_series(1, 10);

            1
            insert into big (data) select string_agg(md5(random()::text), '') from generate_series(1, 300);
            delete from big where id in (select min(id) from big);

            4
            begin;
            insert into item (k, v) select 7, md5(random()::text) from generate_series(1, 60);
            update acc set bal = bal + 100 where id between :client_id * 100 and :client_id * 100 + 30;
            select pg_sleep(random() * 0.3);
            commit;

            2
            select count(*), sum(bal) from acc;
            select count(*) from item;

            2
            begin;
            set local synchronous_commit = off;
            update acc set bal = bal + 1 where id = (random() * 20000)::int;
            commit;

            1
            select lo_from_bytea(0, convert_to(repeat(md5(random()::text), 200), 'UTF8'));
            select lo_unlink(oid) from (select oid from pg_largeobject_metadata order by oid limit 1) as oldest;""";

    private static final String DEFINITIONS = """


            1
            do $$ begin
              execute format('create table if not exists d%s as select generate_series(1, 500) i', (random() * 5)::int);
              execute format('drop table if exists d%s', (random() * 5)::int);
            end $$;""";

    private final Node node;
    private final ProcessBuilder pgbench;
    private Process process;

    private MixedLoad(Node node, ProcessBuilder pgbench) throws IOException {
        this.node = node;
        this.pgbench = pgbench;
        this.process = pgbench.start();
    }

    static MixedLoad start(Node node, int clients, boolean withDefinitions) throws IOException {
        var target = node.superuser("app");
        var arguments = new ArrayList<>(List.of("-n", "-h", target.host(), "-p", String.valueOf(target.port()), "-U",
                target.user(), "-c", String.valueOf(clients), "-T", "60"));
        int number = 0;
        for (var transaction : (TRANSACTIONS + (withDefinitions ? DEFINITIONS : "")).split("\n\n+")) {
            var parts = transaction.split("\n", 2);
            var file = node.files().home().resolve("load" + number++ + ".sql");
            arguments.addAll(List.of("-f", Files.writeString(file, parts[1]) + "@" + parts[0]));
        }
        arguments.add("app");
        var command = node.command("pgbench", arguments.toArray(String[]::new));
        return new MixedLoad(node, Exec.builder(command, Map.of()).redirectErrorStream(true)
                .redirectOutput(log(node).toFile()));
    }

    private static Path log(Node node) {
        return node.files().home().resolve("load.log");
    }

    /** Waits until the clients have written this much more WAL. */
    void awaitWritten(int kilobytes) {
        try (var session = Session.open(node.superuser("postgres"), LIMIT)) {
            long begin = written(session);
            Await.condition("clients write " + kilobytes + " kB", LIMIT,
                    () -> written(session) - begin >= kilobytes * 1024L, node::describe);
        } catch (IOException | SqlFailure failure) {
            throw new AssertionError(node.describe(), failure);
        }
    }

    /** Plain PostgreSQL can lack one page of pg_subtrans after a promotion. The clients begin anew past that page. */
    private void passMissingSubtransPage(Session session) throws IOException, SqlFailure {
        if (process.isAlive() || !Files.readString(log(node)).contains("pg_subtrans/")) return;
        session.query("do $$ begin for i in 1..2048 loop perform pg_current_xact_id(); rollback; end loop; end $$",
                LIMIT);
        process = pgbench.start();
    }

    private long written(Session session) {
        try {
            passMissingSubtransPage(session);
            return Long.parseLong(session.query("select pg_current_wal_insert_lsn() - '0/0'", LIMIT).single());
        } catch (IOException | SqlFailure failure) {
            throw new AssertionError(node.describe(), failure);
        }
    }

    /** Ends the clients, and waits until their sessions are gone. */
    void endAndAwaitSessions() {
        end();
        var sessions = "select count(*) from pg_stat_activity"
                + " where datname = 'app' and backend_type = 'client backend'";
        Await.condition("the sessions of the clients have ended", LIMIT, () -> node.sql(sessions).single().equals("0"),
                node::describe);
    }

    /** Ends the clients. A statement that waits for a lock can still commit afterwards. */
    void end() {
        process.destroyForcibly();
        try {
            process.waitFor();
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public void close() {
        end();
    }
}
