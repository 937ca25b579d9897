"""One login: which host to try first, and how its session comes to be watched. This module knows no driver.

An answer of the HTTP port only changes the order of the hosts. The driver still checks target_session_attrs.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import copy
import functools
import os
import re
import sys
import threading
import time
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple, TypeVar
from urllib.parse import unquote

from ._cluster import LOG, SEARCH_SECONDS, Cluster, Session, is_failing_over
from ._http import Answer, Node
from ._sockets import Socket

PATIENCE_SECONDS = 3.0
FOR_WRITERS = ("read-write", "primary")
WHO_IS_THERE = (
    "SELECT (extract(epoch FROM pg_catalog.pg_postmaster_start_time()) * 1000000)::pg_catalog.int8, "
    "pg_catalog.current_setting('pg_replica.http_listen', true)"
)

_T = TypeVar("_T")
_clusters: dict[tuple[Node, ...], Cluster] = {}


def take(name: str, url: str, options: dict[str, Any]) -> tuple[str, str]:
    """Removes a parameter from a URL and from keyword arguments. Returns the rest of the URL, and the value."""
    value = ""
    # As in libpq, a password may hold a question mark.
    if parts := re.fullmatch(r"(postgres(?:ql)?://(?:[^@/]*@|(?![^@/]*@))[^?]*)\?(.*)", url, re.DOTALL):
        kept = []
        for pair in parts[2].split("&"):
            if pair.startswith(name + "="):
                value = unquote(pair.partition("=")[2])
            else:
                kept.append(pair)
        url = parts[1] + "?" * bool(kept) + "&".join(kept)
    given = options.pop(name, None)
    return url, value if given is None else str(given)


class Settings(NamedTuple):
    """The library's own parameters, which the drivers would refuse."""

    http_port: tuple[int, ...]
    resolve_timeout: int

    @classmethod
    def take(cls, url: str, options: dict[str, Any]) -> tuple[str, Settings]:
        url, ports = take("http_port", url, options)
        url, seconds = take("resolve_timeout", url, options)
        ports = ports or "8008"
        if not all(re.fullmatch(r" *[0-9]{1,5} *", port) and 0 < int(port) < 65536 for port in ports.split(",")):
            raise ValueError(f'http_port must be a port, or one for each host with commas, not "{ports}"')
        if not re.fullmatch(r"[1-9][0-9]{0,8}|", seconds):
            raise ValueError(f'resolve_timeout must be a positive number of seconds, not "{seconds}"')
        return url, cls(tuple(map(int, ports.split(","))), int(seconds or 30))


@functools.cache
def warn_once(reason: str) -> None:
    LOG.warning("the loss of the primary's host will not be noticed: %s", reason)


def _cluster_for(parameters: Mapping[str, Any], http_ports: tuple[int, ...]) -> Cluster | None:
    """Returns None where the driver is to connect as it does without this library."""

    def value(name: str) -> str:
        given = parameters.get(name)
        return os.environ.get("PG" + name.upper().replace("_", ""), "") if given is None else str(given)

    hosts, addresses, ports = (value(name).split(",") for name in ("host", "hostaddr", "port"))
    count, wanted = max(len(hosts), len(addresses)), value("target_session_attrs")
    if wanted not in ("", "any", *FOR_WRITERS):
        return None
    if value("service"):
        warn_once("this library reads no service file, so list the hosts in the connection string")
    elif count == 1:
        pass  # A proxy or a virtual address follows the primary.
    elif wanted not in FOR_WRITERS:
        warn_once("the connection string lacks target_session_attrs=read-write")
    elif sys.platform != "linux":
        warn_once("this library needs Linux for that")
    elif len(http_ports) not in (1, count):
        raise ValueError(f"http_port has {len(http_ports)} ports for {count} hosts")
    else:
        hosts, addresses = ([""] * count if each == [""] else each for each in (hosts, addresses))
        try:
            numbers = [int(port or 5432) for port in (ports * count if len(ports) == 1 else ports)]
            nodes = tuple(
                Node(*each) for each in zip(hosts, addresses, numbers, (http_ports * count)[:count], strict=True)
            )
        except ValueError:
            return None  # The driver says what is wrong.
        if all(node.hostaddr or node.host[:1] not in "/@" for node in nodes):
            return _clusters.setdefault(nodes, Cluster(nodes))
        warn_once("the list of hosts has a Unix socket")
    return None


