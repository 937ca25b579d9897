"""SQLAlchemy: begin the URL with postgresql+pgreplica://, or pass an engine to follow().

With creator= instead, psycopg 3 would not get the dialect's adapters for JSON and HSTORE, and no driver connect_args.
"""

from __future__ import annotations

import functools
import importlib
import importlib.util
import re
from typing import TYPE_CHECKING, Any, TypeVar
from urllib.parse import quote, urlencode

from sqlalchemy import event
from sqlalchemy.dialects import registry

from ._login import URL_WITH_QUERY, split_ports, take_all

if TYPE_CHECKING:
    from sqlalchemy.engine import URL, Engine
    from sqlalchemy.ext.asyncio import AsyncEngine

__all__ = ["follow"]

_E = TypeVar("_E", bound="Engine | AsyncEngine")


def follow(engine: _E, url: str) -> _E:
    """Makes a new engine connect to url through this library, and returns that engine."""
    driver = engine.dialect.driver
    if driver not in ("psycopg", "psycopg2", "asyncpg"):
        raise ValueError(f"pg_replica needs psycopg, psycopg2 or asyncpg as the engine's driver, not {driver}")
    ours = importlib.import_module("pg_replica." + driver)
    url = _with_one_list(url)
    own = engine.url.query.get("host") or engine.url.host
    hosts = take_all("host", url)[1] or re.findall(r"^\w+://(?:[^/]*@)?([^/?]*)", url) or re.findall(r"host=(\S*)", url)
    if isinstance(own, str) and "," not in own and "," in "".join(hosts):
        raise ValueError(f'the host "{own}" of the engine would replace the hosts of the URL, so leave it out')

    def connect(dialect: Any, record: Any, args: Any, parameters: dict[str, Any]) -> Any:
        if not dialect.is_async:
            return ours.connect(url, **parameters)
        creator = ours.AsyncConnection.connect if driver == "psycopg" else ours.connect
        return dialect.connect(url, async_creator_fn=creator, **parameters)

    event.listen(getattr(engine, "sync_engine", engine), "do_connect", connect)
    return engine


def _with_one_list(url: str) -> str:
    """SQLAlchemy lists hosts as host=a&host=b:5433. The drivers want host=a,b&port=5432,5433."""
    rest, servers = take_all("host", url)
    hosts, ports = split_ports([each for entry in servers for each in entry.split(",")])
    if len(servers) < 2 and not any(ports):
        return url
    rest, named = take_all("port", rest)
    usual = ",".join(named)
    listed = ",".join(port or usual or "5432" for port in ports) if any(ports) else usual
    query = urlencode({"host": hosts, "port": listed} if listed else {"host": hosts}, quote_via=quote)
    return rest + ("&" if URL_WITH_QUERY.fullmatch(rest) else "?") + query


class _Dialect:
    """Is mixed into SQLAlchemy's dialect for a driver."""

    def connect(self: Any, *args: Any, **parameters: Any) -> Any:
        ours = importlib.import_module("pg_replica." + self.driver)
        if not self.is_async:
            return ours.connect(*args, **parameters)
        creator = ours.AsyncConnection.connect if self.driver == "psycopg" else ours.connect
        return super().connect(*args, **{"async_creator_fn": creator, **parameters})  # type: ignore[misc]

    def create_connect_args(self: Any, url: URL) -> tuple[Any, dict[str, Any]]:
        """asyncpg takes sslmode and its like only in a URL."""
        args, parameters = super().create_connect_args(url)  # type: ignore[misc]
        if self.driver != "asyncpg":
            return args, parameters
        stay = ("host", "port", "user", "password", "ssl", "prepared_statement_cache_size")
        query = {name: parameters.pop(name) for name in url.query if name not in stay}
        return ["postgresql://?" + urlencode(query, quote_via=quote)], parameters

    @classmethod
    def get_async_dialect_cls(cls, url: URL) -> type:
        given: type = super().get_async_dialect_cls(url)  # type: ignore[misc]
        return given if _Dialect in given.__mro__ else _mixed(given)


@functools.cache
def _mixed(given: type) -> type:
    return type(given.__name__, (_Dialect, given), {"supports_statement_cache": True, "__module__": __name__})


_SCHEMES = {"pgreplica": "psycopg", "pgreplica_psycopg2": "psycopg2", "pgreplica_asyncpg": "asyncpg"}
for _scheme in _SCHEMES:  # An installed package has these as entry points, and needs no import.
    registry.register("postgresql." + _scheme, __name__, _scheme)


def __getattr__(scheme: str) -> type:
    """Makes a dialect when SQLAlchemy asks for it. Without psycopg 3, the plain scheme stands for psycopg2."""
    if scheme not in _SCHEMES:
        raise AttributeError(scheme)
    driver = _SCHEMES[scheme]
    modules = (driver, "sqlalchemy.dialects.postgresql." + driver)
    if driver == "psycopg" and not all(map(importlib.util.find_spec, modules)):
        driver = "psycopg2"
    return _mixed(registry.load("postgresql." + driver))
