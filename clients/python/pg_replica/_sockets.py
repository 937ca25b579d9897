"""Ends the wait of a driver from another thread, and keeps its TCP timeouts.

Closing the driver's connection would free libpq's memory under the thread that waits. So its socket is only shut down,
and the driver closes it as after any lost connection.
"""

from __future__ import annotations

import contextlib
import os
import socket
import struct
from collections.abc import Mapping
from typing import Any, NamedTuple

# Those of the manual's string for libpq. They end a wait for a lost host wherever the library is blind.
TCP_TIMEOUTS = {"tcp_user_timeout": "6000", "keepalives_idle": "2", "keepalives_interval": "1"}
TCP_OPTIONS = {
    "tcp_user_timeout": "TCP_USER_TIMEOUT",
    "keepalives_idle": "TCP_KEEPIDLE",
    "keepalives_interval": "TCP_KEEPINTVL",
    "keepalives_count": "TCP_KEEPCNT",
}
# Of Linux's struct tcp_info: state, probes, backoff, unacked, last_data_sent, last_ack_recv.
_TCP_INFO = struct.Struct("=B2xBB19xI16xI8xI")
_ESTABLISHED = 1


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

    def peer(self) -> tuple[int, tuple[Any, ...]] | None:
        """The family and the address, for as long as the connection holds."""
        with contextlib.suppress(OSError), self._copy() as copy:
            if _info(copy)[0] == _ESTABLISHED:
                return copy.family, copy.getpeername()
        return None

    def shut_down(self) -> None:
        with contextlib.suppress(OSError), self._copy() as copy:
            # Without this, the kernel would go on sending to the lost host after the driver's close().
            copy.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            copy.shutdown(socket.SHUT_RDWR)

    def set_timeouts(self, parameters: Mapping[str, str]) -> None:
        """Does with these parameters what libpq does."""
        with contextlib.suppress(OSError), self._copy() as copy:
            if parameters.get("keepalives") != "0":
                copy.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
                for name, option in TCP_OPTIONS.items():
                    if (value := int(parameters.get(name, 0))) > 0 and hasattr(socket, option):
                        copy.setsockopt(socket.IPPROTO_TCP, getattr(socket, option), value)

    def user_timeout(self) -> int:
        with contextlib.suppress(OSError), self._copy() as copy:
            return copy.getsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT)
        return 0

    def spare_slow_reader(self, user_timeout: int) -> None:
        """The user timeout also ends a COPY that the server does not read. So it is off while such a host answers."""
        with contextlib.suppress(OSError), self._copy() as copy:
            _, probes, backoff, unacked, since_data, since_ack = _info(copy)
            # One probe may be on its way.
            is_slow = backoff and probes < 2 and (not unacked or since_ack <= since_data)
            copy.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 0 if is_slow else user_timeout)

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


def _info(own: socket.socket) -> tuple[int, ...]:
    return _TCP_INFO.unpack(own.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO.size))
