"""asyncpg's pool, and the limits that the README names. When one of these is gone, so must its sentence."""

import asyncio
import contextlib
import struct

import asyncpg
import pytest
from fakes import wait_until

import pg_replica.asyncpg

with_connect = pytest.mark.skipif(asyncpg.__version__ < "0.30", reason="the pool cannot take the library yet")
with_and_without = pytest.mark.parametrize("connect", [pg_replica.asyncpg.connect, asyncpg.connect])


def pool_of_one(cluster, connect):
    url = cluster.plain_url() if connect is asyncpg.connect else cluster.url()
    return asyncpg.create_pool(url, connect=connect, min_size=1, max_size=1)


@with_connect
def test_a_full_pool_of_asyncpg_is_whole_after_a_failover(cluster):
    async def use():
        async with asyncpg.create_pool(
            cluster.url(), connect=pg_replica.asyncpg.connect, min_size=2, max_size=2
        ) as pool:
            cluster.freeze_and_promote()
            lost = await asyncio.gather(pool.execute("WAIT"), pool.execute("WAIT"), return_exceptions=True)
            assert all(isinstance(error, Exception) for error in lost)
            async with pool.acquire(), pool.acquire() as second:
                assert await second.fetchval("SELECT port") == cluster.primary.port

    asyncio.run(use())


@pytest.mark.parametrize("attributes", ["", "read-write"])
def test_the_library_gets_past_a_node_that_refuses_logins(cluster, attributes):
    async def ask():
        connection = await pg_replica.asyncpg.connect(cluster.url(attributes))
        try:
            return await connection.fetchval("SELECT port")
        finally:
            await connection.close()

    cluster.promote(1)
    cluster.nodes[0].refuses = True
    assert asyncio.run(ask()) == cluster.nodes[1].port
    for node in cluster.nodes:
        node.refuses = True
    pytest.raises(asyncpg.CannotConnectNowError, asyncio.run, ask())


def test_a_lost_commit_of_asyncpg_keeps_its_own_error(cluster):
    async def pay():
        connection = await pg_replica.asyncpg.connect(cluster.url())
        async with connection.transaction():
            await connection.execute("INSERT")

    cluster.lose_commit = "after"
    pytest.raises(asyncpg.ConnectionDoesNotExistError, asyncio.run, pay())


@with_connect
@with_and_without
def test_a_timeout_on_a_frozen_primary_ends_only_with_the_library(cluster, connect):
    async def use():
        pool = await pool_of_one(cluster, connect)
        cluster.primary.frozen = True
        request = asyncio.ensure_future(pool.execute("WAIT", timeout=0.01))
        await asyncio.to_thread(wait_until, lambda: cluster.nodes[0].cancels)
        cluster.promote(1)
        if connect is asyncpg.connect:
            assert not (await asyncio.wait([request], timeout=0.5))[0]
        else:
            with pytest.raises((asyncio.TimeoutError, asyncpg.ConnectionDoesNotExistError)):
                await request
            assert await pool.fetchval("SELECT port") == cluster.primary.port
        pool.terminate()

    loop = asyncio.new_event_loop()  # asyncio.run() would wait for the request.
    loop.run_until_complete(use())
    loop.close()


@with_connect
@with_and_without
def test_the_limit_of_a_statement_between_the_servers_fatal_and_its_close(cluster, connect):
    async def use():
        pool = await pool_of_one(cluster, connect)
        fatal = b"SFATAL\0C57P01\0Mterminating\0\0"
        (peer,) = cluster.primary.sessions
        peer.sendall(b"E" + struct.pack("!i", len(fatal) + 4) + fatal)
        await asyncio.to_thread(wait_until, lambda: not unread(peer))
        with pytest.raises(asyncpg.InternalClientError):
            await pool.execute("INSERT")
        with pytest.raises(asyncio.TimeoutError):
            await pool.acquire(timeout=0.5)
        pool.terminate()

    asyncio.run(use())


