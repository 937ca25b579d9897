"""asyncpg: use connect() of this module in place of asyncpg's, also as the argument connect of create_pool().

Such a connection is closed when a later primary accepts writes. A commit that loses it fails with asyncpg's own error.
"""

from __future__ import annotations

import asyncio
import functools
from typing import Any
from urllib.parse import unquote, urlsplit

import asyncpg

from ._http import Node
from ._login import WHO_IS_THERE, Login, Settings, take

__all__ = ["connect"]

_OF_ONE_HOST = (OSError, asyncio.TimeoutError, asyncpg.PostgresConnectionError, asyncpg.OperatorInterventionError)


@functools.cache
def _with_descriptor(given: type) -> type:
    """asyncpg shows its socket only to the constructor of a connection."""

    def __init__(self: Any, protocol: Any, transport: asyncio.Transport, *args: Any, **kwargs: Any) -> None:
        given.__init__(self, protocol, transport, *args, **kwargs)  # type: ignore[misc]
        self.pg_replica_descriptor = transport.get_extra_info("socket").fileno()

    return type(given.__name__, (given,), {"__init__": __init__, "__module__": __name__})


def _parameters(dsn: str, kwargs: dict[str, Any]) -> dict[str, Any]:
    """The hosts, and what else decides whether to follow the primary, in the form that libpq has."""
    found: dict[str, Any] = {name: take(name, dsn, {})[1] or None for name in ("host", "port")}
    if servers := urlsplit(dsn.replace("[", "(").replace("]", ")")).netloc.rpartition("@")[2]:
        pairs = [
            each.rpartition(":")[::2] if ":" in each.rpartition(")")[2] else (each, "") for each in servers.split(",")
        ]
        found["host"] = ",".join(unquote(host.strip("()")) for host, _ in pairs)
        found["port"] = ",".join(port or "5432" for _, port in pairs) if any(port for _, port in pairs) else None
    for name in ("host", "port"):
        if given := kwargs.get(name):
            found[name] = ",".join(map(str, given)) if isinstance(given, (list, tuple)) else given
    for name in ("target_session_attrs", "service"):
        found[name] = take(name, dsn, dict(kwargs))[1] or None
    return found


async def connect(dsn: str | None = None, **kwargs: Any) -> Any:
    """Takes the arguments of asyncpg.connect(), and http_port. The URL may have libpq's connect_timeout."""
    dsn, settings = Settings.take(dsn or "", kwargs)
    dsn, timeout = take("connect_timeout", dsn, kwargs)
    seconds = max(int(timeout or 0), 0) or None
    login = Login(_parameters(dsn, kwargs), settings)
    if not login.cluster:
        return await asyncpg.connect(dsn or None, **kwargs)
    # asyncpg never gets past a lost host, and before 0.28 knows no target_session_attrs. So each host is tried here.
    dsn, wanted = take("target_session_attrs", dsn, kwargs)
    kwargs["connection_class"] = _with_descriptor(kwargs.get("connection_class", asyncpg.Connection))
    await login.find_async()
    failure: Exception | None = None
    for node in login.nodes():
        attempt = asyncio.ensure_future(_connect_to(node, dsn, kwargs, wanted, login))
        try:
            # asyncpg computes SCRAM in the event loop, so the logins of a large pool take long on a healthy primary.
            while not (await asyncio.wait([attempt], timeout=seconds))[0]:
                if not await login.is_primary_async(node) and not attempt.done():
                    raise asyncio.TimeoutError(f"{node.host} has not answered within connect_timeout")
            if connection := attempt.result():
                return connection
        except _OF_ONE_HOST as error:
            failure = failure or error
        finally:
            attempt.cancel()
    raise failure or ConnectionError("none of the hosts accepts writes")


async def _connect_to(node: Node, dsn: str, kwargs: dict[str, Any], wanted: str, login: Login) -> Any:
    """Returns None if that node accepts no writes."""
    connection = await asyncpg.connect(dsn or None, **{**kwargs, "host": node.host, "port": node.port})
    try:
        reported = connection.get_settings()
        is_read_only = wanted != "primary" and getattr(reported, "default_transaction_read_only", "") == "on"
        if is_read_only or getattr(reported, "in_hot_standby", "") == "on":
            await connection.close()
            return None
        if not login.watch(connection.pg_replica_descriptor):
            await login.prove_async(*await connection.fetchrow(WHO_IS_THERE))
    except BaseException:
        connection.terminate()
        raise
    return connection
