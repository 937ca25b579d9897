"""What becomes of a commit that has lost its connection, by the contract of all libraries. This knows no driver."""

from __future__ import annotations

import contextlib
import os
import random
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from ._log import LOG, NOT_RESOLVED, warn_once
from ._login import FOR_WRITERS, NEEDS_EXTENSION
from ._sockets import Socket

TOKEN = "pg_replica.commit_token"
NOTHING_WRITTEN = "none"
# This asks as the login role, which may end the lost session also after ALTER ROLE ... SET role.
QUESTION = "SELECT pg_replica.was_committed(%s::text) FROM pg_catalog.set_config('role', 'none', true)"
# The server answers within 4 s, unless its own commit waits.
QUESTION_SECONDS = 5.0
_SESSION_ATTRIBUTES = frozenset(("autocommit", "isolation_level", "read_only", "readonly", "deferrable"))

# The values of libpq's PQtransactionStatus().
_IDLE, _ACTIVE, _IN_TRANSACTION, _FAILED, _LOST = range(5)
# Applications seed the module random, and forked workers share its state.
_RANDOM = random.SystemRandom()


def login_for_question(parameters: Mapping[str, Any]) -> dict[str, Any]:
    login = {"connect_timeout": os.environ.get("PGCONNECT_TIMEOUT", 2), **parameters}
    if "," in f"{login.get('host')}{login.get('hostaddr')}" and login.get("target_session_attrs") not in FOR_WRITERS:
        login["target_session_attrs"] = "read-write"
    return login


def token_of(info: Any) -> str | None:
    """Takes the ConnectionInfo of either psycopg. A standby reports no token."""
    token: str | None = info.parameter_status(TOKEN)
    is_primary = info.parameter_status("in_hot_standby") != "on"
    if token is None and info.transaction_status == _IN_TRANSACTION and is_primary:
        warn_once(NOT_RESOLVED + "that needs ALTER ROLE ... SET pg_replica.report_commit_token = on")
    return token


def breaker(descriptor: int) -> Callable[[], None]:
    return Socket.of(descriptor).shut_down if sys.platform == "linux" else lambda: None


@contextlib.contextmanager
def time_limit(descriptor: int) -> Iterator[None]:
    timer = threading.Timer(QUESTION_SECONDS, breaker(descriptor))
    timer.daemon = True
    timer.start()
    try:
        yield
    finally:
        timer.cancel()


class Commit:
    """What is known of a transaction just before COMMIT is sent, and what the primary later says of it."""

    def __init__(self, token: str | None, status: int, in_pipeline: bool = False) -> None:
        self._was_lost = status == _LOST
        # A session that has never reported a token has not asked for this service, and keeps the driver's errors.
        self.is_resolvable = token is not None and status != _IDLE
        if self._was_lost and token in ("", NOTHING_WRITTEN):
            self.is_resolvable = False  # The statement that lost the connection may have written and committed.
        # While statements are under way, the last report may be stale.
        self.token = "" if in_pipeline or status == _ACTIVE else NOTHING_WRITTEN if status == _FAILED else token or ""
        self.committed: bool | None = False if self.token == NOTHING_WRITTEN else None
        self._reason = "" if self.token else "the server has reported no commit token"
        self._is_hopeless = not self.token
        self._unknown: Exception | None = None
        # An application may commit while it handles an earlier interruption.
        self._handled = sys.exc_info()[1]

    def pauses(self, seconds: float) -> Iterator[float]:
        """Yields the pause before each question. It is random, because all clients of a lost primary ask at once."""
        deadline, pause = time.monotonic() + seconds, 0.05
        while self.committed is None and not self._is_hopeless and time.monotonic() < deadline:
            yield _RANDOM.uniform(0, pause)
            pause = min(2 * pause, 0.8)

    @contextlib.contextmanager
    def asking(self) -> Iterator[None]:
        """Surrounds one question, and takes its failure."""
        try:
            yield
        except BaseException as failure:
            self.raise_interruption(failure)
            sqlstate = getattr(failure, "sqlstate", None) or getattr(failure, "pgcode", None) or ""
            self._reason = str(failure).strip()
            if sqlstate in ("3F000", "42883"):
                self._reason = NEEDS_EXTENSION
            self._is_hopeless = sqlstate.startswith(("22", "42", "3F"))

    def raise_interruption(self, failure: BaseException) -> None:
        """psycopg lets an interrupted statement end. If the statement fails, psycopg raises that error instead."""
        for raised in (failure, failure.__context__):
            if raised is not None and raised is not self._handled and not isinstance(raised, Exception):
                if self.committed is None:
                    self._reason = "the application has interrupted the commit"
                    self._report_unknown()
                raise raised from None

    def conclude(self, error: Exception, not_committed: type[Exception], unknown: type[Exception]) -> None:
        if self.committed is None:
            self._unknown = unknown(self._report_unknown())
            raise self._unknown from error
        if not self.committed:
            raise not_committed("the connection was lost, and the transaction was not committed") from error
        if self._was_lost:
            raise error

    def tidy_up(self) -> None:
        """Stands in for a rollback or a reset after the commit. The driver's error there would hide the outcome."""
        if self._unknown:
            raise self._unknown

    def _report_unknown(self) -> str:
        """The message is also logged, because a framework may drop the error."""
        message = f"the connection was lost, and it is not known whether the transaction was committed: {self._reason}"
        if self.token:
            message += f"; pass the commit token {self.token} to pg_replica.was_committed() later"
        LOG.warning("%s", message)
        return message


class Tidying:
    """Keeps what an application does right after a lost commit from hiding the outcome."""

    # Set from a commit that lost the connection until the application uses the connection again.
    lost_commit: Commit | None = None
    # Each further commit fails with the driver's error.
    _has_lost_commit = False

    def _tidy(self, method: str, *args: Any, **kwargs: Any) -> Any:
        """Calls that method of the driver, unless a commit has just lost the connection."""
        if not self.lost_commit:
            return getattr(super(), method)(*args, **kwargs)
        self.lost_commit.tidy_up()
        return None

    if not TYPE_CHECKING:  # A type checker would take each misspelled attribute for valid.

        def __setattr__(self, name, value):
            if name in _SESSION_ATTRIBUTES and self.lost_commit:
                self.lost_commit.tidy_up()
            else:
                super().__setattr__(name, value)
