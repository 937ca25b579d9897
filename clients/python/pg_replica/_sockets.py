"""Ends the wait of a driver from another thread.

Closing the driver's connection would free libpq's memory under the thread that waits. So its socket is only shut down,
and the driver closes it as after any lost connection.
"""

from __future__ import annotations

import contextlib
import os
import socket
import struct
from typing import NamedTuple


class Socket(NamedTuple):
    """The driver may close its descriptor at any time, and the number is then soon that of another file."""

    descriptor: int
    device: int
    inode: int

    @classmethod
    def of(cls, descriptor: int) -> Socket:
        status = os.fstat(descriptor)
        return cls(descriptor, status.st_dev, status.st_ino)

    def is_open(self) -> bool:
        return self._is_at(self.descriptor)

    def peer(self) -> tuple[str, int] | None:
        with contextlib.suppress(OSError), self._copy() as copy:
            host, port, *_ = copy.getpeername()
            return host, port
        return None

    def shut_down(self) -> None:
        with contextlib.suppress(OSError), self._copy() as copy:
            # Without this, the kernel would go on sending to the lost host after the driver's close().
            copy.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            copy.shutdown(socket.SHUT_RDWR)

    def probe(self) -> None:
        """Sends TCP keepalives, which a host resets if it has rebooted since the login."""
        with contextlib.suppress(OSError), self._copy() as copy:
            # With Linux's highest count, a break of the network takes longer to end the connection than by default.
            copy.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 127)
            copy.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 1)
            copy.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)

    def _is_at(self, descriptor: int) -> bool:
        try:
            return Socket.of(descriptor)[1:] == self[1:]
        except OSError:
            return False

    def _copy(self) -> socket.socket:
        # Only a copy cannot change between its check and its use. The original is checked too, because closing a copy
        # of another file would drop that file's POSIX locks.
        if self.is_open():
            copy = os.dup(self.descriptor)
            if self._is_at(copy):
                return socket.socket(fileno=copy)
            os.close(copy)
        raise OSError("the driver has closed its socket")
