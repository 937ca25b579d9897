"""psycopg_pool: use ConnectionPool and AsyncConnectionPool of this module in place of psycopg_pool's.

After a failover all idle connections are dead. psycopg_pool would lend each of them, or with check= sleep for 1, 2, 4
and more seconds between them. These pools check all idle connections as soon as one is found dead.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

import psycopg_pool

from .psycopg import AsyncConnection, Connection

__all__ = ["AsyncConnectionPool", "ConnectionPool"]

if TYPE_CHECKING:  # Before version 3.2 the pools are not generic.
    _Pool = psycopg_pool.ConnectionPool[Connection[Any]]
    _AsyncPool = psycopg_pool.AsyncConnectionPool[AsyncConnection[Any]]
else:
    _Pool, _AsyncPool = psycopg_pool.ConnectionPool, psycopg_pool.AsyncConnectionPool


class ConnectionPool(_Pool):
    def __init__(self, conninfo: Any = "", **kwargs: Any) -> None:
        check: Any = kwargs.get("check")

        def check_all_if_dead(connection: Connection[Any]) -> None:
            try:
                check(connection)
            finally:
                if connection.broken:
                    self.check()

        if check:
            kwargs["check"] = check_all_if_dead
        super().__init__(conninfo, **{"connection_class": Connection, **kwargs})

    def putconn(self, conn: Connection[Any]) -> None:
        is_dead = conn.broken
        super().putconn(conn)
        if is_dead and not self.closed:
            self.check()


class AsyncConnectionPool(_AsyncPool):
    def __init__(self, conninfo: Any = "", **kwargs: Any) -> None:
        check: Any = kwargs.get("check")

        async def check_all_if_dead(connection: AsyncConnection[Any]) -> None:
            try:
                await check(connection)
            finally:
                if connection.broken:
                    await asyncio.shield(self.check())

        if check:
            kwargs["check"] = check_all_if_dead
        super().__init__(conninfo, **{"connection_class": AsyncConnection, **kwargs})

    async def putconn(self, conn: AsyncConnection[Any]) -> None:
        is_dead = conn.broken
        await super().putconn(conn)
        if is_dead and not self.closed:
            # A canceled check() would lose the connections that it has taken out of the pool.
            await asyncio.shield(self.check())
