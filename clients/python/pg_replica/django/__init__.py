"""Django's engine "pg_replica.django". settings.py imports this module, so it imports nothing of Django."""

from __future__ import annotations

from typing import Any

from .._login import refuse_repeated_hosts, take

__all__ = ["database"]

# The key in a database's settings for the library's own parameters. Other packages pass OPTIONS on to the driver.
OWN = "PG_REPLICA"
_KEYS = {"NAME": "dbname", "HOST": "host", "PORT": "port", "USER": "user", "PASSWORD": "password"}


def database(url: str, **settings: Any) -> dict[str, Any]:
    """Returns an entry of DATABASES for this URL. Keyword arguments are further settings, such as CONN_MAX_AGE."""
    options = {"conninfo": url, **settings.get("OPTIONS", {})}
    return spread({"ENGINE": "pg_replica.django", **settings, "OPTIONS": options})


def spread(settings: dict[str, Any]) -> dict[str, Any]:
    """Returns these settings with the URL taken apart, and with host, role and database where all tools look."""
    settings = dict(settings)
    options, own = dict(settings["OPTIONS"]), dict(settings.get(OWN, {}))
    url = options.pop("conninfo", "")
    refuse_repeated_hosts(url)
    for name in ("http_port", "resolve_timeout"):
        url, value = take(name, url, options)
        if value:
            own[name] = value
    options = {**_parse(url), **options}
    for key, name in _KEYS.items():
        value = options.pop(name, "")
        # A NAME of None stands for the database "postgres".
        if not settings.get(key) and (key != "NAME" or settings.get(key, "") is not None):
            settings[key] = value
    ports = {port.strip() or "5432" for port in str(settings["PORT"]).split(",")}
    if "," in str(settings["PORT"]) and len(ports) == 1:
        settings["PORT"] = ports.pop()
    return {**settings, "OPTIONS": options, OWN: own}


def _parse(url: str) -> dict[str, Any]:
    try:
        from psycopg.conninfo import conninfo_to_dict
    except ImportError:
        from psycopg2.extensions import parse_dsn

        return parse_dsn(url)
    return conninfo_to_dict(url)
