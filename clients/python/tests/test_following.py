"""Which node a login goes to, and when a connection is closed."""

import asyncio
import contextlib
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import asyncpg
import psycopg
import psycopg2.extras
import pytest
from fakes import TCP_REPAIR, Cluster, wait_until

import pg_replica.asyncpg
import pg_replica.psycopg
import pg_replica.psycopg2
from pg_replica import _cluster, _http, _login


def test_a_statement_ends_when_its_frozen_primary_is_replaced(cluster, driver, warnings):
    connection = driver.connect(cluster.url())
    cluster.freeze_and_promote()
    with pytest.raises(driver.lost):
        driver.port(connection)
    assert driver.port(driver.connect(cluster.url())) == cluster.nodes[1].port
    assert cluster.nodes[0].logins == 1
    wait_until(lambda: warnings() == ["closed 1 connections, because 127.0.0.1 is the primary now"])


def test_a_new_process_gets_past_a_frozen_first_host(cluster, driver):
    cluster.freeze_and_promote(2)
    assert driver.port(driver.connect(cluster.url())) == cluster.nodes[2].port
    assert [node.logins for node in cluster.nodes] == [0, 0, 1]


def test_a_login_waits_for_the_promotion(cluster, driver, monkeypatch):
    monkeypatch.setattr(_login, "PATIENCE_SECONDS", 3600)
    driver.connect(cluster.url())
    driver.close()
    cluster.primary = None
    threading.Thread(target=lambda: (cluster.await_questions(), cluster.promote(2))).start()
    assert driver.port(driver.connect(cluster.url())) == cluster.nodes[2].port


def test_logins_with_a_short_timeout_get_through_when_only_the_primarys_port_is_closed(cluster, monkeypatch):
    async def log_in():
        for _ in range(100):
            # If the timeout comes during the login on one host, psycopg 3.2 goes on, and raises the last host's error.
            with contextlib.suppress(asyncio.TimeoutError, psycopg.OperationalError):
                return await (await asyncio.wait_for(pg_replica.psycopg.AsyncConnection.connect(url), 0.3)).close()
        pytest.fail("each login has spent its time on the HTTP ports")

    url = cluster.url()
    pg_replica.psycopg.connect(url).close()
    monkeypatch.setattr(_login, "PATIENCE_SECONDS", 0.5)
    cluster.primary.http = b""
    asyncio.run(log_in())


def test_only_the_first_login_costs_statements(cluster, driver):
    for _ in range(3):
        driver.connect(cluster.url())
    assert cluster.statements == [_login.WHO_IS_THERE] + [_login.LACKS_EXTENSION] * (driver.name != "asyncpg")


def test_a_new_connection_is_as_the_driver_makes_it(cluster, libpq):
    connection = libpq.connect(cluster.url())
    assert (connection.autocommit, connection.info.transaction_status) == (False, 0)


@pytest.mark.parametrize(
    "answer",
    [
        "silent",
        b"",
        b"HTTP/1.1 503 Service Unavailable\r\n\r\n",
        b"HTTP/1.1 200 OK\r\n\r\n",
        b'HTTP/1.1 200 OK\r\n\r\n{"timeline": 9}',
        b'HTTP/1.1 200 OK\r\n\r\n{"timeline": 1e999, "cluster_id": [], "postmaster_start_us": 1}',
        b"HTTP/1.1 200 OK\r\n\r\n" + b"[" * 100_000,
    ],
    ids=range(7),
)
def test_silence_and_noise_close_nothing(cluster, answer, warnings):
    with pg_replica.psycopg.connect(cluster.url()) as connection:
        for node in cluster.nodes:
            node.http = answer
        cluster.await_questions(2)
        connection.execute("SELECT 1")
    assert not warnings()


