"""Finds out whether a server runs, without a login and without the HTTP port.

The kernel of a frozen host still accepts a connection. Only a running postmaster closes one that has ended without a
byte, and it logs no error for that.
"""

from __future__ import annotations

import contextlib
import enum
import selectors
import socket
import time
from typing import Any


class Door(enum.Enum):
    SILENT = enum.auto()
    REFUSED = enum.auto()
    ANSWERED = enum.auto()


class Knock:
    def __init__(self, family: int, address: tuple[Any, ...]) -> None:
        self._door, self._event = Door.SILENT, selectors.EVENT_WRITE
        self._socket: socket.socket | None = None
        try:
            self._socket = socket.socket(family)
            self._socket.setblocking(False)
            with contextlib.suppress(BlockingIOError):
                self._socket.connect(address)
        except OSError as error:
            self._fail(error)

    def wait(self, seconds: float) -> Door:
        deadline = time.monotonic() + seconds
        try:
            while self._socket:
                with selectors.PollSelector() as selector:
                    selector.register(self._socket, self._event)
                    if not selector.select(max(0, deadline - time.monotonic())):
                        break
                if self._event == selectors.EVENT_READ:
                    self._socket.recv(1)
                    self._door = Door.ANSWERED
                    self.close()
                elif error := self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
                    raise OSError(error, "cannot connect")
                else:
                    self._event = selectors.EVENT_READ
                    with contextlib.suppress(OSError):  # The server may have been quicker.
                        self._socket.shutdown(socket.SHUT_WR)
        except OSError as error:
            self._fail(error)
        return self._door

    def _fail(self, error: OSError) -> None:
        if isinstance(error, ConnectionError):
            self._door = Door.REFUSED
        self.close()

    def close(self) -> None:
        if self._socket:
            self._socket.close()
        self._socket = None

    def __del__(self) -> None:
        self.close()
