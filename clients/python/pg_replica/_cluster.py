"""Watches the sessions of one list of hosts, and shuts down those of a former primary.

Each promotion takes a new timeline, and a node says 200 only while its lease is open. So when a node of the same
cluster says 200 on a later timeline, the server of a session acknowledges nothing more. Silence alone closes nothing.

Nothing here takes a lock, so a fork leaves nothing locked.
"""

from __future__ import annotations

import dataclasses
import logging
import math
import os
import sys
import threading
import time
from collections.abc import Callable, Iterator

from ._http import Answer, Node, Place, ask, resolve
from ._sockets import Socket

LOG = logging.getLogger("pg_replica")
CALM_SECONDS = 1.0
SEARCH_SECONDS = 0.05
ADDRESS_SECONDS = 5.0


@dataclasses.dataclass
class Session:
    socket: Socket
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

    def confirm(self, answer: Answer) -> None:
        if self.own and (self.own.started, self.own.timeline) != (answer.started, answer.timeline):
            self.socket.probe()  # Only the server's host knows whether the login came before that change, or after it.
        self.own, self.confirmed = answer, True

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
        self._primary: Place | None = None
        self._lacking_since: float | None = None
        self._places: dict[Node, tuple[float, list[Place]]] = {}
        self._sessions: dict[Socket, Session] = {}
        self._watchers: dict[int, object] = {}

    def search(self, is_wanted: Callable[[Answer], bool]) -> tuple[Answer | None, list[Answer]]:
        """Returns the first wanted answer of a primary, and all answers before it."""
        others: list[Answer] = []
        try:
            for answer in self._answers():
                self._places[answer.place.node] = time.monotonic(), self.places_of(answer.place.node)
                if answer.cluster_id and is_wanted(answer):
                    self._primary, self._lacking_since = answer.place, None
                    return answer, others
                others.append(answer)
        except OSError:
            LOG.debug("cannot ask the HTTP ports", exc_info=True)
        return None, others

    def _answers(self) -> Iterator[Answer]:
        if primary := self._primary:
            yield from ask([primary])
            self._primary = None
        # The name of a node that has just answered is not looked up: for a lost host, that can take seconds.
        for node in self.nodes:
            if time.monotonic() - self._places.get(node, (-math.inf,))[0] > ADDRESS_SECONDS:
                places = resolve(node) or self.places_of(node)
                self._places[node] = time.monotonic(), places
        yield from ask(place for node in self.nodes for place in self.places_of(node))

    def places_of(self, node: Node) -> list[Place]:
        return self._places.get(node, (0.0, []))[1]

    def seconds_without_primary(self) -> float:
        """Counts from the first call since a primary has last answered."""
        since = self._lacking_since = self._lacking_since or time.monotonic()
        return time.monotonic() - since

    def trust(self, answer: Answer) -> None:
        self.cluster_id, self.unusable = answer.cluster_id, False

    def watch(self, session: Session) -> None:
        self._sessions[session.socket] = session
        self.start_watcher()

    def start_watcher(self) -> None:
        """The process ID tells of a fork. Not all servers that fork run the hooks of os.register_at_fork()."""
        process, claim = os.getpid(), object()
        if self._sessions and self._watchers.setdefault(process, claim) is claim:
            try:
                _start_thread(self._run)
            except RuntimeError:  # The interpreter is ending, or may have no more threads.
                del self._watchers[process]

    def _run(self) -> None:
        pause = CALM_SECONDS
        while self._sessions:
            threading.Event().wait(pause)  # The tests of applications replace time.sleep().
            pause = CALM_SECONDS
            try:
                if self._check_sessions():
                    # In a long outage, the questions of all processes must not keep the remaining nodes busy.
                    pause = min(max(SEARCH_SECONDS, self.seconds_without_primary() / 50), CALM_SECONDS / 2)
            except Exception:
                LOG.exception("cannot look for the primary")
        del self._watchers[os.getpid()]
        self.start_watcher()  # A login may have come since the loop's last look.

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
                session.confirm(primary)
                self.trust(primary)
            if not session.socket.is_open():
                self._sessions.pop(session.socket, None)
            elif primary and session.is_ended_by(primary):
                self._sessions.pop(session.socket, None)
                session.socket.shut_down()
                closed += 1
        if primary and closed:
            node = primary.place.node
            LOG.warning("closed %d connections, because %s is the primary now", closed, node.host or node.hostaddr)
        return not primary and is_failing_over(others) and any(session.own for session in sessions)


def is_failing_over(answers: list[Answer]) -> bool:
    return bool(answers) and not any(answer.is_primary for answer in answers)


def _start_thread(run: Callable[[], None]) -> None:
    monkey = sys.modules.get("gevent.monkey")
    if not (monkey and monkey.is_module_patched("threading")):
        threading.Thread(target=run, name="pg_replica", daemon=True).start()
        return

    def run_with_own_hub() -> None:
        try:
            run()
        finally:
            sys.modules["gevent"].get_hub().destroy(destroy_loop=True)

    # Under gevent a Thread is a greenlet, which would not run while psycopg2 waits.
    monkey.get_original("_thread", "start_new_thread")(run_with_own_hub, ())
