"""psycopg2: use connect() of this module in place of psycopg2's, and give a pool **arguments(url)."""

from __future__ import annotations

import contextlib
import functools
import time
from typing import TYPE_CHECKING, Any

import psycopg2
import psycopg2.errors
from psycopg2 import extensions

from ._login import Login, Settings
from ._outcome import QUESTION, Commit, Tidying, login_for_question, time_limit, token_of

__all__ = ["CommitUnknown", "Connection", "arguments", "connect"]


class CommitUnknown(psycopg2.DatabaseError):
    """The transaction may be committed. This is no OperationalError, because retry loops repeat on those."""

    pgcode = "08007"


class SerializationFailure(psycopg2.errors.SerializationFailure):
    """psycopg2 sets pgcode only for the errors of a server."""

    pgcode = "40001"


class Connection(Tidying, extensions.connection):
    """Is closed when a later primary accepts writes. If that happens in a commit, the commit asks for its outcome."""

    _settings: Settings | None = None
    _login: Login | None = None

    def __init__(self, dsn: str, *args: Any, **kwargs: Any) -> None:
        if any(args) or kwargs.get("async_") or kwargs.get("async"):
            super().__init__(dsn, *args, **kwargs)  # The application itself drives such a login.
            return
        self._settings = self._settings or Settings.take("", {})[1]
        self._parameters = extensions.parse_dsn(dsn)
        login = Login(self._parameters, self._settings)
        login.find()
        super().__init__(extensions.make_dsn(dsn, **login.order()), *args, **kwargs)
        self._login = login
        try:
            for question in login.questions(self.fileno()):
                self._answer(login, question)
        except BaseException:
            self.close()
            raise

    def _answer(self, login: Login, question: str) -> None:
        # The constructor of another connection_factory may have begun a transaction.
        would_begin = not self.autocommit and self.status == extensions.STATUS_READY
        if would_begin:
            self.autocommit = True
        try:
            with extensions.cursor(self) as cursor:
                cursor.execute(question)
                login.hear(question, cursor.fetchall()[0])
        except psycopg2.Error as error:
            if self.closed:
                raise
            login.hear(question, error)
        if would_begin:
            self.autocommit = False

    def commit(self) -> None:
        self.lost_commit = None
        token = None if self._has_lost_commit else token_of(self.info)
        commit = Commit(token, self.info.transaction_status)
        try:
            super().commit()
        except psycopg2.Error as error:
            if not (commit.is_resolvable and self.closed):
                raise
            self._resolve(commit, error)

    def _resolve(self, commit: Commit, error: Exception) -> None:
        assert self._settings
        self.lost_commit, self._has_lost_commit = commit, True
        login, factory = login_for_question(self._parameters), _factory(None, self._settings)
        for pause in commit.pauses(self._settings.resolve_timeout):
            with commit.asking():
                time.sleep(pause)
                session = psycopg2.connect(connection_factory=factory, **login)
                with contextlib.closing(session), time_limit(session.fileno()):
                    session.autocommit = True
                    cursor = session.cursor()
                    cursor.execute(QUESTION, [commit.token])
                    commit.committed = cursor.fetchall()[0][0]
        commit.conclude(error, SerializationFailure, CommitUnknown)

    def rollback(self) -> None:
        self._tidy("rollback")

    def reset(self) -> None:
        self._tidy("reset")

    def set_isolation_level(self, level: int | None) -> None:
        self._tidy("set_isolation_level", level)

    def set_session(self, *args: Any, **kwargs: Any) -> None:
        self._tidy("set_session", *args, **kwargs)

    if not TYPE_CHECKING:  # Type checkers keep psycopg2's overloads.

        def cursor(self, *args, **kwargs):
            self.lost_commit = None
            if self._login:
                self._login.keep_watching()
            return super().cursor(*args, **kwargs)


@functools.cache
def _factory(given: type[extensions.connection] | None, settings: Settings) -> type[Connection]:
    if given in (None, extensions.connection):
        bases: tuple[type, ...] = (Connection,)
    elif isinstance(given, type):
        bases = (given,) if issubclass(given, Connection) else (Connection, given)
    else:
        raise TypeError("pg_replica needs a class as connection_factory")
    return type("Connection", bases, {"_settings": settings, "__module__": __name__})


def arguments(dsn: str | None = None, **kwargs: Any) -> dict[str, Any]:
    """Turns the arguments of connect() into those of psycopg2.connect(), as the pools of psycopg2 take them."""
    dsn, settings = Settings.take(dsn or "", kwargs)
    return {**kwargs, "dsn": dsn, "connection_factory": _factory(kwargs.get("connection_factory"), settings)}


def connect(
    dsn: str | None = None, connection_factory: Any = None, cursor_factory: Any = None, **kwargs: Any
) -> Connection:
    """Takes the arguments of psycopg2.connect(), and http_port and resolve_timeout."""
    connection: Connection = psycopg2.connect(
        **arguments(dsn, connection_factory=connection_factory, cursor_factory=cursor_factory, **kwargs)
    )
    return connection
