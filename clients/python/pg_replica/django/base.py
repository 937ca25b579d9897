"""Django's backend for PostgreSQL, with the connections of this library. It uses the driver that Django has chosen."""

from __future__ import annotations

import importlib
import types
from typing import Any, get_origin

from django.db.backends.postgresql import base, client

from . import OWN, spread

_IS_PSYCOPG2 = base.Database.__name__ == "psycopg2"
_ours = importlib.import_module("pg_replica." + base.Database.__name__)
# Django passes none of these on to psql. Without the first, psql would stay on a standby.
_FOR_PSQL = {
    "target_session_attrs": "PGTARGETSESSIONATTRS",
    "connect_timeout": "PGCONNECT_TIMEOUT",
    "hostaddr": "PGHOSTADDR",
    "options": "PGOPTIONS",
}


class DatabaseClient(client.DatabaseClient):  # type: ignore[misc]
    @classmethod
    def settings_to_cmd_args_env(cls, settings_dict: dict[str, Any], parameters: Any) -> tuple[Any, Any]:
        args, env = super().settings_to_cmd_args_env(settings_dict, parameters)
        options = settings_dict["OPTIONS"]
        more = {variable: str(options[name]) for name, variable in _FOR_PSQL.items() if name in options}
        return args, {**more, **(env or {})} or None


def _class_for(pool: Any, own: dict[str, str]) -> type:
    """Django makes the pool itself, so its connections do what the pools of pg_replica.psycopg_pool do."""
    given: Any = get_origin(pool.connection_class) or pool.connection_class
    pool.kwargs.update(own)

    def execute(self: Any, query: Any, *args: Any, **kwargs: Any) -> Any:
        try:
            return given.execute(self, query, *args, **kwargs)
        finally:
            if query == "" and self.broken:  # That is the pool's health check.
                pool.check()

    bases = (given,) if issubclass(given, _ours.Connection) else (_ours.Connection, given)
    return type("Connection", bases, {"execute": execute, "pg_replica_pool": pool, "__module__": __name__})


class DatabaseWrapper(base.DatabaseWrapper):  # type: ignore[misc]
    if not _IS_PSYCOPG2:
        Database = types.SimpleNamespace(**{**vars(base.Database), "connect": _ours.connect})

    client_class = DatabaseClient
    _lost_in_commit = False
    run_on_commit: list[Any]

    def __init__(self, settings_dict: dict[str, Any], *args: Any, **kwargs: Any) -> None:
        settings_dict.update(spread(settings_dict))
        super().__init__(settings_dict, *args, **kwargs)

    @property
    def pool(self) -> Any:
        pool = getattr(super(), "pool", None)
        if pool and not hasattr(pool.connection_class, "pg_replica_pool"):
            pool.connection_class = _class_for(pool, self.settings_dict[OWN])
        return pool

    def get_new_connection(self, conn_params: dict[str, Any]) -> Any:
        parameters = {**conn_params, **self.settings_dict[OWN]}
        return super().get_new_connection(_ours.arguments(**parameters) if _IS_PSYCOPG2 else parameters)

    def connect(self) -> None:
        self._lost_in_commit = False
        super().connect()

    def commit(self) -> None:
        committed = False
        try:
            super().commit()
            committed = True
        finally:
            self._lost_in_commit = bool(getattr(self.connection, "lost_commit", None))
            if self._lost_in_commit and not committed:
                self.run_on_commit = []

    def set_autocommit(self, autocommit: bool, *args: Any, **kwargs: Any) -> None:
        """atomic() ends with this. After a lost commit it must not connect, since an error would hide the outcome."""
        if not (autocommit and self._lost_in_commit):
            super().set_autocommit(autocommit, *args, **kwargs)
            return
        hooks, self._lost_in_commit = self.run_on_commit, False
        self.close()  # This forgets the hooks of on_commit().
        self.run_on_commit = hooks
        self.run_commit_hooks_on_set_autocommit_on = False
        self.run_and_clear_commit_hooks()

    def close(self) -> None:
        """Without health checks, each dead connection in the pool would fail one more request."""
        pool = getattr(self.connection, "pg_replica_pool", None)
        is_dead = pool and self.connection.broken
        super().close()
        if pool and is_dead and not pool.closed:
            pool.check()
