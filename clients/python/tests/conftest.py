import asyncio
import faulthandler
import os
import socket
import threading

import psycopg
import psycopg2
import pytest
from fakes import Cluster, wait_until

import pg_replica.asyncpg
import pg_replica.psycopg
import pg_replica.psycopg2
from pg_replica import _cluster, _log, _login, _survey

STDERR = pytest.StashKey()


def pytest_configure(config):
    # During a test pytest captures descriptor 2, and what it has captured is lost at an exit.
    config.stash[STDERR] = os.dup(2)
    config.addinivalue_line("markers", "with_survey: the library looks at the ports of all nodes")


@pytest.fixture(autouse=True)
def quick_and_clean(monkeypatch, pytestconfig, request):
    for name in [name for name in os.environ if name.startswith("PG")]:
        monkeypatch.delenv(name)
    monkeypatch.setattr(_cluster, "CALM_SECONDS", 0.02)
    monkeypatch.setattr(_login, "_clusters", {})
    monkeypatch.setattr(_login, "_checked", set())
    monkeypatch.setattr(_survey, "PAUSE_SECONDS", 0.02)
    # Many tests close ports, and would get a warning or not by chance.
    if "with_survey" not in request.keywords:
        monkeypatch.setattr(_cluster.Cluster, "_survey", lambda _: None)
    _log.warn_once.cache_clear()
    # What goes wrong here mostly waits for ever.
    faulthandler.dump_traceback_later(60, exit=True, file=pytestconfig.stash[STDERR])
    yield
    # A watcher of this test must not log in the next one.
    for each in _login._clusters.values():
        each._sessions.clear()
    wait_until(lambda: all(thread.name not in ("pg_replica", "pg_replica survey") for thread in threading.enumerate()))
    faulthandler.cancel_dump_traceback_later()


@pytest.fixture
def cluster():
    cluster = Cluster()
    yield cluster
    cluster.close()


@pytest.fixture
def other():
    cluster = Cluster()
    yield cluster
    cluster.close()


@pytest.fixture
def warnings(caplog):
    return lambda: [record.getMessage() for record in caplog.records if record.name == "pg_replica"]


@pytest.fixture
def names(monkeypatch):
    """A name server. A name has an address, does not exist, or is "silent" until the test ends."""
    known, ended, look_up = (
        {"db1": "127.0.0.1", "db2": "127.0.0.1", "db3": "127.0.0.1"},
        threading.Event(),
        socket.getaddrinfo,
    )

    def getaddrinfo(host, port, family=0, type=0, proto=0, flags=0):
        if host.strip().startswith("db") and not flags & socket.AI_NUMERICHOST:
            if known.get(host) == "silent":
                ended.wait()
            if known.get(host, "silent") == "silent":
                raise socket.gaierror(socket.EAI_NONAME, "no such name")
            host = known[host]
        return look_up(host, port, family, type, proto, flags)

    monkeypatch.setattr(socket, "getaddrinfo", getaddrinfo)
    yield known
    ended.set()


class Driver:
    """One way to connect, behind blocking calls."""

    def __init__(self, name):
        self.name, self.connections = name, []
        self.run = (loop := asyncio.new_event_loop()).run_until_complete
        self.loop = loop
        self.lost = {"psycopg2": psycopg2.OperationalError, "asyncpg": Exception}.get(name, psycopg.OperationalError)

    def connect(self, url="", **options):
        if self.name == "asyncpg":
            connection = self.run(pg_replica.asyncpg.connect(url, **options))
        elif self.name == "async":
            connection = self.run(pg_replica.psycopg.AsyncConnection.connect(url, **options))
        else:
            connection = getattr(pg_replica, self.name).connect(url, **options)
        self.connections.append(connection)
        return connection

    def call(self, result):
        return self.run(result) if asyncio.iscoroutine(result) else result

    def execute(self, connection, sql):
        target = connection if self.name == "asyncpg" else connection.cursor()
        self.call(target.execute(sql))
        return target

    def port(self, connection):
        """Asks the server, so it also shows that the connection works."""
        if self.name == "asyncpg":
            return self.run(connection.fetchval("SELECT port"))
        return self.call(self.execute(connection, "SELECT port").fetchone())[0]

    def close(self):
        while self.connections:
            connection = self.connections.pop()
            self.call(connection.terminate() if self.name == "asyncpg" else connection.close())
        self.run(asyncio.sleep(0))


def _driver(request):
    driver = Driver(request.param)
    yield driver
    driver.close()
    driver.loop.close()


driver = pytest.fixture(params=["psycopg", "async", "psycopg2", "asyncpg"], name="driver")(_driver)
libpq = pytest.fixture(params=["psycopg", "async", "psycopg2"], name="libpq")(_driver)
