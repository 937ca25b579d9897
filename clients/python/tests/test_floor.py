"""Where the library is blind or must wait, an application is no worse off than with the plain driver."""

import asyncio
import os
import socket
import threading

import psycopg
import pytest
from fakes import wait_until

import pg_replica.psycopg
from pg_replica import _login, _names


def timeouts(connection):
    descriptor = getattr(connection, "pg_replica_descriptor", None) or connection.fileno()
    with socket.socket(fileno=os.dup(descriptor)) as copy:
        options = (socket.TCP_USER_TIMEOUT, socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL)
        return [copy.getsockopt(socket.IPPROTO_TCP, option) for option in options]


@pytest.mark.parametrize(
    ("more", "expected"), [("", [6000, 2, 1]), ("&tcp_user_timeout=0&keepalives_idle=9", [0, 9, 1])]
)
def test_a_session_has_the_tcp_timeouts_of_libpqs_string_unless_the_url_has_others(cluster, driver, more, expected):
    connection = driver.connect(cluster.url() + more)
    cluster.await_questions()
    assert timeouts(connection) == expected


@pytest.mark.parametrize("http", [None, b""])
def test_a_server_that_reads_slowly_keeps_its_session(cluster, http):
    """The control is the plain driver."""
    large, cluster.primary.http = "INSERT " + " " * 30_000_000, http
    with pg_replica.psycopg.connect(cluster.url() + "&tcp_user_timeout=1200", autocommit=True) as connection:
        cluster.primary.reads_after = 3
        connection.execute(large)
        wait_until(lambda: timeouts(connection)[0] == 1200)
    with psycopg.connect(cluster.plain_url() + "&tcp_user_timeout=1200", autocommit=True) as connection:
        pytest.raises(psycopg.OperationalError, connection.execute, large)


def test_a_login_in_a_long_failover_goes_nowhere_near_the_frozen_primary(cluster, driver, monkeypatch):
    monkeypatch.setattr(_login, "PATIENCE_SECONDS", 0)
    driver.connect(cluster.url())
    driver.close()
    cluster.nodes[0].frozen, cluster.primary = True, None
    with pytest.raises(driver.lost):
        driver.connect(cluster.url() + "&connect_timeout=1")
    threading.Thread(target=lambda: (cluster.await_questions(2), cluster.promote(2))).start()
    assert driver.port(driver.connect(cluster.url())) == cluster.nodes[2].port
    assert cluster.nodes[0].logins == 1


@pytest.mark.skipif(psycopg.__version__ < "3.2", reason="the plain driver gives up at the first host that is silent")
def test_a_blind_login_finds_a_node_that_is_promoted_while_it_waits_for_the_former_primary(cluster, driver):
    """So does the plain driver, which tries that one first."""
    driver.connect(cluster.url())
    driver.close()
    cluster.nodes[1].http, cluster.nodes[2].http = b"", b""
    cluster.nodes[0].frozen, cluster.primary = True, None
    threading.Thread(target=lambda: (wait_until(lambda: cluster.nodes[0].logins == 2), cluster.promote(2))).start()
    assert driver.port(driver.connect(cluster.url() + "&connect_timeout=2")) == cluster.nodes[2].port


@pytest.mark.parametrize("promoted", [0, 1])
def test_a_login_does_not_wait_for_a_primary_whose_port_is_closed(cluster, driver, monkeypatch, promoted):
    monkeypatch.setattr(_login, "PATIENCE_SECONDS", 3600)
    driver.connect(cluster.url())
    cluster.nodes[promoted].http = b""
    if promoted:
        cluster.freeze_and_promote(promoted)
    assert driver.port(driver.connect(cluster.url())) == cluster.nodes[promoted].port


@pytest.mark.skipif(not hasattr(psycopg.Connection, "cancel_safe"), reason="before psycopg 3.2")
def test_a_cancel_request_in_a_long_failover_goes_nowhere_near_the_frozen_primary(cluster, monkeypatch):
    async def cancel():
        connection = await pg_replica.psycopg.AsyncConnection.connect(cluster.url())
        cluster.nodes[0].frozen, cluster.primary = True, None
        with pytest.raises(psycopg.errors.CancellationTimeout):
            await connection.cancel_safe(timeout=0.5)
        await connection.close()

    monkeypatch.setattr(_login, "PATIENCE_SECONDS", 0)
    monkeypatch.setattr(psycopg.AsyncConnection, "cancel_safe", lambda *_, **__: pytest.fail("it would hang"))
    asyncio.run(cancel())


@pytest.mark.parametrize("is_new_process", [False, True])
@pytest.mark.parametrize("driver", ["psycopg", "async", "asyncpg"], indirect=True)
def test_nobody_waits_for_the_unanswered_name_of_a_lost_host(cluster, driver, names, monkeypatch, is_new_process):
    monkeypatch.setattr(_names, "ADDRESS_SECONDS", 0)
    connection = None if is_new_process else driver.connect(cluster.named_url())
    names["db1"] = "silent"
    cluster.freeze_and_promote(2)
    if connection:
        pytest.raises(driver.lost, driver.port, connection)
    assert driver.port(driver.connect(cluster.named_url())) == cluster.nodes[2].port


def test_a_name_that_has_a_new_address_is_followed(cluster, names, monkeypatch):
    monkeypatch.setattr(_names, "ADDRESS_SECONDS", 0)
    names["db2"] = "127.0.0.2"
    pg_replica.psycopg.connect(cluster.named_url()).close()
    names["db2"] = "127.0.0.1"
    cluster.freeze_and_promote(1)
    with pg_replica.psycopg.connect(cluster.named_url()) as connection:
        assert connection.info.host == "db2"
