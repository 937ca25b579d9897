"""The program of CommitsInDoubtTest for this library: each way to commit that the frameworks' guides show."""

import asyncio
import contextlib
import logging
import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module

import django
import psycopg2.pool
import sqlalchemy
import sqlalchemy.ext.asyncio
import sqlalchemy.orm
from django.conf import settings
from django.core import signals
from django.db import connections, transaction
from manual import IS_PLAIN, printed, say

URL = os.environ["CLUSTER_URL"] + "&options=-c%20pg_replica.report_commit_token%3Don"
URL += "" if IS_PLAIN else "&resolve_timeout=600"
INSERT = "INSERT INTO payments VALUES (%s)"
NAMED = sqlalchemy.text("INSERT INTO payments VALUES (:id)")
POOL = {"min_size": 2, "timeout": 600}
ENGINE = {"pool_size": 2, "max_overflow": 0, "pool_timeout": 600, "pool_pre_ping": True}
three, pools, two = (
    import_module(("" if IS_PLAIN else "pg_replica.") + n) for n in ("psycopg", "psycopg_pool", "psycopg2")
)
loop = asyncio.new_event_loop()
threading.Thread(target=loop.run_forever, daemon=True).start()


class Wrong(Exception):
    sqlstate = "wrong"


def run(coroutine):
    return asyncio.run_coroutine_threadsafe(coroutine, loop).result()


def with_connection(payment):
    with three.connect(URL) as connection:
        connection.execute(INSERT, [payment])


def by_hand(payment):
    with contextlib.closing(three.connect(URL)) as connection:
        try:
            connection.execute(INSERT, [payment])
            connection.commit()
        except Exception:
            connection.rollback()
            raise


def in_pool(**options):
    pool = pools.ConnectionPool(URL, open=True, **POOL, **options)

    def pay(payment):
        with pool.connection() as connection, connection.transaction() if options else contextlib.nullcontext():
            connection.execute(INSERT, [payment])

    return pay


def in_async_pool(**options):
    async def make():
        pool = pools.AsyncConnectionPool(URL, open=False, **POOL, **options)
        await pool.open()
        return pool

    async def pay(payment):
        async with pool.connection() as connection, connection.transaction() if options else contextlib.nullcontext():
            await connection.execute(INSERT, [payment])

    pool = run(make())
    return lambda payment: run(pay(payment))


def in_psycopg2_pool():
    pool = psycopg2.pool.ThreadedConnectionPool(1, 2, **({"dsn": URL} if IS_PLAIN else two.arguments(URL)))

    def pay(payment):
        connection = pool.getconn()
        try:
            with connection:
                connection.cursor().execute(INSERT, [payment])
        finally:
            pool.putconn(connection)

    return pay


def engine_of(create, driver, plain):
    if IS_PLAIN:
        return create(f"postgresql+{driver}://", **plain, **ENGINE)
    return import_module("pg_replica.sqlalchemy").follow(create(f"postgresql+{driver}://", **ENGINE), URL)


def in_engine(driver, module, with_session):
    engine = engine_of(sqlalchemy.create_engine, driver, {"creator": lambda: module.connect(URL)})

    def pay(payment):
        with sqlalchemy.orm.Session(engine) if with_session else engine.begin() as work:
            work.execute(NAMED, {"id": payment})
            if with_session:
                work.commit()

    return pay


def in_async_engine():
    creator = {"async_creator": lambda: three.AsyncConnection.connect(URL)}
    engine = engine_of(sqlalchemy.ext.asyncio.create_async_engine, "psycopg", creator)

    async def pay(payment):
        async with sqlalchemy.ext.asyncio.AsyncSession(engine) as session, session.begin():
            await session.execute(NAMED, {"id": payment})

    return lambda payment: run(pay(payment))


def in_django(alias):
    """One worker serves all requests that do not overlap, and keeps its connection as the settings say."""
    workers = [ThreadPoolExecutor(1) for _ in range(2)]
    idle = workers[::-1]

    def request(payment):
        hooks, committed = [], False
        signals.request_started.send(None)
        try:
            with transaction.atomic(alias):
                connections[alias].cursor().execute(INSERT, [payment])
                transaction.on_commit(lambda: hooks.append(payment), alias)
            committed = True
        finally:
            signals.request_finished.send(None)
            if len(hooks) != committed:
                raise Wrong(f"on_commit() has run {len(hooks)} times")

    def pay(payment):
        worker = idle.pop()
        try:
            worker.submit(request, payment).result()
        finally:
            idle.append(worker)

    return pay


def sqlstate_of(error):
    return error and (
        getattr(error, "sqlstate", None) or getattr(error, "pgcode", None) or sqlstate_of(error.__cause__)
    )


def pay(name, payment):
    try:
        PAYERS[name](payment)
        say(f"{payment} committed")
    except Exception as error:
        say(f"{payment} {sqlstate_of(error)} {error!r:.300}")


logging.basicConfig()
heading = "Django without the library" if IS_PLAIN else "Django"
kept = {**printed(heading, 0, "DATABASES", URL)["default"], "CONN_MAX_AGE": None}
pooled = {**kept, "CONN_MAX_AGE": 0, "CONN_HEALTH_CHECKS": True, "OPTIONS": {**kept["OPTIONS"], "pool": POOL}}
settings.configure(DATABASES={"default": kept, "pooled": pooled}, USE_TZ=True)
django.setup()

PAYERS = {
    "psycopg.with": with_connection,
    "psycopg.commit": by_hand,
    "pool.connection": in_pool(),
    "pool.transaction": in_pool(check=pools.ConnectionPool.check_connection),
    "async.connection": in_async_pool(),
    "async.transaction": in_async_pool(check=pools.AsyncConnectionPool.check_connection),
    "psycopg2.pool": in_psycopg2_pool(),
    "sqlalchemy.begin": in_engine("psycopg", three, with_session=False),
    "sqlalchemy.psycopg2": in_engine("psycopg2", two, with_session=True),
    "sqlalchemy.async": in_async_engine(),
    "django.atomic": in_django("default"),
    "django.pool": in_django("pooled"),
}
say("payers " + " ".join(PAYERS))
for line in sys.stdin:
    threading.Thread(target=pay, args=line.split(), daemon=True).start()
os._exit(0)