@pytest.mark.parametrize("is_same_cluster", [False, True])
def test_only_a_later_primary_of_the_same_cluster_is_a_reason(cluster, other, is_same_cluster):
    with pg_replica.psycopg.connect(cluster.url(), autocommit=True) as connection:
        cluster.await_questions()
        other.promote(1)
        other.id = cluster.id if is_same_cluster else other.id
        for node, stranger in zip(cluster.nodes, other.nodes, strict=True):
            node.http = stranger
        if is_same_cluster:
            pytest.raises(psycopg.OperationalError, connection.execute, "WAIT")
        else:
            cluster.await_questions()
            connection.execute("SELECT 1")


def test_the_port_of_another_cluster_is_noticed(cluster, other, driver, warnings):
    other.promote(2)
    connections = [driver.connect(cluster.url(http=other)) for _ in range(3)]
    other.promote(1)
    other.await_questions()
    assert {driver.port(connection) for connection in connections} == {cluster.primary.port}
    assert len(warnings()) == 1 and "belongs to another cluster" in warnings()[0]


def test_a_node_that_has_become_a_standby_since_its_answer_gets_no_session(cluster, driver):
    driver.connect(cluster.url())
    cluster.nodes[0].at_login = lambda: cluster.promote(2)
    connection = driver.connect(cluster.url())
    wait_until(lambda: cluster.nodes[2].questions > 5)
    assert driver.port(connection) == cluster.nodes[2].port


@pytest.mark.parametrize("in_the_login", [False, True])
def test_a_server_that_is_promoted_anew_loses_only_its_former_sessions(cluster, in_the_login):
    pg_replica.psycopg.connect(cluster.url()).close()
    cluster.nodes[0].at_login = in_the_login and (lambda: cluster.promote(0))
    with pg_replica.psycopg.connect(cluster.url(), autocommit=True) as connection:
        cluster.await_questions()
        connection.execute("SELECT 1")
        cluster.promote(0)
        pytest.raises(psycopg.OperationalError, connection.execute, "WAIT")


@pytest.mark.parametrize(
    ("http", "listen", "words"),
    [
        (b"", "", "http_listen is not set"),
        ("silent", "*:8009", 'check http_port and the firewall (pg_replica.http_listen is "*:8009")'),
        ("Patroni", "*:8008", "1.8.0 or later"),
    ],
)
def test_without_the_port_one_warning_says_what_is_missing(cluster, driver, warnings, monkeypatch, http, listen, words):
    monkeypatch.setattr(_login, "PATIENCE_SECONDS", 3600)
    cluster.promote(1)
    cluster.primary.http, cluster.primary.http_listen = http, listen
    driver.connect(cluster.url())
    with monkeypatch.context() as later:
        later.setattr(_cluster.Cluster, "search", search_only_in_the_watcher)
        connection = driver.connect(cluster.url())
        assert driver.port(connection) == cluster.nodes[1].port
    assert len(warnings()) == 1 and words in warnings()[0]

    cluster.primary.http = None
    cluster.await_questions()
    cluster.freeze_and_promote(2)
    with pytest.raises(driver.lost):
        driver.port(connection)


def test_a_login_that_has_not_asked_does_not_doubt_a_port_that_has_come_back(cluster, warnings):
    def come_back():
        cluster.primary.http = None
        cluster.await_questions()

    cluster.primary.http = b""
    with pg_replica.psycopg.connect(cluster.url()):
        cluster.primary.at_login = come_back
        pg_replica.psycopg.connect(cluster.url()).close()
    assert len(warnings()) == 1


def search_only_in_the_watcher(cluster, is_wanted, search=_cluster.Cluster.search):
    assert threading.current_thread().name == "pg_replica"
    return search(cluster, is_wanted)


def test_silent_ports_are_waited_for_together_and_once(cluster, monkeypatch):
    monkeypatch.setattr(_cluster, "CALM_SECONDS", 3600)
    monkeypatch.setattr(_cluster, "start_thread", lambda run, name: True)
    rounds = []
    monkeypatch.setattr(_cluster, "ask", lambda places: rounds.append(1) or _http.ask(places))
    for node in cluster.nodes:
        node.http = "silent"
    for _ in range(3):
        pg_replica.psycopg.connect(cluster.url()).close()
    assert len(rounds) == 1


