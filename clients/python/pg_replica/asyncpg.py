"""asyncpg: use connect() of this module in place of asyncpg's, also as the argument connect of create_pool().

Such a connection is closed when a later primary accepts writes. A commit that loses it fails with asyncpg's own error.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import inspect
import itertools
from typing import Any
from urllib.parse import unquote, urlsplit

import asyncpg

from ._http import Node
from ._login import WHO_IS_THERE, Login, Settings, split_ports, take, value_of
from ._sockets import TCP_OPTIONS, TCP_TIMEOUTS, Socket

__all__ = ["connect"]

_OF_ONE_HOST = (OSError, asyncio.TimeoutError, asyncpg.PostgresConnectionError, asyncpg.OperatorInterventionError)
# Without this, asyncpg would go by PGTARGETSESSIONATTRS. Before 0.28 it knows neither.
_ANY_HOST = {name: "any" for name in inspect.signature(asyncpg.connect).parameters if name == "target_session_attrs"}


class _Connection:
    """asyncpg shows its socket only to the constructor. And a task that is canceled waits for the server's answer to
    the cancel request, also after the connection is lost."""

    _cancel_sent: asyncio.Future[None] | None = None

    def __init__(self: Any, protocol: Any, transport: asyncio.Transport, *args: Any, **kwargs: Any) -> None:
        super().__init__(protocol, transport, *args, **kwargs)  # type: ignore[call-arg]
        self.pg_replica_descriptor = transport.get_extra_info("socket").fileno()

    def _cancel_current_command(self: Any, sent: asyncio.Future[None]) -> None:
        def pass_on(done: asyncio.Future[None]) -> None:
            done.exception()  # A request that fails leaves the statement to end by itself.
            if not sent.done():
                sent.set_result(None)

        self._cancel_sent, own = sent, sent.get_loop().create_future()
        own.add_done_callback(pass_on)
        super()._cancel_current_command(own)  # type: ignore[misc]

    def _cleanup(self: Any) -> None:
        super()._cleanup()  # type: ignore[misc]
        if not self._cancel_sent or self._cancel_sent.get_loop().is_closed():
            return
        if not self._cancel_sent.done():
            self._cancel_sent.set_result(None)
        # Only the coroutine that awaits the future for the server's answer leads to that future.
        waiting = self._protocol._wait_for_cancellation()
        with contextlib.closing(waiting), contextlib.suppress(Exception, asyncio.CancelledError):
            answer = waiting.send(None)
            answer.set_exception(asyncpg.ConnectionDoesNotExistError("connection was closed during a cancellation"))
            answer.exception()


@functools.cache
def _mixed(given: type) -> type:
    return type(given.__name__, (_Connection, given), {"__module__": __name__})


def _parameters(dsn: str, kwargs: dict[str, Any]) -> dict[str, Any]:
    """The hosts, and what else decides whether to follow the primary, in the form that libpq has."""
    found: dict[str, Any] = {name: take(name, dsn, {})[1] or None for name in ("host", "port")}
    if servers := urlsplit(dsn.replace("[", "(").replace("]", ")")).netloc.rpartition("@")[2]:
        pairs = [
            each.rpartition(":")[::2] if ":" in each.rpartition(")")[2] else (each, "") for each in servers.split(",")
        ]
        found["host"] = ",".join(unquote(host.strip("()")) for host, _ in pairs)
        found["port"] = ",".join(port or "5432" for _, port in pairs) if any(port for _, port in pairs) else None
    elif not kwargs.get("host"):  # Unlike libpq, asyncpg takes ports in the parameter host and in PGHOST.
        hosts, ports = split_ports(value_of(found, "host").split(","))
        if any(ports):
            usual = value_of(found, "port") or "5432"
            found["host"], found["port"] = hosts, ",".join(port or usual for port in ports)
    for name in ("host", "port"):
        if given := kwargs.get(name):
            found[name] = ",".join(map(str, given)) if isinstance(given, (list, tuple)) else given
    for name in ("target_session_attrs", "service"):
        found[name] = take(name, dsn, dict(kwargs))[1] or None
    return found


def _lists(parameters: dict[str, Any]) -> dict[str, Any]:
    """asyncpg takes no list with commas as an argument, and no IPv6 address in the URL's parameter host."""
    hosts, ports = (str(parameters[name] or "") for name in ("host", "port"))
    if "," not in hosts and ":" not in hosts:
        return {}
    lists: dict[str, Any] = {"host": [host.strip() for host in hosts.split(",")]}
    if ports:
        lists["port"] = [int(port or 5432) for port in ports.split(",")]
    return lists


