"""Pools, SQLAlchemy and Django."""

import asyncio
import contextlib
import functools
import itertools

import django
import psycopg
import psycopg2.pool
import psycopg_pool
import pytest
import sqlalchemy
from django.conf import settings
from django.db import DatabaseError, OperationalError, connections, transaction
from django.db.utils import ConnectionHandler
from fakes import Cluster, wait_until
from manual import printed
from psycopg.rows import DictRow

import pg_replica.django
import pg_replica.psycopg
import pg_replica.psycopg2
import pg_replica.psycopg_pool
import pg_replica.sqlalchemy
from pg_replica import _login

settings.configure(USE_TZ=True, TIME_ZONE="UTC")
django.setup()
_aliases = itertools.count()

with_check = pytest.mark.skipif(not hasattr(psycopg_pool.ConnectionPool, "check_connection"), reason="an old pool")
with_django_pool = pytest.mark.skipif(django.VERSION < (5, 1), reason="Django has no pool yet")
with_sqlalchemy_2 = pytest.mark.skipif(sqlalchemy.__version__ < "2", reason="SQLAlchemy 1.4")


@pytest.mark.parametrize("checks", [False, pytest.param(True, marks=with_check)])
def test_a_pool_drops_all_dead_connections_at_the_first(cluster, checks):
    """With check=, psycopg_pool's own pool would sleep for more than its timeout."""
    options = {"check": psycopg_pool.ConnectionPool.check_connection} if checks else {}
    with pg_replica.psycopg_pool.ConnectionPool(cluster.url(), min_size=8, timeout=10, open=False, **options) as pool:
        pool.wait()
        cluster.freeze_and_promote()
        with (
            contextlib.nullcontext() if checks else pytest.raises(psycopg.OperationalError),
            pool.connection() as first,
        ):
            first.execute("SELECT 1")
        for _ in range(8):
            with pool.connection() as connection:
                connection.execute("SELECT 1")


@pytest.mark.parametrize("checks", [False, pytest.param(True, marks=with_check)])
def test_an_async_pool_drops_all_dead_connections_at_the_first(cluster, checks):
    async def use():
        options = {"check": psycopg_pool.AsyncConnectionPool.check_connection} if checks else {}
        pool = pg_replica.psycopg_pool.AsyncConnectionPool(cluster.url(), min_size=8, timeout=10, open=False, **options)
        async with pool:
            await pool.wait()
            cluster.freeze_and_promote()
            with contextlib.nullcontext() if checks else pytest.raises(psycopg.OperationalError):
                async with pool.connection() as first:
                    await first.execute("SELECT 1")
            for _ in range(8):
                async with pool.connection() as connection:
                    await connection.execute("SELECT 1")

    asyncio.run(use())


class Own(psycopg.Connection):
    pass


class OwnAsync(psycopg.AsyncConnection):
    pass


@pytest.mark.parametrize("given", [psycopg.Connection[DictRow], pg_replica.psycopg.Connection[DictRow], Own])
def test_a_pool_is_generic_and_follows_with_the_class_of_the_application(cluster, given):
    generic = pg_replica.psycopg_pool.ConnectionPool[psycopg.Connection[DictRow]]
    with generic(cluster.url(), connection_class=given, min_size=1, timeout=10, open=False) as pool:
        with pool.connection() as connection:
            assert isinstance(connection, Own) == (given is Own)
        cluster.freeze_and_promote()
        with pytest.raises(psycopg.OperationalError), pool.connection() as connection:
            connection.execute("SELECT 1")


@pytest.mark.parametrize("given", [psycopg.AsyncConnection[DictRow], OwnAsync])
def test_an_async_pool_is_generic_and_takes_the_class_of_the_application(cluster, given):
    async def use():
        generic = pg_replica.psycopg_pool.AsyncConnectionPool[psycopg.AsyncConnection[DictRow]]
        pool = generic(cluster.url(), connection_class=given, min_size=1, timeout=10, open=False)
        async with pool, pool.connection() as connection:
            assert isinstance(connection, pg_replica.psycopg.AsyncConnection)
            assert isinstance(connection, OwnAsync) == (given is OwnAsync)

    asyncio.run(use())