@pytest.mark.parametrize("attributes", ["standby", "prefer-standby", "read-only"])
def test_a_url_for_readers_is_left_to_the_driver(cluster, driver, warnings, attributes):
    cluster.promote(1)
    assert driver.port(driver.connect(cluster.url(attributes))) == cluster.nodes[0].port
    assert not any(node.questions for node in cluster.nodes) and not warnings()


def test_a_url_that_asks_for_no_writable_node_is_left_to_the_driver(cluster, driver, warnings):
    cluster.promote(1)
    assert {driver.port(driver.connect(cluster.url(""))) for _ in range(2)} == {cluster.nodes[0].port}
    assert len(warnings()) == 1 and "lacks target_session_attrs" in warnings()[0]


def test_a_single_host_is_left_to_the_driver(cluster, driver, warnings):
    node = cluster.primary
    driver.connect(f"postgresql://app@127.0.0.1:{node.port}/app?http_port={node.http_port}&connect_timeout=2")
    assert not node.questions and not warnings() and _login.WHO_IS_THERE not in cluster.statements


@pytest.mark.parametrize("form", ["names", "hostaddr", "keywords", "environment", "IPv6"])
def test_each_way_to_list_hosts(libpq, monkeypatch, form):
    try:
        cluster = Cluster("::1" if form == "IPv6" else "127.0.0.1")
    except OSError:
        pytest.skip("this machine has no IPv6")
    ports = ",".join(str(node.port) for node in cluster.nodes)
    given = {"host": "127.0.0.1,127.0.0.1,127.0.0.1", "port": ports, "target_session_attrs": "primary"}
    url, options = "", {"http_port": cluster.http_ports()}
    if form == "environment":
        for name, value in given.items():
            monkeypatch.setenv("PG" + name.upper().replace("_", ""), value)
    elif form == "keywords":
        url = " ".join(f"{name}={value}" for name, value in given.items())
    elif form == "hostaddr":
        options |= {**given, "hostaddr": given["host"], "host": "a.invalid,b.invalid,c.invalid"}
    else:
        url = cluster.url().replace("127.0.0.1", "localhost")
    cluster.freeze_and_promote(1)
    connection = libpq.connect(url, **options)
    assert form != "hostaddr" or connection.info.host == "b.invalid"
    cluster.freeze_and_promote(2)
    with pytest.raises(libpq.lost):
        libpq.port(connection)
    cluster.close()


def test_a_service_is_left_to_the_driver(cluster, libpq, warnings, monkeypatch, tmp_path):
    (tmp_path / "services").write_text(f"[app]\nhost=127.0.0.1\nport={cluster.primary.port}\n")
    monkeypatch.setenv("PGSERVICEFILE", str(tmp_path / "services"))
    assert libpq.port(libpq.connect("service=app")) == cluster.primary.port
    assert "service file" in warnings()[0]


@pytest.mark.parametrize("options", [{"http_port": "x"}, {"http_port": "1,2"}, {"resolve_timeout": "0"}])
def test_a_wrong_parameter_is_named(cluster, driver, options):
    with pytest.raises(ValueError, match=next(iter(options))):
        driver.connect(cluster.url(), **options)


def test_a_password_is_never_taken_for_a_parameter():
    url = "postgresql://app:a?http_port=1&b@db1,db2/app"
    assert _login.take("http_port", url, {}) == (url, "")
    assert _login.take("http_port", url + "?http_port=2", {}) == (url, "2")


def test_a_login_does_not_block_the_event_loop(cluster, monkeypatch):
    async def log_in():
        await (await pg_replica.psycopg.AsyncConnection.connect(cluster.url())).close()
        monkeypatch.setattr(_login, "PATIENCE_SECONDS", 3600)
        cluster.primary = None
        asyncio.get_running_loop().call_later(0.1, cluster.promote, 1)
        await (await pg_replica.psycopg.AsyncConnection.connect(cluster.url())).close()

    asyncio.run(log_in())


