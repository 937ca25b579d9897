"""Asks the nodes' HTTP ports who the primary is.

This uses no HTTP library, because tracers would record its calls.
"""

from __future__ import annotations

import contextlib
import json
import re
import selectors
import socket
import time
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

ANSWER_SECONDS = 0.3
LONGEST_ANSWER = 65536


class Node(NamedTuple):
    """An entry in the list of hosts. Either of host and hostaddr may be empty."""

    host: str
    hostaddr: str
    port: int
    http_port: int


class Place(NamedTuple):
    """One address of a node's HTTP port."""

    node: Node
    family: int
    address: tuple[Any, ...]

    def of_server(self) -> tuple[Any, ...]:
        return self.address[0], self.node.port, *self.address[2:]

    def hostaddr(self) -> str:
        host, _, *of_ipv6 = self.address
        return f"{host}%{of_ipv6[1]}" if of_ipv6 and of_ipv6[1] else str(host)


class Answer(NamedTuple):
    """Only a primary of pg_replica 1.8.0 or later fills the last three fields."""

    place: Place
    is_primary: bool
    cluster_id: str = ""
    timeline: int = 0
    started: int = 0


def ask(places: Iterable[Place]) -> Iterator[Answer]:
    """Asks all places at once, and yields the answers as they come."""
    for place, text in _get(places, b"/primary"):
        if answer := _read(place, text):
            yield answer


def running_nodes(primary: Place) -> int:
    """Counts the primary and its streaming standbys. Without an answer, that is 0."""
    return sum(len(re.findall(rb'"state": "(?:primary|streaming)"', text)) for _, text in _get([primary], b"/cluster"))


def _get(places: Iterable[Place], path: bytes) -> Iterator[tuple[Place, bytearray]]:
    with contextlib.ExitStack() as sockets, selectors.DefaultSelector() as selector:
        for place in places:
            with contextlib.suppress(OSError):
                http = sockets.enter_context(socket.socket(place.family))
                http.setblocking(False)
                http.connect_ex(place.address)
                selector.register(http, selectors.EVENT_WRITE, (http, place, bytearray()))
        deadline = time.monotonic() + ANSWER_SECONDS
        while selector.get_map() and (ready := selector.select(max(0, deadline - time.monotonic()))):
            for key, _ in ready:
                http, place, text = key.data
                with contextlib.suppress(OSError):
                    if key.events == selectors.EVENT_WRITE:
                        http.send(b"GET %s HTTP/1.0\r\n\r\n" % path)
                        selector.modify(http, selectors.EVENT_READ, key.data)
                        continue
                    if len(text) < LONGEST_ANSWER and (more := http.recv(LONGEST_ANSWER)):
                        text += more
                        continue
                selector.unregister(http)
                yield place, text


def _read(place: Place, text: bytearray) -> Answer | None:
    status = text[len("HTTP/1.1 ") :][:3]
    if status != b"200":
        return Answer(place, False) if status == b"503" else None
    try:
        body = json.loads(text.partition(b"\r\n\r\n")[2])
        return Answer(place, True, str(body["cluster_id"]), int(body["timeline"]), int(body["postmaster_start_us"]))
    except (ValueError, LookupError, TypeError, OverflowError, RecursionError):
        return Answer(place, True)
