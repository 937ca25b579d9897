"""psycopg_pool: use ConnectionPool and AsyncConnectionPool of this module in place of psycopg_pool's.

After a failover all idle connections are dead. psycopg_pool would lend each of them, or with check= sleep for 1, 2, 4
and more seconds between them. These pools check all idle connections as soon as one is found dead.
"""

from __future__ import annotations

import asyncio
import types
from typing import TYPE_CHECKING, Any, get_origin

import psycopg
import psycopg_pool

from .psycopg import AsyncConnection, Connection

__all__ = ["AsyncConnectionPool", "ConnectionPool"]

if TYPE_CHECKING:
    from psycopg.rows import TupleRow
    from psycopg_pool import AsyncConnectionPool as _AsyncPool
    from psycopg_pool import ConnectionPool as _Pool
    from typing_extensions import TypeVar

    _C = TypeVar("_C", bound=psycopg.Connection[Any], default=Connection[TupleRow])
    _A = TypeVar("_A", bound=psycopg.AsyncConnection[Any], default=AsyncConnection[TupleRow])
else:  # Before version 3.2 the pools are not generic.
    _C = _A = Any

    class _Pool(psycopg_pool.ConnectionPool):
        __class_getitem__ = classmethod(types.GenericAlias)

    class _AsyncPool(psycopg_pool.AsyncConnectionPool):
        __class_getitem__ = classmethod(types.GenericAlias)


def _mixed(ours: type, given: Any) -> Any:
    """The application's connection_class, such as Connection[DictRow], with this library's mixed in."""
    given = get_origin(given) or given or ours
    if issubclass(ours, given):
        return ours
    return given if issubclass(given, ours) else type(given.__name__, (ours, given), {"__module__": __name__})


class ConnectionPool(_Pool[_C]):
    def __init__(self, conninfo: Any = "", *, connection_class: type[_C] | None = None, **kwargs: Any) -> None:
        check: Any = kwargs.get("check")

        def check_all_if_dead(connection: _C) -> None:
            try:
                check(connection)
            finally:
                if connection.broken:
                    self.check()

        if check:
            kwargs["check"] = check_all_if_dead
        super().__init__(conninfo, connection_class=_mixed(Connection, connection_class), **kwargs)

    def putconn(self, conn: _C) -> None:
        is_dead = conn.broken
        super().putconn(conn)
        if is_dead and not self.closed:
            self.check()


class AsyncConnectionPool(_AsyncPool[_A]):
    def __init__(self, conninfo: Any = "", *, connection_class: type[_A] | None = None, **kwargs: Any) -> None:
        check: Any = kwargs.get("check")

        async def check_all_if_dead(connection: _A) -> None:
            try:
                await check(connection)
            finally:
                if connection.broken:
                    await asyncio.shield(self.check())

        if check:
            kwargs["check"] = check_all_if_dead
        super().__init__(conninfo, connection_class=_mixed(AsyncConnection, connection_class), **kwargs)

    async def putconn(self, conn: _A) -> None:
        is_dead = conn.broken
        await super().putconn(conn)
        if is_dead and not self.closed:
            # A canceled check() would lose the connections that it has taken out of the pool.
            await asyncio.shield(self.check())
