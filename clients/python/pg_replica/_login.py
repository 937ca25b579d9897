"""One login: which host to try first, and how its session comes to be watched. This module knows no driver.

An answer of the HTTP port only changes the order of the hosts. The driver still checks target_session_attrs.
"""

from __future__ import annotations

import asyncio
import copy
import enum
import math
import os
import re
import sys
import time
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple
from urllib.parse import unquote

from ._cluster import SEARCH_SECONDS, Cluster, Session, is_failing_over
from ._http import Answer, Node
from ._knock import Door, Knock
from ._log import NOT_NOTICED, NOT_RESOLVED, warn_once
from ._sockets import TCP_TIMEOUTS, Socket
from ._threads import in_own_thread, pause

HTTP_PORT = 8008
PATIENCE_SECONDS = 3.0
FOR_WRITERS = ("read-write", "primary")
WHO_IS_THERE = (
    "SELECT (extract(epoch FROM pg_catalog.pg_postmaster_start_time()) * 1000000)::pg_catalog.int8, "
    "pg_catalog.current_setting('pg_replica.http_listen', true)"
)
LACKS_EXTENSION = (
    "SELECT CASE WHEN pg_catalog.current_setting('pg_replica.report_commit_token', true) = 'on' "
    "THEN pg_catalog.to_regprocedure('pg_replica.commit_token()') IS NULL END"
)
NEEDS_EXTENSION = "this database needs CREATE EXTENSION pg_replica or ALTER EXTENSION pg_replica UPDATE"
# As in libpq, a password may hold a question mark.
URL_WITH_QUERY = re.compile(r"(postgres(?:ql)?://(?:[^@/]*@|(?![^@/]*@))[^?]*)\?(.*)", re.DOTALL)

_clusters: dict[tuple[Node, ...], Cluster] = {}
# The hosts, ports, databases and roles for which LACKS_EXTENSION was asked.
_checked: set[tuple[str, ...]] = set()


def take_all(name: str, url: str) -> tuple[str, list[str]]:
    """Removes a parameter from a URL. Returns the rest of the URL, and each value that the parameter had."""
    values = []
    if parts := URL_WITH_QUERY.fullmatch(url):
        kept = []
        for pair in parts[2].split("&"):
            if pair.startswith(name + "="):
                values.append(unquote(pair.partition("=")[2]))
            else:
                kept.append(pair)
        url = parts[1] + "?" * bool(kept) + "&".join(kept)
    return url, values


def take(name: str, url: str, options: dict[str, Any]) -> tuple[str, str]:
    """Removes a parameter from a URL and from keyword arguments. Returns the rest of the URL, and the value."""
    url, values = take_all(name, url)
    given = options.pop(name, None)
    if given is None:
        return url, values[-1] if values else ""
    return url, str(given.value if isinstance(given, enum.Enum) else given)


def refuse_repeated_hosts(url: str) -> None:
    for name in ("host", "hostaddr"):
        if len(set(take_all(name, url)[1])) > 1:
            raise ValueError(f"the URL repeats {name}=, and the driver would use only the last: write {name}=a,b,c")


def split_ports(servers: Sequence[str]) -> tuple[str, list[str]]:
    """Takes entries such as a:5433 or [::1]:5433 apart. Returns the hosts with commas, and a port or "" for each."""
    found = [re.fullmatch(r"(\[.*\]|[^:/]*):([0-9]+)", each) for each in servers]
    hosts = [(match[1] if match else each).strip("[]") for match, each in zip(found, servers, strict=True)]
    return ",".join(hosts), [match[2] if match else "" for match in found]


class Settings(NamedTuple):
    """The library's own parameters, which the drivers would refuse."""

    # Empty unless the application has given it.
    http_port: tuple[int, ...]
    resolve_timeout: int

    @classmethod
    def take(cls, url: str, options: dict[str, Any]) -> tuple[str, Settings]:
        refuse_repeated_hosts(url)
        url, ports = take("http_port", url, options)
        url, seconds = take("resolve_timeout", url, options)
        listed = ports.split(",") if ports else []
        if not all(re.fullmatch(r" *[0-9]{1,5} *", port) and 0 < int(port) < 65536 for port in listed):
            raise ValueError(f'http_port must be a port, or one for each host with commas, not "{ports}"')
        if not re.fullmatch(r"[1-9][0-9]{0,8}|", seconds):
            raise ValueError(f'resolve_timeout must be a positive number of seconds, not "{seconds}"')
        return url, cls(tuple(map(int, listed)), int(seconds or 30))


def value_of(parameters: Mapping[str, Any], name: str) -> str:
    given = parameters.get(name)
    variable = "PG" + name.upper() if name == "connect_timeout" else "PG" + name.upper().replace("_", "")
    return os.environ.get(variable, "") if given is None else str(given)


def _cluster_of(nodes: tuple[Node, ...]) -> Cluster:
    return _clusters.get(nodes) or _clusters.setdefault(nodes, Cluster(nodes))


