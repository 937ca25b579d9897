"""SQLAlchemy: pass an engine to follow().

With creator= instead, psycopg 3 would not get the dialect's adapters for JSON and HSTORE, and no driver connect_args.
"""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING, Any, TypeVar

from sqlalchemy import event

if TYPE_CHECKING:
    from sqlalchemy.engine import Engine
    from sqlalchemy.ext.asyncio import AsyncEngine

__all__ = ["follow"]

_E = TypeVar("_E", bound="Engine | AsyncEngine")


def follow(engine: _E, url: str) -> _E:
    """Makes a new engine connect to url through this library, and returns that engine."""
    driver = engine.dialect.driver
    if driver not in ("psycopg", "psycopg2", "asyncpg"):
        raise ValueError(f"pg_replica needs psycopg, psycopg2 or asyncpg as the engine's driver, not {driver}")
    ours = importlib.import_module("pg_replica." + driver)

    def connect(dialect: Any, record: Any, args: Any, parameters: dict[str, Any]) -> Any:
        if not dialect.is_async:
            return ours.connect(url, **parameters)
        creator = ours.AsyncConnection.connect if driver == "psycopg" else ours.connect
        return dialect.connect(url, async_creator_fn=creator, **parameters)

    event.listen(getattr(engine, "sync_engine", engine), "do_connect", connect)
    return engine
