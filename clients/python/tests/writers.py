"""The applications of HttpLibrariesTest, which describes them. Each is built on a recipe of the README."""

import asyncio
import contextlib
import copy
import importlib
import logging
import os
import sys
import threading
import time

import django
import sqlalchemy
from django.conf import settings
from django.core import signals
from django.db import connections, transaction
from manual import printed, printed_async, say

URL = os.environ["CLUSTER_URL"]
PAUSE = 0.05
# As many users as the pools of the manual have connections.
FULL = 4


def insert(name, login_seconds="NULL"):
    return f"INSERT INTO orders (client, login_seconds) VALUES ('{name}', {login_seconds})"


@contextlib.contextmanager
def reporting(name):
    try:
        yield
    except Exception as error:
        say(f"error {name} {error!r:.200}")


def repeat(step, *args):
    while True:
        with reporting(step.__name__):
            step(*args)
        time.sleep(PAUSE)


async def repeat_async(step, *args):
    while True:
        with reporting(step.__name__):
            await step(*args)
        await asyncio.sleep(PAUSE)


def connect():
    return printed("psycopg 3", 0, "connection", URL)


def keep_writing(connection, name):
    with contextlib.closing(connection):
        while True:
            connection.cursor().execute(insert(name))
            connection.commit()
            time.sleep(PAUSE)


def psycopg():
    keep_writing(connect(), "psycopg")


def psycopg2():
    keep_writing(printed("psycopg2", 0, "connection", URL), "psycopg2")


def login():
    begun = time.monotonic()
    with connect() as connection:
        connection.execute(insert("login", time.monotonic() - begun))


def listen():
    with connect() as connection:
        connection.execute(f"LISTEN nothing; {insert('listen')}")
        connection.commit()
        next(connection.notifies())


def load():
    with connect() as connection:
        connection.execute(insert("copy"))
        connection.commit()
        with connection.cursor().copy("COPY sink FROM STDIN WHERE false") as rows:
            while True:
                rows.write(b"x" * 100_000 + b"\n")
                time.sleep(PAUSE)


def psycopg_pool(pool):
    with pool.connection() as connection:
        connection.execute(insert("psycopg_pool"))


def with_sqlalchemy(engine):
    with engine.begin() as connection:
        connection.execute(sqlalchemy.text(insert("sqlalchemy")))


def request(alias):
    signals.request_started.send(None)
    try:
        with transaction.atomic(alias):
            connections[alias].cursor().execute(insert(alias))
    finally:
        signals.request_finished.send(None)


async def async_pool(pool):
    async with pool.connection() as connection:
        await connection.execute(insert("async_pool"))


async def asyncpg_pool(pool):
    await pool.execute(insert("asyncpg_pool"))


async def sqlalchemy_asyncpg(engine):
    async with engine.begin() as connection:
        await connection.execute(sqlalchemy.text(insert("sqlalchemy_asyncpg")))


async def tasks():
    pool = await printed_async("psycopg 3", 2, "pool", URL)
    await asyncio.gather(
        *(repeat_async(async_pool, pool) for _ in range(FULL)),
        repeat_async(asyncpg_pool, await printed_async("asyncpg", 0, "pool", URL)),
        repeat_async(sqlalchemy_asyncpg, await printed_async("asyncpg", 1, "engine", URL)),
    )


def start(target, *args):
    threading.Thread(target=target, args=args, daemon=True).start()


logging.basicConfig(format="%(name)s: %(message)s")
default = printed("Django", 0, "DATABASES", URL)["default"]
pooled = {**default, "CONN_HEALTH_CHECKS": True, "OPTIONS": {**default["OPTIONS"], "pool": {"min_size": 8}}}
aliases = {"default": default, "django_forked": {**default, "CONN_MAX_AGE": None}, "django_pool": pooled}
settings.configure(DATABASES=copy.deepcopy(aliases), USE_TZ=True)
django.setup()

# As a server that loads the application before it forks its workers.
connections["default"].cursor().execute("SELECT 1")
connections.close_all()
if os.fork() == 0:
    start(repeat, request, "django_forked")
else:
    # An installed library has an entry point that does this.
    importlib.import_module("pg_replica.sqlalchemy")
    pool, engine = printed("psycopg 3", 1, "pool", URL), printed("SQLAlchemy", 0, "engine", URL)
    steps = [[psycopg], [psycopg2], [login], [listen], [load], [with_sqlalchemy, engine], [request, "django_pool"]]
    for step in steps + [[psycopg_pool, pool]] * FULL:
        start(repeat, *step)
    start(asyncio.run, tasks())
    say(
        "writers psycopg psycopg2 login listen copy psycopg_pool async_pool sqlalchemy django_forked django_pool "
        "asyncpg_pool sqlalchemy_asyncpg"
    )
sys.stdin.read()
os._exit(0)