def _cluster_for(parameters: Mapping[str, Any], http_ports: tuple[int, ...]) -> Cluster | None:
    """Returns None where the driver is to connect as it does without this library."""
    hosts, addresses, ports = (
        [each.strip() for each in value_of(parameters, name).split(",")] for name in ("host", "hostaddr", "port")
    )
    count, wanted = max(len(hosts), len(addresses)), value_of(parameters, "target_session_attrs")
    if wanted not in ("", "any", *FOR_WRITERS):
        return None
    if value_of(parameters, "service"):
        warn_once(NOT_NOTICED + "this library reads no service file, so list the hosts in the connection string")
    elif count == 1:
        pass  # A proxy or a virtual address follows the primary.
    elif wanted not in FOR_WRITERS:
        warn_once(NOT_NOTICED + "the connection string lacks target_session_attrs=read-write")
    elif sys.platform != "linux":
        warn_once(NOT_NOTICED + "this library needs Linux for that")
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
            return _cluster_of(nodes)
        warn_once(NOT_NOTICED + "the list of hosts has a Unix socket, or an empty entry")
    return None


class Login:
    """A driver calls find(), connects with order(), and gives hear() the session's answers to its questions()."""

    def __init__(self, parameters: Mapping[str, Any], settings: Settings) -> None:
        self.cluster = _cluster_for(parameters, settings.http_port or (HTTP_PORT,))
        if self.cluster and not settings.http_port:
            self.cluster = self.cluster.moved or self.cluster
        self._parameters, self._settings = parameters, settings
        self._primary: Answer | None = None
        self._others: list[Answer] = []
        self._asked = False
        self._session: Session | None = None
        # At the door of a former primary that is silent: since when, and whether the driver need not try it too.
        self._knock: Knock | None = None
        self._knocked_at = 0.0
        self._gone: Node | None = None

    def find(self) -> None:
        while self._must_wait():
            time.sleep(SEARCH_SECONDS)

    async def find_async(self) -> None:
        while self.cluster and not self.cluster.unusable and await in_own_thread(self._must_wait):  # noqa: ASYNC110
            await asyncio.sleep(SEARCH_SECONDS)

    def _must_wait(self) -> bool:
        knock, self._knock = self._knock, None
        # A node that is being promoted may be too busy for one answer, which does not end a wait that has begun.
        if not self._misses_only_the_primary() and not (knock and self._hears_no_primary()):
            return False
        assert self.cluster and self.cluster.latest
        # All logins share one span of patience. Else those with a shorter timeout would never reach the driver.
        is_patient = self.cluster.seconds_without_primary() < PATIENCE_SECONDS
        former = self.cluster.latest
        if any(answer.place.node == former.node for answer in self._others):
            return is_patient
        # The driver would wait for a lost host, and miss the promotion meanwhile. So the login does that waiting.
        if not knock:
            knock, self._knocked_at = Knock(former.family, former.of_server()), time.monotonic()
        door = knock.wait(SEARCH_SECONDS)
        if door is not Door.SILENT:
            return is_patient and door is Door.REFUSED
        if is_patient or time.monotonic() - self._knocked_at < self._connect_timeout():
            self._knock = knock
            return True
        self._gone = former.node
        return False

    def _misses_only_the_primary(self) -> bool:
        """Asks the nodes once. A login waits only for a promotion that it would see, on ports of its own cluster."""
        if not self.cluster or self.cluster.unusable:
            return False
        known = self.cluster.cluster_id
        self._primary, self._others = self.cluster.search(lambda answer: known in ("", answer.cluster_id))
        self._asked = True
        if not known or self._primary or not self.cluster.latest or not is_failing_over(self._others):
            return False
        return {answer.place.node for answer in self._others} | {self.cluster.latest.node} == set(self.cluster.nodes)

    def _hears_no_primary(self) -> bool:
        assert self.cluster
        return not (self.cluster.unusable or self._primary or any(answer.is_primary for answer in self._others))

    def _connect_timeout(self) -> float:
        """Without that parameter, psycopg waits for as long as Linux tries to connect."""
        given = value_of(self._parameters, "connect_timeout").strip()
        return int(given) if given.isdecimal() and int(given) else 130

    async def is_primary_async(self, node: Node) -> bool:
        """Asks anew, and leaves this login as it is."""
        again = copy.copy(self)
        again._primary = None
        await in_own_thread(again._misses_only_the_primary)
        return bool(again._primary and again._primary.place.node == node)

    def nodes(self) -> list[Node]:
        """The primary comes first. A former one that is silent has the others before it, and again after it, since one
        may be promoted during the wait."""
        if not self.cluster:
            return []
        ranks = {self.cluster.latest.node: 1} if self._asked and self.cluster.latest else {}
        ranks |= {answer.place.node: -answer.is_primary for answer in self._others}
        ranks |= {self._primary.place.node: -2} if self._primary else {}
        nodes = sorted((node for node in self.cluster.nodes if node != self._gone), key=lambda node: ranks.get(node, 0))
        return nodes + nodes[:-1] if ranks.get(nodes[-1]) == 1 else nodes

    def order(self) -> dict[str, str]:
        """The parameters for libpq that put the primary first, and the TCP timeouts that the application left out."""
        if not self.cluster:
            return {}
        self.cluster.refresh_names()
        entries = [(node.host, address, node.port) for node in self.nodes() for address in self._addresses(node)]
        lists = (",".join(map(str, each)) for each in zip(*entries, strict=True))
        order = {name: text for name, text in zip(("host", "hostaddr", "port"), lists, strict=True) if text.strip(",")}
        if self._primary and ("load_balance_hosts" in self._parameters or "PGLOADBALANCEHOSTS" in os.environ):
            order["load_balance_hosts"] = "disable"
        return order | {name: value for name, value in TCP_TIMEOUTS.items() if name not in self._parameters}

    def _addresses(self, node: Node) -> list[str]:
        """psycopg looks up all names before it tries the first. An empty address leaves that to it."""
        assert self.cluster
        name = self.cluster.names[node]
        if name.is_address:
            return [node.hostaddr]
        if not self._primary:
            return [place.hostaddr() for place in name.places] if name.places and name.is_unanswered() else [""]
        places = [self._primary.place] if self._primary.place.node == node else []
        if places or name.is_fresh():
            places += name.places
        return list(dict.fromkeys(place.hostaddr() for place in places))

    def questions(self, descriptor: int) -> list[str]:
        questions = [] if self.watch(descriptor) else [WHO_IS_THERE]
        target = tuple(value_of(self._parameters, name) for name in ("host", "port", "dbname", "user"))
        if target not in _checked and value_of(self._parameters, "target_session_attrs") in ("", "any", *FOR_WRITERS):
            _checked.add(target)
            questions.append(LACKS_EXTENSION)
        return questions

    def watch(self, descriptor: int) -> bool:
        """Returns False if the session must first answer WHO_IS_THERE."""
        if not self.cluster:
            return True
        own = Socket.of(descriptor)
        self._session = Session(own, own.user_timeout())
        if not self._primary or self._primary.cluster_id != self.cluster.cluster_id:
            return False
        places, peer = [self._primary.place, *self.cluster.names[self._primary.place.node].places], own.peer()
        if not peer or peer[1][:2] not in [place.of_server()[:2] for place in places]:
            return False
        self._session.own = self._primary
        self.cluster.watch(self._session)
        return True

    def hear(self, question: str, answer: Sequence[Any] | Exception) -> None:
        if question == LACKS_EXTENSION:
            if isinstance(answer, Exception) or answer[0]:
                warn_once(NOT_RESOLVED + (str(answer).strip() if isinstance(answer, Exception) else NEEDS_EXTENSION))
        elif isinstance(answer, Exception):
            assert self.cluster and self._session
            warn_once(f"{NOT_NOTICED}the session cannot tell its server: {str(answer).strip()}")
            self.cluster.watch(self._session)
        else:
            self._prove(*answer)

    async def hear_async(self, question: str, answer: Sequence[Any] | Exception) -> None:
        await in_own_thread(lambda: self.hear(question, answer))

    def _prove(self, started: int, http_listen: str | None) -> None:
        """Another cluster on the same hosts may own the HTTP port. The start time tells the session's own server."""
        assert self.cluster and self._session
        own, others = self._primary, list[Answer]()
        if own and own.started != started:
            own = None
        if not own and (self._move(http_listen) or self._primary or self._others):
            own, others = self.cluster.search(lambda answer: answer.started == started)
        self._session.started, self._session.own = started, own
        if own:
            self.cluster.trust(own)
        elif self._asked and not self.cluster.unusable:
            self.cluster.unusable = True
            if not self.cluster.survey.has_found_closed_port:
                warn_once(NOT_NOTICED + _what_is_missing(self.cluster.nodes, http_listen, others))
        self.cluster.watch(self._session)

    def _move(self, http_listen: str | None) -> bool:
        """Takes the HTTP port that the server names, unless the application has named one, or the present one works."""
        assert self.cluster
        named = re.search(r":([0-9]{1,5})\s*$", http_listen or "")
        if not named or self._settings.http_port or self.cluster.cluster_id:
            return False
        nodes = tuple(node._replace(http_port=int(named[1])) for node in self.cluster.nodes)
        if nodes == self.cluster.nodes:
            return False
        usual = _cluster_of(tuple(node._replace(http_port=HTTP_PORT) for node in nodes))
        self.cluster = usual.moved = _cluster_of(nodes)
        return True

    def keep_watching(self) -> None:
        """A process that has forked since the login has no watcher."""
        if self.cluster:
            self.cluster.start_watcher()

    def reaches_server(self, seconds: float) -> bool:
        """A cancel request has a socket of its own, on which the driver would wait for a lost or frozen server."""
        if not self._session:
            return True
        self.keep_watching()
        deadline, knock = time.monotonic() + (seconds or math.inf), None
        while (peer := self._session.socket.peer()) and time.monotonic() < deadline:
            knock = knock or Knock(*peer)
            if knock.wait(SEARCH_SECONDS) is not Door.SILENT:
                return True
            pause(SEARCH_SECONDS)
        return False

    def is_connected(self) -> bool:
        return not self._session or bool(self._session.socket.peer())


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
