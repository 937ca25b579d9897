"""Warns today of the nodes that the library could not follow tomorrow, and of none that is merely down."""

from __future__ import annotations

import collections
from collections.abc import Collection, Iterable

from ._http import Node, ask, running_nodes
from ._knock import Door, Knock
from ._log import LOG, NOT_NOTICED, warn_once
from ._names import Name
from ._threads import pause

# A node that starts or stops has only one of its ports for a moment, and the primary needs time to miss a lost one.
LOOKS = 3
PAUSE_SECONDS = 2.0
KNOCK_SECONDS = 0.5


class Survey:
    def __init__(self, names: Collection[Name]) -> None:
        self._names = names
        self._warned: set[Node] = set()
        self.has_found_closed_port = False

    def check_names(self) -> None:
        unknown = (name.node for name in self._names if name.is_unknown())
        self._warn(unknown, "no address was ever found for {}, so check the list of hosts")

    def check_ports(self) -> None:
        shared = collections.defaultdict(set)
        for name in self._names:
            shared[name.node._replace(port=0)].add(name.node)
        twins = (node for nodes in shared.values() if len(nodes) > 1 for node in nodes)
        self._warn(twins, "several nodes run on {}, so give http_port one port for each host")
        closed, hidden = self._look()
        for _ in range(LOOKS - 1):
            if (closed | hidden) - self._warned:
                pause(PAUSE_SECONDS)
                still_closed, still_hidden = self._look()
                closed, hidden = closed & still_closed, hidden & still_hidden
        self.has_found_closed_port |= bool(closed)
        ports = ", ".join(sorted({str(node.http_port) for node in closed}))
        self._warn(
            closed, f"the HTTP port {ports} does not answer on {{}}, so check http_listen and the firewall there"
        )
        self._warn(hidden, "more nodes run than this host reaches, so check the address of {} and the firewall there")

    def _look(self) -> tuple[set[Node], set[Node]]:
        """Returns the nodes that run without an HTTP port, and the silent ones if not all of these can be down."""
        places = [place for name in self._names for place in name.places]
        answers = list(ask(places))
        primary = next((answer.place for answer in answers if answer.cluster_id), None)
        others = [place for place in places if not primary or place.node != primary.node]
        knocks = [(place.node, Knock(place.family, place.of_server())) for place in others]
        reached = {node for node, knock in knocks if knock.wait(KNOCK_SECONDS) is Door.ANSWERED}
        silent = {place.node for place in others} - reached
        may_be_down = len(self._names) - (running_nodes(primary) if primary else 0)
        if may_be_down < 0:
            warn_once(NOT_NOTICED + "the list of hosts lacks a node that runs, so call connection_string() again")
        return reached - {answer.place.node for answer in answers}, silent if len(silent) > may_be_down else set()

    def _warn(self, nodes: Iterable[Node], reason: str) -> None:
        if news := set(nodes) - self._warned:
            self._warned |= news
            hosts = ", ".join(sorted({f'"{node.host or node.hostaddr}"' for node in news}))
            LOG.warning("%s%s", NOT_NOTICED, reason.format(hosts))