@with_check
def test_the_control_is_psycopg_pools_own_pool(cluster):
    check = psycopg_pool.ConnectionPool.check_connection
    with psycopg_pool.ConnectionPool(cluster.plain_url(), min_size=8, open=False, check=check) as pool:
        pool.wait()
        cluster.crash_and_promote()
        pytest.raises(psycopg_pool.PoolTimeout, pool.getconn, 0.5)


def test_a_pool_of_psycopg2(cluster):
    pool = psycopg2.pool.ThreadedConnectionPool(1, 1, **pg_replica.psycopg2.arguments(cluster.url()))
    cluster.lose_commit = "after"
    for _ in range(2):
        with pool.getconn() as connection:
            connection.cursor().execute("INSERT")
        pool.putconn(connection)
    pool.closeall()
    assert len(cluster.committed) == 2


@pytest.mark.parametrize("driver", [pytest.param("psycopg", marks=with_sqlalchemy_2), "psycopg2"])
@pytest.mark.parametrize(
    ("when", "refusal", "error"),
    [("after", None, None), ("before", None, "OperationalError"), ("after", "42501", "DatabaseError")],
)
@pytest.mark.parametrize("with_creator", [False, True])
def test_sqlalchemy(cluster, driver, when, refusal, error, with_creator):
    def pay():
        with engine.begin() as connection:
            connection.execute(sqlalchemy.text("INSERT"))

    connect = getattr(pg_replica, driver).connect
    options = {"creator": lambda: connect(cluster.url())} if with_creator else {}
    engine = sqlalchemy.create_engine(f"postgresql+{driver}://", pool_pre_ping=True, **options)
    if not with_creator:
        pg_replica.sqlalchemy.follow(engine, cluster.url())
    cluster.lose_commit, cluster.refusal = when, refusal
    assert pytest.raises(sqlalchemy.exc.DBAPIError, pay).typename == error if error else pay() is None
    pay()
    engine.dispose()
    assert len(cluster.committed) == 1 + (when == "after")


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2"] if sqlalchemy.__version__ >= "2" else ["psycopg2"])
@pytest.mark.parametrize("entry", ["host={0}:{1}", "host={0}&port={1}"])
def test_follow_takes_each_host_of_sqlalchemys_own_list(cluster, driver, entry):
    hosts = "&".join(entry.format(node.address, node.port) for node in reversed(cluster.nodes))
    ports = ",".join(reversed(cluster.http_ports().split(",")))
    url = f"postgresql://app@/app?{hosts}&http_port={ports}&target_session_attrs=read-write&sslmode=disable"
    url += "&application_name=shop@example.org"
    engine = pg_replica.sqlalchemy.follow(sqlalchemy.create_engine(f"postgresql+{driver}://"), url)
    with pytest.raises(sqlalchemy.exc.OperationalError), engine.connect() as connection:
        cluster.freeze_and_promote(2)
        connection.execute(sqlalchemy.text("WAIT"))
    with engine.connect() as connection:
        assert connection.execute(sqlalchemy.text("SELECT port")).scalar() == cluster.nodes[2].port
    engine.dispose()


def test_a_list_that_would_shrink_to_one_host_is_refused(cluster, driver):
    repeated = "postgresql:///app?host=db1&host=db2"
    pytest.raises(ValueError, driver.connect, repeated).match("only the last")
    pytest.raises(ValueError, pg_replica.django.database, repeated).match("only the last")
    for url in (cluster.url(), cluster.portable_url(), repeated):
        engine = sqlalchemy.create_engine("postgresql+psycopg2://db1/app")
        pytest.raises(ValueError, pg_replica.sqlalchemy.follow, engine, url).match("would replace the hosts")


def load_json(connection):
    oid = psycopg.postgres.types["json"].oid
    return connection.adapters.get_loader(oid, psycopg.pq.Format.TEXT)(oid).load(b"1")


def own_loads(text):
    return "own"


@with_sqlalchemy_2
@pytest.mark.parametrize(
    ("heading", "index"), [("SQLAlchemy", 0), ("SQLAlchemy", 1), ("SQLAlchemy without the library", 0)]
)
def test_the_engines_of_the_manual_keep_the_adapters_of_the_dialect(cluster, monkeypatch, heading, index):
    create = functools.partial(sqlalchemy.create_engine, json_deserializer=own_loads)
    monkeypatch.setattr(sqlalchemy, "create_engine", create)
    more = f"&http_port={cluster.http_ports()}" if heading == "SQLAlchemy" else ""
    engine = printed(heading, index, "engine", cluster.portable_url(None, more))
    with engine.connect() as connection:
        assert load_json(connection.connection.driver_connection) == "own"
    engine.dispose()


