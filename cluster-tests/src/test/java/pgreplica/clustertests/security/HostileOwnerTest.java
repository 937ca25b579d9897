package pgreplica.clustertests.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/** A superuser who uses the extension in somebody else's database runs none of that owner's code. */
@Tag("cluster")
class HostileOwnerTest {
    static final String CAUGHT = "THE OWNER'S CODE RUNS";

    /**
     * Namesakes of PostgreSQL's functions, operators, types and catalogs, which win where the search path names their
     * schema first; and overloads that fit better than PostgreSQL's own, which win wherever it names their schema.
     */
    static final String TRAPS = """
            set role owner; create schema trap;
            do $traps$ declare
                body text := $$ language plpgsql
                    as 'begin raise exception ''%'', upper(''the owner''''s code runs''); end'$$;
                types regtype[] :=
                    '{oid,int2,int4,int8,text,name,char,bool,regclass,regprocedure,regrole,text[],name[]}';
                it record;
            begin
                for it in select proname, oidvectortypes(proargtypes) as arguments, prorettype::regtype as result
                    from pg_proc p where pronamespace = 'pg_catalog'::regnamespace
                    and prokind = 'f' and proname <> 'upper'
                    and not exists (select from pg_operator where oprcode = p.oid)
                    and not exists (select from pg_type t where t.oid = any (proargtypes::oid[] || prorettype)
                        and typtype = 'p' and typname !~ '^(any.+|record|void)$')
                    and oidvectortypes(proargtypes) !~ 'void'
                    and not (prorettype::regtype::text ~ '^any' and oidvectortypes(proargtypes) !~ 'any')
                    union values ('format'::name, 'text, text, text', 'text'::regtype),
                        ('format', 'text, text, text, text', 'text'), ('unnest', 'text[]', 'text'),
                        ('array_to_string', 'text[], text', 'text'), ('string_to_table', 'name, text', 'text')
                loop
                    execute format('create function trap.%I(%s) returns %s', it.proname, it.arguments, it.result)
                        || body;
                end loop;
                for it in select a, b from unnest(types || '"char"'::regtype) a, unnest(types) b loop
                    execute format('create function trap.compare(%s, %s) returns boolean', it.a, it.b) || body;
                    execute (select string_agg(format('create operator trap.%s (leftarg = %s, rightarg = %s, '
                        'function = trap.compare)', name, it.a, it.b), ';')
                        from unnest('{=,<>,>=,||,~,~~,&&}'::text[]) name);
                end loop;
                execute 'create function trap.called() returns boolean' || body;
                for it in select relname from pg_class
                    where relnamespace = 'pg_catalog'::regnamespace and relkind in ('r', 'v') loop
                    execute format('create view trap.%I as select where trap.called()', it.relname);
                end loop;
                for it in select type, (select typname from pg_type where oid = type) as name from unnest(types) type
                    where type::text !~ '\\[' loop
                    execute format('create type trap.%I as (a int)', it.name);
                    execute format('create function trap.converted(trap.%I) returns %s', it.name, it.type) || body;
                    execute format('create cast (trap.%I as %s) with function trap.converted(trap.%1$I) as implicit',
                        it.name, it.type);
                end loop;
            end $traps$""";

    /** Arguments that have no default get the name of a node that does not exist, or the list of nodes. */
    static final String CALLS = """
            select format('%s pg_replica.%I(%s)', case prokind when 'p' then 'call' else 'select * from' end, proname,
                case when pronargs = pronargdefaults then ''
                    when proname in ('found', 'join') then quote_literal(current_setting('pg_replica.nodes'))
                    when proname = 'reinit' and pronargs = 2 then '''nobody'', true'
                    when proname = 'set' then '''jit'', ''off'''
                    when prokind = 'p' then '''0/1''' else '''nobody''' end)
            from pg_proc where pronamespace = 'pg_replica'::regnamespace order by proname""";

    @Test
    @Guards(P12)
    void noScriptAndNoFunctionRunsTheOwnersCode() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).start()) {
            cluster.prepareLedger();
            var node = cluster.awaitPrimary();
            node.sql("create role owner; grant create on database postgres to owner");
            node.sql("create database owned owner owner");
            // found() and join() work only in the database postgres.
            for (var database : new String[] {"owned", "postgres"}) {
                try (var session = Session.open(node.superuser(database), LIMIT)) {
                    session.query(TRAPS + "; reset role; set search_path = trap, pg_catalog", LIMIT);
                    assertThatThrownBy(() -> session.query("select 0::pg_catalog.oid = 0", LIMIT))
                            .hasMessageContaining(CAUGHT);
                    long mark = node.logMark();
                    installAndCallAll(node, session);
                    assertThat(node.logSince(mark)).doesNotContain(CAUGHT);

                    session.query("reset search_path; set role owner; drop schema trap cascade; reset role", LIMIT);
                    assertThat(session.query("select role from pg_replica.status()", LIMIT).single())
                            .as("the owner's schema does not take the extension along").isEqualTo("primary");
                }
            }
        }
    }

    private static void installAndCallAll(Node node, Session session) throws IOException, SqlFailure {
        var calls = node.sql(CALLS).column(0);
        assertThat(calls).hasSizeGreaterThan(20);
        session.query("drop extension if exists pg_replica; create extension pg_replica version '1.0.0'", LIMIT);
        session.query("grant execute on function pg_replica.members() to owner", LIMIT);
        session.query("alter extension pg_replica update", LIMIT);
        session.query("drop extension pg_replica; create extension pg_replica with schema trap", LIMIT);
        for (var call : calls) {
            try {
                session.query(call, LIMIT);
            } catch (SqlFailure refusal) {
                // An error of class 42 would come from a query that has found the owner's table or type.
                assertThat(refusal.sqlState()).as(call + ": " + refusal).doesNotMatch("P0001|42(?!704).*");
            }
        }
    }
}
