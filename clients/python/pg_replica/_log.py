"""The library's logger, and the warnings that a process gives only once."""

import functools
import logging

LOG = logging.getLogger("pg_replica")
NOT_NOTICED = "a new primary will not be noticed at once: "
NOT_RESOLVED = "commits in doubt cannot be resolved: "


@functools.cache
def warn_once(message: str) -> None:
    LOG.warning("%s", message)