class Login:
    """A driver calls find(), connects with order(), and then calls watch()."""

    def __init__(self, parameters: Mapping[str, Any], settings: Settings) -> None:
        self.cluster = _cluster_for(parameters, settings.http_port)
        self._shuffles = "load_balance_hosts" in parameters or "PGLOADBALANCEHOSTS" in os.environ
        self._primary: Answer | None = None
        self._asked = self._heard = False
        self._session: Session | None = None

    def find(self) -> None:
        while self._must_wait():
            time.sleep(SEARCH_SECONDS)

    async def find_async(self) -> None:
        while self.cluster and not self.cluster.unusable and await _in_own_thread(self._must_wait):  # noqa: ASYNC110
            await asyncio.sleep(SEARCH_SECONDS)

    def _must_wait(self) -> bool:
        """Asks the nodes once. Only ports that are known to be this cluster's can make a login wait."""
        if not self.cluster or self.cluster.unusable:
            return False
        known = self.cluster.cluster_id
        self._primary, others = self.cluster.search(lambda answer: known in ("", answer.cluster_id))
        self._asked, self._heard = True, bool(self._primary or others)
        if not known or self._primary or not is_failing_over(others):
            return False
        # All logins share one span of patience. Else those with a shorter timeout would never reach the driver.
        return self.cluster.seconds_without_primary() < PATIENCE_SECONDS

    async def is_primary_async(self, node: Node) -> bool:
        """Asks anew, and leaves this login as it is."""
        again = copy.copy(self)
        again._primary = None
        await again.find_async()
        return bool(again._primary and again._primary.place.node == node)

    def nodes(self) -> list[Node]:
        first = self._primary and self._primary.place.node
        return sorted(self.cluster.nodes, key=lambda node: node != first) if self.cluster else []

    def order(self) -> dict[str, str]:
        """The parameters for libpq that put the primary first."""
        if not self._primary:
            return {}
        nodes = self.nodes()
        lists = {name: ",".join(str(getattr(node, name)) for node in nodes) for name in ("host", "hostaddr", "port")}
        order = {name: text for name, text in lists.items() if text.strip(",")}
        return {**order, "load_balance_hosts": "disable"} if self._shuffles else order

    def watch(self, descriptor: int) -> bool:
        """Returns False if the driver must first give the session's answer to WHO_IS_THERE to prove()."""
        if not self.cluster:
            return True
        self._session = Session(Socket.of(descriptor))
        if not self._primary or self._primary.cluster_id != self.cluster.cluster_id:
            return False
        node = self._primary.place.node
        if self._session.socket.peer() not in [(place.address[0], node.port) for place in self.cluster.places_of(node)]:
            return False
        self._session.own = self._primary
        self.cluster.watch(self._session)
        return True

    def prove(self, started: int, http_listen: str | None) -> None:
        """Another cluster on the same hosts may own the HTTP port. The start time tells the session's own server."""
        assert self.cluster and self._session
        own, others = self._primary, list[Answer]()
        if own and own.started != started:
            own = None
        if not own and self._heard:
            own, others = self.cluster.search(lambda answer: answer.started == started)
        self._session.started, self._session.own = started, own
        if own:
            self.cluster.trust(own)
        elif self._asked and not self.cluster.unusable:
            self.cluster.unusable = True
            reason = _what_is_missing(self.cluster.nodes, http_listen, others)
            LOG.warning("the loss of the primary's host will not be noticed: %s", reason)
        self.cluster.watch(self._session)

    async def prove_async(self, started: int, http_listen: str | None) -> None:
        if self._heard:
            await _in_own_thread(lambda: self.prove(started, http_listen))
        else:
            self.prove(started, http_listen)

    def keep_watching(self) -> None:
        """A process that has forked since the login has no watcher."""
        if self.cluster:
            self.cluster.start_watcher()

    def is_replaced(self) -> bool:
        """Whether the last find() has found a later primary than that of this login."""
        return bool(self._session and self._primary and self._session.is_ended_by(self._primary))


async def _in_own_thread(call: Callable[[], _T]) -> _T:
    """asyncio.to_thread() would wait for a place in the default executor, which the application may have filled."""
    result: concurrent.futures.Future[_T] = concurrent.futures.Future()

    def run() -> None:
        if result.set_running_or_notify_cancel():
            try:
                result.set_result(call())
            except BaseException as error:
                result.set_exception(error)

    threading.Thread(target=run, name="pg_replica login", daemon=True).start()
    return await asyncio.wrap_future(result)


def _what_is_missing(nodes: tuple[Node, ...], http_listen: str | None, answers: list[Answer]) -> str:
    ports = ", ".join(sorted({str(node.http_port) for node in nodes}))
    if not http_listen:
        return "pg_replica.http_listen is not set on the primary"
    setting = f'pg_replica.http_listen is "{http_listen}"'
    if any(answer.cluster_id for answer in answers):
        return f"the HTTP port {ports} belongs to another cluster, so set http_port ({setting})"
    if any(answer.is_primary for answer in answers):
        return f"the HTTP port {ports} is not that of pg_replica 1.8.0 or later"
    return f"the primary does not answer on the HTTP port {ports}, so check http_port and the firewall ({setting})"