@with_sqlalchemy_2
@pytest.mark.parametrize("driver", ["psycopg", "asyncpg"])
def test_an_async_engine_follows_and_keeps_the_adapters_of_the_dialect(cluster, driver):
    from sqlalchemy.ext.asyncio import create_async_engine

    async def use():
        engine = create_async_engine(f"postgresql+{driver}://", json_deserializer=own_loads)
        async with pg_replica.sqlalchemy.follow(engine, cluster.url()).connect() as connection:
            raw = (await connection.get_raw_connection()).driver_connection
            assert driver == "asyncpg" or load_json(raw) == "own"
            cluster.freeze_and_promote()
            with pytest.raises(sqlalchemy.exc.DBAPIError):
                await connection.execute(sqlalchemy.text("WAIT"))
        await engine.dispose()

    asyncio.run(use())


@pytest.mark.parametrize("scheme", ["pgreplica", "pgreplica_psycopg2"])
def test_an_engine_gets_the_library_by_its_scheme(cluster, scheme):
    url = cluster.portable_url(None, f"&http_port={cluster.http_ports()}", "postgresql+" + scheme)
    engine = sqlalchemy.create_engine(url, pool_pre_ping=True)
    cluster.lose_commit = "after"
    with engine.begin() as connection:
        connection.execute(sqlalchemy.text("INSERT"))
    with pytest.raises(sqlalchemy.exc.OperationalError), engine.connect() as connection:
        cluster.freeze_and_promote(2)
        connection.execute(sqlalchemy.text("WAIT"))
    engine.dispose()


@with_sqlalchemy_2
@pytest.mark.parametrize("scheme", ["pgreplica", "pgreplica_asyncpg"])
def test_an_async_engine_gets_the_library_by_its_scheme(cluster, scheme):
    from sqlalchemy.ext.asyncio import create_async_engine

    async def use():
        url = cluster.portable_url(None, f"&http_port={cluster.http_ports()}", "postgresql+" + scheme)
        engine = create_async_engine(url)
        async with engine.connect() as connection:
            cluster.freeze_and_promote()
            with pytest.raises(sqlalchemy.exc.DBAPIError):
                await connection.execute(sqlalchemy.text("WAIT"))
        await engine.dispose()

    asyncio.run(use())


@pytest.mark.parametrize("address", ["127.0.0.1", "::1"])
def test_one_url_serves_the_library_and_the_plain_drivers(driver, address):
    try:
        cluster = Cluster(address)
    except OSError:
        pytest.skip("this machine has no IPv6")
    cluster.promote(1)
    url, port = cluster.portable_url(), cluster.primary.port
    assert driver.port(driver.connect(url, http_port=cluster.http_ports())) == port
    engine = sqlalchemy.create_engine(url.replace("://", "+psycopg2://"))
    with psycopg.connect(url) as plain, engine.connect() as connection:
        assert plain.info.port == connection.execute(sqlalchemy.text("SELECT port")).scalar() == port
    engine.dispose()
    cluster.close()


def test_sqlalchemy_marks_an_08007_as_a_lost_connection(cluster):
    engine = pg_replica.sqlalchemy.follow(sqlalchemy.create_engine("postgresql+psycopg2://"), cluster.url())
    cluster.lose_commit, cluster.refusal = "after", "42501"
    with pytest.raises(sqlalchemy.exc.DatabaseError) as raised, engine.begin() as connection:
        connection.execute(sqlalchemy.text("INSERT"))
    assert raised.typename == "DatabaseError" and raised.value.connection_invalidated


@pytest.fixture
def database(cluster):
    def configure(pool=None, **more):
        options = {"conninfo": cluster.url(), **({"pool": pool} if pool else {})}
        given = {"ENGINE": "pg_replica.django", "NAME": "app", "OPTIONS": options, **more}
        connections[alias] = ConnectionHandler({"default": {}, alias: given})[alias]
        return connections[alias]

    alias = f"test{next(_aliases)}"
    yield configure
    connections[alias].close()
    getattr(connections[alias], "close_pool", lambda: None)()