def unread(peer):
    """The bytes that wait in the client's socket."""
    ends = [f":{peer.getpeername()[1]:04X}", f":{peer.getsockname()[1]:04X}"]
    with open("/proc/net/tcp") as sockets:
        return next(
            int(row[4].split(":")[1], 16) for row in map(str.split, sockets) if [row[1][-5:], row[2][-5:]] == ends
        )


@with_connect
@with_and_without
def test_the_limit_of_an_error_after_a_commit_that_has_succeeded(cluster, connect):
    async def pay():
        pool = await pool_of_one(cluster, connect)
        with pytest.raises(asyncpg.PostgresConnectionError):
            async with pool.acquire() as connection:
                async with connection.transaction():
                    await connection.execute("INSERT")
                cluster.crash_and_promote()
        pool.terminate()

    asyncio.run(pay())
    assert cluster.committed


@pytest.mark.parametrize(
    ("url", "hosts", "ports"),
    [
        ("postgresql://app:a%40b@db1,db2/app", "db1,db2", None),
        ("postgresql://db1,db2:5433/app", "db1,db2", "5432,5433"),
        ("postgresql://[fd00::1]:6,[fe80::1%25eth0]/app", "fd00::1,fe80::1%eth0", "6,5432"),
        ("postgresql:///app?host=db1,db2&port=6", "db1,db2", "6"),
    ],
)
def test_the_hosts_of_a_url(url, hosts, ports):
    found = pg_replica.asyncpg._parameters(url, {})
    assert (found["host"], found["port"]) == (hosts, ports)


def test_a_task_that_is_canceled_in_a_transaction_ends_with_its_frozen_primary(cluster):
    async def pay():
        connection = await pg_replica.asyncpg.connect(cluster.url())
        async with connection.transaction():
            await connection.execute("WAIT")

    async def cancel():
        task = asyncio.ensure_future(pay())
        await asyncio.to_thread(wait_until, lambda: "WAIT" in cluster.statements)
        cluster.primary.frozen = True
        task.cancel()
        await asyncio.to_thread(wait_until, lambda: cluster.nodes[0].cancels)
        cluster.promote(1)
        with contextlib.suppress(asyncio.CancelledError, asyncpg.ConnectionDoesNotExistError):
            await task

    asyncio.run(cancel())


@pytest.mark.parametrize("driver", ["asyncpg"], indirect=True)
def test_the_environment_may_ask_for_a_writable_node(cluster, driver, monkeypatch):
    monkeypatch.setenv("PGTARGETSESSIONATTRS", "read-write")
    cluster.promote(2)
    cluster.primary.http = b""
    assert driver.port(driver.connect(cluster.url(""))) == cluster.nodes[2].port


@pytest.mark.skipif(asyncpg.__version__ < "0.28", reason="asyncpg has no such enum yet")
@pytest.mark.parametrize("driver", ["asyncpg"], indirect=True)
def test_asyncpgs_enum_may_ask_for_a_writable_node(cluster, driver):
    wanted = asyncpg.connect_utils.SessionAttribute.read_write
    connection = driver.connect(cluster.url(""), target_session_attrs=wanted)
    cluster.freeze_and_promote()
    pytest.raises(asyncpg.ConnectionDoesNotExistError, driver.port, connection)


@pytest.mark.parametrize("driver", ["asyncpg"], indirect=True)
@pytest.mark.parametrize("in_environment", [False, True])
def test_hosts_may_have_their_ports_as_in_asyncpg(cluster, driver, monkeypatch, in_environment):
    hosts = ",".join(f"{node.address}:{node.port}" for node in cluster.nodes)
    url = f"postgresql://app@/app?http_port={cluster.http_ports()}&target_session_attrs=read-write&sslmode=disable"
    monkeypatch.setenv("PGHOST", hosts if in_environment else "")
    url += "" if in_environment else "&host=" + hosts
    connection = driver.connect(url)
    cluster.freeze_and_promote()
    pytest.raises(driver.lost, driver.port, connection)
    assert driver.port(driver.connect(url)) == cluster.nodes[1].port
