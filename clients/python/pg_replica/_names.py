"""The addresses of a node. They are looked up in a thread, since nobody may answer for the name of a lost host."""

from __future__ import annotations

import math
import os
import socket
import time

from ._http import ANSWER_SECONDS, Node, Place
from ._threads import pause, start_thread

ADDRESS_SECONDS = 5.0
FRESH_SECONDS = 120.0


def resolve(node: Node, flags: int = 0) -> list[Place]:
    try:
        found = socket.getaddrinfo(node.hostaddr or node.host, node.http_port, type=socket.SOCK_STREAM, flags=flags)
    except (OSError, UnicodeError):
        return []
    return [Place(node, family, address) for family, _, _, _, address in found]


class Name:
    """A lookup that fails leaves the former places."""

    def __init__(self, node: Node) -> None:
        self.node, self.places = node, resolve(node, socket.AI_NUMERICHOST)
        self.is_address = bool(self.places)
        self._began = self._ended = self._found = -math.inf
        # The process in which a lookup is under way. A fork leaves its thread behind.
        self._pending_in = 0

    def refresh(self) -> None:
        if not (self.is_address or self.is_pending()) and time.monotonic() - self._ended > ADDRESS_SECONDS:
            self._began, self._pending_in = time.monotonic(), os.getpid()
            if not start_thread(self._look_up, "pg_replica lookup"):
                self._pending_in = 0

    def _look_up(self) -> None:
        if places := resolve(self.node):
            self.places, self._found = places, time.monotonic()
        self._ended, self._pending_in = time.monotonic(), 0

    def wait(self, seconds: float) -> None:
        """Waits for a lookup until it has taken so long."""
        while self.is_pending() and time.monotonic() - self._began < seconds:
            pause(0.001)

    def is_pending(self) -> bool:
        return self._pending_in == os.getpid()

    def is_new(self) -> bool:
        return not self.is_address and self._ended == -math.inf

    def is_unknown(self) -> bool:
        return not self.places and not self.is_new()

    def is_fresh(self) -> bool:
        return self.is_address or time.monotonic() - self._found < FRESH_SECONDS

    def is_unanswered(self) -> bool:
        if self.is_pending():
            return time.monotonic() - self._began > ANSWER_SECONDS
        return self._found < self._began and self._ended - self._began > ANSWER_SECONDS