def pay(database, hooks):
    def hook():
        database.cursor().execute("SELECT 1")
        hooks.append("ran")

    with transaction.atomic(database.alias), transaction.atomic(database.alias):
        database.cursor().execute("INSERT")
        transaction.on_commit(hook, database.alias)


@pytest.mark.parametrize("pool", [None, pytest.param({"min_size": 2}, marks=with_django_pool)])
@pytest.mark.parametrize(
    ("when", "refusal", "error"),
    [("after", None, None), ("before", None, OperationalError), ("after", "42501", DatabaseError)],
)
def test_django_runs_on_commit_for_what_is_committed_and_goes_on(cluster, database, pool, when, refusal, error):
    database, hooks = database(pool), []
    cluster.lose_commit, cluster.refusal = when, refusal
    assert pytest.raises(error, pay, database, hooks).type is error if error else pay(database, hooks) is None
    assert len(hooks) == (error is None)
    pay(database, hooks)
    assert len(hooks) == 1 + (error is None) and database.get_autocommit()


def test_django_does_not_hide_08007_behind_a_failed_login(cluster, database, monkeypatch):
    monkeypatch.setattr(_login, "PATIENCE_SECONDS", 0)
    monkeypatch.setattr(cluster, "promote", lambda _: setattr(cluster, "primary", None))
    database = database(OPTIONS={"conninfo": cluster.url() + "&resolve_timeout=1"})
    cluster.lose_commit = "after"
    assert pytest.raises(DatabaseError, pay, database, []).type is DatabaseError


def test_django_without_autocommit_runs_no_hook_of_a_lost_transaction(cluster, database):
    database, hooks = database(), []
    database.set_autocommit(False)
    pay(database, hooks)
    cluster.lose_commit = "before"
    pytest.raises(OperationalError, database.commit)
    database.set_autocommit(True)
    assert not hooks


@with_django_pool
@pytest.mark.parametrize("checks", [False, True])
def test_djangos_pool_drops_all_dead_connections_at_the_first(cluster, database, checks):
    database = database({"min_size": 8, "timeout": 10}, CONN_HEALTH_CHECKS=checks)
    database.pool.open(wait=True)
    cluster.freeze_and_promote()
    with contextlib.nullcontext() if checks else pytest.raises(OperationalError):
        database.cursor().execute("SELECT 1")
    for _ in range(8):
        database.close()
        database.cursor().execute("SELECT 1")


def test_django_takes_the_hosts_in_its_own_settings_too(cluster, database):
    options = {"target_session_attrs": "read-write", "http_port": cluster.http_ports()}
    ports = ",".join(str(node.port) for node in cluster.nodes)
    database = database(HOST="127.0.0.1,127.0.0.1,127.0.0.1", PORT=ports, OPTIONS=options)
    cluster.freeze_and_promote()
    database.cursor().execute("SELECT 1")
    wait_until(lambda: cluster.primary.sessions)


@with_django_pool
def test_djangos_pool_takes_a_class_with_a_type_of_rows(database):
    database({"min_size": 1, "connection_class": psycopg.Connection[DictRow]}).cursor().execute("SELECT 1")


@pytest.mark.parametrize("pool", [None, pytest.param({"min_size": 1}, marks=with_django_pool)])
def test_other_packages_connect_with_djangos_parameters(cluster, database, pool):
    database = database(pool)
    database.cursor().execute("SELECT 1")
    plain = psycopg2 if django.VERSION < (4, 2) else psycopg
    plain.connect(**database.get_connection_params()).close()


def test_tools_find_the_cluster_in_the_printed_settings(database):
    url = "postgresql://app:secret@db1,db2,db3/shop?target_session_attrs=read-write&resolve_timeout=9"
    given = printed("Django", 0, "DATABASES", url)["default"]
    expected = {"HOST": "db1,db2,db3", "PORT": "5432", "NAME": "shop", "USER": "app", "PASSWORD": "secret"}
    assert given.items() >= expected.items() and given["OPTIONS"] == {"target_session_attrs": "read-write"}
    client = database(**given).client
    args, env = client.settings_to_cmd_args_env(client.connection.settings_dict, [])
    assert "db1,db2,db3" in args and env["PGTARGETSESSIONATTRS"] == "read-write"