async def connect(dsn: str | None = None, **kwargs: Any) -> Any:
    """Takes the arguments of asyncpg.connect(), http_port, and libpq's connect_timeout and TCP timeouts."""
    dsn, settings = Settings.take(dsn or "", kwargs)
    dsn, timeout = take("connect_timeout", dsn, kwargs)
    seconds = max(int(timeout or 0), 0) or None
    tcp = {}
    for name in ("keepalives", *TCP_OPTIONS):
        dsn, value = take(name, dsn, kwargs)
        if value:
            tcp[name] = str(int(value))
    parameters = {**_parameters(dsn, kwargs), "connect_timeout": seconds}
    login = Login(parameters, settings)
    kwargs["connection_class"] = _mixed(kwargs.get("connection_class", asyncpg.Connection))
    if not login.cluster:
        connection = await _connect_past_refusals(dsn or None, {**kwargs, **_lists(parameters)})
        if tcp:
            Socket.of(connection.pg_replica_descriptor).set_timeouts(tcp)
        return connection
    # asyncpg never gets past a lost host, and before 0.28 knows no target_session_attrs. So each host is tried here.
    dsn, wanted = take("target_session_attrs", dsn, kwargs)[0], value_of(parameters, "target_session_attrs")
    await login.find_async()
    failure: Exception | None = None
    for node in login.nodes():
        attempt = asyncio.ensure_future(_connect_to(node, dsn, kwargs, wanted, TCP_TIMEOUTS | tcp, login))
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


async def _connect_past_refusals(dsn: str | None, kwargs: dict[str, Any]) -> Any:
    """asyncpg stops at a node that refuses logins for now. It then chooses again, among the nodes that do not."""
    try:
        return await asyncpg.connect(dsn, **kwargs)
    except asyncpg.CannotConnectNowError:
        hosts, ports = kwargs.get("host"), kwargs.get("port")
        if not isinstance(hosts, list):
            raise
        admitting = []
        for host, port in zip(hosts, itertools.cycle(ports or [None])):
            with contextlib.suppress(*_OF_ONE_HOST):
                await (await asyncpg.connect(dsn, **{**kwargs, **_ANY_HOST, "host": host, "port": port})).close()
                admitting.append((host, port))
        if not admitting:
            raise
    lists = {"host": [host for host, _ in admitting], "port": ports and [port for _, port in admitting]}
    return await asyncpg.connect(dsn, **{**kwargs, **lists})


async def _connect_to(
    node: Node, dsn: str, kwargs: dict[str, Any], wanted: str, tcp: dict[str, str], login: Login
) -> Any:
    """Returns None if that node accepts no writes."""
    connection = await asyncpg.connect(dsn or None, **{**kwargs, **_ANY_HOST, "host": node.host, "port": node.port})
    try:
        reported = connection.get_settings()
        is_read_only = wanted != "primary" and getattr(reported, "default_transaction_read_only", "") == "on"
        if is_read_only or getattr(reported, "in_hot_standby", "") == "on":
            await connection.close()
            return None
        Socket.of(connection.pg_replica_descriptor).set_timeouts(tcp)
        if not login.watch(connection.pg_replica_descriptor):
            try:
                answer = await connection.fetchrow(WHO_IS_THERE)
            except asyncpg.InsufficientPrivilegeError as error:
                answer = error
            await login.hear_async(WHO_IS_THERE, answer)
    except BaseException:
        connection.terminate()
        raise
    return connection