def test_psycopg2_keeps_the_factory_of_the_application(cluster):
    class Own(psycopg2.extras.DictConnection):
        def __init__(self, *args):
            super().__init__(*args)
            self.cursor().execute("SET search_path = app")

    connection = pg_replica.psycopg2.connect(cluster.url(), Own)
    assert isinstance(connection, Own) and isinstance(connection.cursor(), psycopg2.extras.DictCursor)
    cluster.freeze_and_promote()
    pytest.raises(psycopg2.OperationalError, connection.cursor().execute, "WAIT")


def test_asyncpg_keeps_the_arguments_of_the_application(cluster):
    class Own(asyncpg.Connection):
        pass

    async def connect():
        hosts, ports = [node.address for node in cluster.nodes], [node.port for node in cluster.nodes]
        connection = await pg_replica.asyncpg.connect(
            **{"host": hosts, "port": ports, "target_session_attrs": "read-write", "http_port": cluster.http_ports()},
            **{"connection_class": Own, "password": lambda: "secret", "server_settings": {"search_path": "app"}},
        )
        assert isinstance(connection, Own) and await connection.fetchval("SELECT port") == ports[1]
        connection.terminate()

    cluster.freeze_and_promote()
    asyncio.run(connect())


def test_asyncpg_gets_past_a_frozen_host_without_the_port(cluster):
    async def connect():
        connection = await pg_replica.asyncpg.connect(cluster.url() + "&connect_timeout=1")
        assert await connection.fetchval("SELECT port") == cluster.nodes[2].port
        connection.terminate()

    cluster.freeze_and_promote(2)
    cluster.primary.http = b""
    asyncio.run(connect())


def test_asyncpg_gives_a_slow_login_to_a_healthy_primary_more_than_connect_timeout(cluster):
    async def connect():
        cluster.primary.at_login = lambda: wait_until(lambda: cluster.primary.questions > 1)
        (await pg_replica.asyncpg.connect(cluster.url() + "&connect_timeout=1")).terminate()

    asyncio.run(connect())


def young_session(cluster):
    """The watcher gets no answer after this login, until the test sets http to None."""
    cluster.primary.at_login = lambda: setattr(cluster.primary, "http", b"")
    return pg_replica.psycopg.connect(cluster.url(), autocommit=True)


def test_a_young_session_ends_when_its_host_has_rebooted_and_is_the_primary_again(cluster):
    def come_back():
        wait_until(lambda: "REBOOT" in cluster.statements and not cluster.primary.sessions)
        cluster.primary.started += 1
        cluster.promote(0)
        cluster.primary.http = None

    with socket.socket() as trial:
        try:
            trial.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)
        except OSError:
            pytest.skip("the fake node needs CAP_NET_ADMIN to forget a connection")
    with young_session(cluster) as connection:
        threading.Thread(target=come_back).start()
        pytest.raises(psycopg.OperationalError, connection.execute, "REBOOT")


@pytest.mark.parametrize("connect", [pg_replica.psycopg.AsyncConnection.connect, pg_replica.asyncpg.connect])
def test_a_login_needs_no_place_in_the_default_executor(cluster, connect):
    async def log_in():
        loop, done = asyncio.get_running_loop(), threading.Event()
        loop.set_default_executor(ThreadPoolExecutor(1))
        loop.run_in_executor(None, done.wait)
        try:
            await (await asyncio.wait_for(connect(cluster.url()), 10)).close()
        finally:
            done.set()

    asyncio.run(log_in())


def test_the_watcher_does_not_use_a_sleep_that_the_application_has_replaced(cluster, monkeypatch):
    sleepers, sleep = set(), time.sleep
    monkeypatch.setattr(time, "sleep", lambda seconds: sleepers.add(threading.current_thread().name) or sleep(seconds))
    with pg_replica.psycopg.connect(cluster.url()):
        cluster.await_questions()
    assert "pg_replica" not in sleepers
