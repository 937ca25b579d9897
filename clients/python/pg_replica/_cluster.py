"""Watches the sessions of one list of hosts, and shuts down those of a former primary.

Each promotion takes a new timeline, and a node says 200 only while its lease is open. So when a node of the same
cluster says 200 on a later timeline, the server of a session acknowledges nothing more.
Silence is left to the TCP timeouts.

Nothing here takes a lock, so a fork leaves nothing locked.
"""

from __future__ import annotations

import dataclasses
import os
import time
from collections.abc import Callable, Iterator

from ._http import ANSWER_SECONDS, Answer, Node, Place, ask
from ._log import LOG
from ._names import Name
from ._sockets import Socket
from ._survey import Survey
from ._threads import pause, start_thread

CALM_SECONDS = 1.0
SEARCH_SECONDS = 0.05
FIRST_LOOKUP_SECONDS = 2.0
SURVEY_SECONDS = 60.0


@dataclasses.dataclass
class Session:
    socket: Socket
    # In milliseconds, as the driver has set it.
    user_timeout: int
    # The postmaster's start time as this session has told it, or 0 if it was not asked.
    started: int = 0
    # An answer of the session's own server, and whether it is from after the login.
    own: Answer | None = None
    confirmed: bool = False

    def is_confirmed_by(self, answer: Answer) -> bool:
        """A server can be promoted anew between an answer and the login, so only a later answer is final."""
        if self.confirmed or not answer.cluster_id:
            return False
        if self.own:
            return answer.cluster_id == self.own.cluster_id and answer.place.node == self.own.place.node
        return answer.started == self.started

    def shares_cluster_with(self, answer: Answer) -> bool:
        return self.own is not None and answer.cluster_id == self.own.cluster_id

    def is_ended_by(self, answer: Answer) -> bool:
        is_later = self.own is not None and answer.timeline > self.own.timeline
        return is_later and self.shares_cluster_with(answer) and not self.is_confirmed_by(answer)


class Cluster:
    def __init__(self, nodes: tuple[Node, ...]) -> None:
        self.nodes = nodes
        # Empty until a session has shown that the HTTP ports belong to its cluster.
        self.cluster_id = ""
        # While the primary's HTTP port is of no use, only the watcher asks it, and logins do not wait.
        self.unusable = False
        # The same nodes with the HTTP port that their primary has named.
        self.moved: Cluster | None = None
        # The latest primary, also if it no longer answers.
        self.latest: Place | None = None
        self.names = {node: Name(node) for node in nodes}
        self.survey = Survey(self.names.values())
        self._survey_at = 0.0
        self._primary: Place | None = None
        self._lacking_since: float | None = None
        self._sessions: dict[Socket, Session] = {}
        self._watchers: dict[int, object] = {}

    def search(self, is_wanted: Callable[[Answer], bool]) -> tuple[Answer | None, list[Answer]]:
        """Returns the first wanted answer of a primary, and all answers before it."""
        others: list[Answer] = []
        try:
            for answer in self._answers():
                if answer.cluster_id and is_wanted(answer):
                    self._primary = self.latest = answer.place
                    self._lacking_since = None
                    return answer, others
                others.append(answer)
        except OSError:
            LOG.debug("cannot ask the HTTP ports", exc_info=True)
        return None, others

    def _answers(self) -> Iterator[Answer]:
        if primary := self._primary:
            yield from ask([primary])
            self._primary = None
        names = self.names.values()
        self.refresh_names()
        for name in names:
            name.wait(ANSWER_SECONDS)
        for name in names:
            if name.is_new() and not any(each.places for each in names):
                name.wait(FIRST_LOOKUP_SECONDS)
        yield from ask(place for name in names for place in name.places)

    def refresh_names(self) -> None:
        for name in self.names.values():
            name.refresh()

    def seconds_without_primary(self) -> float:
        """Counts from the first call since a primary has last answered."""
        since = self._lacking_since = self._lacking_since or time.monotonic()
        return time.monotonic() - since

    def trust(self, answer: Answer) -> None:
        self.cluster_id, self.unusable = answer.cluster_id, False

    def watch(self, session: Session) -> None:
        self._sessions[session.socket] = session
        self.survey.check_names()
        self.start_watcher()

    def start_watcher(self) -> None:
        """The process ID tells of a fork. Not all servers that fork run the hooks of os.register_at_fork()."""
        process, claim = os.getpid(), object()
        is_ours = self._sessions and self._watchers.setdefault(process, claim) is claim
        if is_ours and not start_thread(self._run, "pg_replica"):
            del self._watchers[process]

    def _run(self) -> None:
        seconds = CALM_SECONDS
        while self._sessions:
            pause(seconds)
            seconds = CALM_SECONDS
            try:
                if self._check_sessions():
                    # In a long outage, the questions of all processes must not keep the remaining nodes busy.
                    seconds = min(max(SEARCH_SECONDS, self.seconds_without_primary() / 50), CALM_SECONDS / 2)
                elif time.monotonic() > self._survey_at:
                    self._survey_at = time.monotonic() + SURVEY_SECONDS
                    start_thread(self._survey, "pg_replica survey")
            except Exception:
                LOG.exception("cannot look for the primary")
        del self._watchers[os.getpid()]
        self.start_watcher()  # A login may have come since the loop's last look.

    def _survey(self) -> None:
        self.refresh_names()
        if not self.unusable:  # Else a login has warned.
            self.survey.check_ports()

    def _check_sessions(self) -> bool:
        """Returns whether a failover may be under way."""
        # An answer says nothing about a session that begins after the question.
        sessions = list(self._sessions.copy().values())
        primary, others = self.search(
            lambda answer: any(each.shares_cluster_with(answer) or each.is_confirmed_by(answer) for each in sessions)
        )
        closed = 0
        for session in sessions:
            if primary and session.is_confirmed_by(primary):
                session.own, session.confirmed = primary, True
                self.trust(primary)
            if not session.socket.is_open():
                self._sessions.pop(session.socket, None)
            elif primary and session.is_ended_by(primary):
                self._sessions.pop(session.socket, None)
                session.socket.shut_down()
                closed += 1
            elif session.user_timeout:
                session.socket.spare_slow_reader(session.user_timeout)
        self.survey.check_names()
        if primary and closed:
            node = primary.place.node
            LOG.warning("closed %d connections, because %s is the primary now", closed, node.host or node.hostaddr)
        return not primary and is_failing_over(others) and any(session.own for session in sessions)


def is_failing_over(answers: list[Answer]) -> bool:
    return bool(answers) and not any(answer.is_primary for answer in answers)
