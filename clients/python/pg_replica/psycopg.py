"""psycopg 3: use connect(), Connection and AsyncConnection of this module in place of psycopg's."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator, Iterator
from typing import TYPE_CHECKING, Any

import psycopg
from psycopg.conninfo import conninfo_to_dict
from psycopg.pq import TransactionStatus
from psycopg.rows import Row, tuple_row

from ._login import Login, Settings
from ._outcome import QUESTION, QUESTION_SECONDS, Commit, Tidying, breaker, login_for_question, time_limit, token_of
from ._threads import in_own_thread

if TYPE_CHECKING:
    from typing_extensions import Self

__all__ = ["AsyncConnection", "CommitUnknown", "Connection", "connect"]

_NOT_FOR_LIBPQ = ("autocommit", "prepare_threshold", "context", "row_factory", "cursor_factory")


class CommitUnknown(psycopg.DatabaseError):
    """The transaction may be committed. This is no OperationalError, because retry loops repeat on those."""

    sqlstate = "08007"


class _Target:
    """Where a connection goes, and where to ask about its commits."""

    def __init__(self, conninfo: str, kwargs: dict[str, Any]) -> None:
        self.conninfo, self.settings = Settings.take(conninfo, kwargs)
        for_libpq = {name: value for name, value in kwargs.items() if name not in _NOT_FOR_LIBPQ}
        self._parameters = conninfo_to_dict(self.conninfo, **for_libpq)
        self.login = Login(self._parameters, self.settings)

    def for_question(self) -> dict[str, Any]:
        http_port = ",".join(map(str, self.settings.http_port))
        return {**login_for_question(self._parameters), "http_port": http_port, "autocommit": True}


class _Following(Tidying):
    _target: _Target

    def _before_commit(self: Any) -> Commit:
        self.lost_commit, info = None, self.info
        if self._has_lost_commit or (self.closed and not self.broken):
            return Commit(None, TransactionStatus.UNKNOWN)
        return Commit(token_of(info), info.transaction_status, bool(info.pipeline_status))

    def _give_up_cancel(self) -> None:
        if self._target.login.is_connected():
            raise psycopg.errors.CancellationTimeout("cancellation timeout expired")

    if not TYPE_CHECKING:  # Type checkers keep psycopg's overloads.

        def cursor(self, *args, **kwargs):
            self.lost_commit = None
            if hasattr(self, "_target"):  # The connect() of another subclass may already run statements.
                self._target.login.keep_watching()
            return super().cursor(*args, **kwargs)


class Connection(_Following, psycopg.Connection[Row]):
    """Is closed when a later primary accepts writes. If that happens in a commit, the commit asks for its outcome."""

    @classmethod
    def connect(cls, conninfo: str = "", **kwargs: Any) -> Self:
        """Takes the arguments of psycopg.connect(), and http_port and resolve_timeout."""
        target = _Target(conninfo, kwargs)
        target.login.find()
        connection = super().connect(target.conninfo, **{**kwargs, **target.login.order()})
        connection._target = target
        try:
            for question in target.login.questions(connection.fileno()):
                target.login.hear(question, connection._answer(question))
        except BaseException:
            connection.close()
            raise
        return connection

    def _answer(self, question: str) -> tuple[Any, ...] | Exception:
        autocommit, self.autocommit = self.autocommit, True
        answer: tuple[Any, ...] | Exception
        try:
            answer = psycopg.Cursor(self, row_factory=tuple_row).execute(question, prepare=False).fetchall()[0]
        except psycopg.Error as error:
            if self.closed:
                raise
            answer = error
        self.autocommit = autocommit
        return answer

    def commit(self) -> None:
        commit = self._before_commit()
        try:
            super().commit()
        except psycopg.Error as error:
            if not (commit.is_resolvable and self.broken):
                raise
            self._resolve(commit, error)

    @contextlib.contextmanager
    def transaction(
        self, savepoint_name: str | None = None, force_rollback: bool = False
    ) -> Iterator[psycopg.Transaction]:
        is_outermost, commit = self.info.transaction_status == TransactionStatus.IDLE, None
        self.lost_commit = None
        try:
            with super().transaction(savepoint_name, force_rollback) as transaction:
                yield transaction
                if is_outermost and not transaction.force_rollback:
                    commit = self._before_commit()
        except psycopg.Error as error:
            if not (commit and commit.is_resolvable and self.broken):
                raise
            self._resolve(commit, error)

    def _resolve(self, commit: Commit, error: Exception) -> None:
        self.lost_commit, self._has_lost_commit = commit, True
        commit.raise_interruption(error)
        for pause in commit.pauses(self._target.settings.resolve_timeout):
            with commit.asking():
                time.sleep(pause)
                with connect(**self._target.for_question()) as session, time_limit(session.fileno()):
                    commit.committed = session.execute(QUESTION, [commit.token]).fetchall()[0][0]
        commit.conclude(error, psycopg.errors.SerializationFailure, CommitUnknown)

    def cancel_safe(self, *, timeout: float = 30.0) -> None:
        """Ctrl-C calls this."""
        if self._target.login.reaches_server(timeout):
            super().cancel_safe(timeout=timeout)
        else:
            self._give_up_cancel()

    def rollback(self) -> None:
        self._tidy("rollback")

    def set_autocommit(self, value: bool) -> None:
        self._tidy("set_autocommit", value)

    def set_isolation_level(self, value: psycopg.IsolationLevel | None) -> None:
        self._tidy("set_isolation_level", value)

    def set_read_only(self, value: bool | None) -> None:
        self._tidy("set_read_only", value)

    def set_deferrable(self, value: bool | None) -> None:
        self._tidy("set_deferrable", value)


class AsyncConnection(_Following, psycopg.AsyncConnection[Row]):
    """Connection for asyncio."""

    @classmethod
    async def connect(cls, conninfo: str = "", **kwargs: Any) -> Self:
        """Takes the arguments of psycopg.AsyncConnection.connect(), and http_port and resolve_timeout."""
        target = _Target(conninfo, kwargs)
        await target.login.find_async()
        connection = await super().connect(target.conninfo, **{**kwargs, **target.login.order()})
        connection._target = target
        try:
            for question in target.login.questions(connection.fileno()):
                await target.login.hear_async(question, await connection._answer(question))
        except BaseException:
            await connection.close()
            raise
        return connection

    async def _answer(self, question: str) -> tuple[Any, ...] | Exception:
        autocommit = self.autocommit
        await self.set_autocommit(True)
        answer: tuple[Any, ...] | Exception
        try:
            cursor = await psycopg.AsyncCursor(self, row_factory=tuple_row).execute(question, prepare=False)
            answer = (await cursor.fetchall())[0]
        except psycopg.Error as error:
            if self.closed:
                raise
            answer = error
        await self.set_autocommit(autocommit)
        return answer

    async def commit(self) -> None:
        commit = self._before_commit()
        try:
            await super().commit()
        except psycopg.Error as error:
            if not (commit.is_resolvable and self.broken):
                raise
            await self._resolve(commit, error)

    @contextlib.asynccontextmanager
    async def transaction(
        self, savepoint_name: str | None = None, force_rollback: bool = False
    ) -> AsyncIterator[psycopg.AsyncTransaction]:
        is_outermost, commit = self.info.transaction_status == TransactionStatus.IDLE, None
        self.lost_commit = None
        try:
            async with super().transaction(savepoint_name, force_rollback) as transaction:
                yield transaction
                if is_outermost and not transaction.force_rollback:
                    commit = self._before_commit()
        except psycopg.Error as error:
            if not (commit and commit.is_resolvable and self.broken):
                raise
            await self._resolve(commit, error)

    async def _resolve(self, commit: Commit, error: Exception) -> None:
        self.lost_commit, self._has_lost_commit = commit, True
        commit.raise_interruption(error)
        for pause in commit.pauses(self._target.settings.resolve_timeout):
            with commit.asking():
                await asyncio.sleep(pause)
                async with await AsyncConnection.connect(**self._target.for_question()) as session:
                    limit = asyncio.get_running_loop().call_later(QUESTION_SECONDS, breaker(session.fileno()))
                    try:
                        commit.committed = (await (await session.execute(QUESTION, [commit.token])).fetchall())[0][0]
                    finally:
                        limit.cancel()
        commit.conclude(error, psycopg.errors.SerializationFailure, CommitUnknown)

    async def cancel_safe(self, *, timeout: float = 30.0) -> None:
        """A canceled task calls this."""
        if await in_own_thread(lambda: self._target.login.reaches_server(timeout)):
            await super().cancel_safe(timeout=timeout)
        else:
            self._give_up_cancel()

    async def _tidy_async(self, method: str, *args: Any) -> None:
        if call := self._tidy(method, *args):
            await call

    async def rollback(self) -> None:
        await self._tidy_async("rollback")

    async def set_autocommit(self, value: bool) -> None:
        await self._tidy_async("set_autocommit", value)

    async def set_isolation_level(self, value: psycopg.IsolationLevel | None) -> None:
        await self._tidy_async("set_isolation_level", value)

    async def set_read_only(self, value: bool | None) -> None:
        await self._tidy_async("set_read_only", value)

    async def set_deferrable(self, value: bool | None) -> None:
        await self._tidy_async("set_deferrable", value)


connect = Connection.connect
