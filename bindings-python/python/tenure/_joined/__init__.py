"""Runs statements in the transaction that the application has open on its own client."""

from __future__ import annotations

from .._fenced.database import class_names
from .client import Client, pool_error, require_postgres

__all__ = ["Client", "client_of", "resolve"]

# The packages of drivers for other databases.
_OTHER_DRIVERS = {
    "sqlite3": "sqlite",
    "aiosqlite": "sqlite",
    "pymysql": "mysql",
    "MySQLdb": "mysql",
    "aiomysql": "mysql",
    "mysql": "mysql",
}


def resolve(database: object) -> object:
    """Return the client that `database` stands for in the current thread or task."""
    if class_names(database, "sqlalchemy"):
        from .on_sqlalchemy import current_session

        return current_session(database)
    return database


def client_of(database: object) -> Client:
    """Return the adapter for a result of `resolve`. Only its own library is imported."""
    if class_names(database, "sqlalchemy"):
        from .on_sqlalchemy import SqlAlchemy

        return SqlAlchemy(database)

    if class_names(database, "django") & {"ConnectionProxy", "BaseDatabaseWrapper"}:
        from .on_django import Django

        return Django(database)

    if class_names(database, "psycopg") & {"Connection", "AsyncConnection"}:
        from .on_psycopg import Psycopg

        return Psycopg(database)

    if class_names(database, "psycopg_pool"):
        raise pool_error()

    for package, vendor in _OTHER_DRIVERS.items():
        if class_names(database, package):
            require_postgres(vendor)

    kind = type(database)
    raise TypeError(
        "lock_transaction takes django.db.connection, a session or connection of SQLAlchemy, or a "
        f"connection of psycopg 3, not {kind.__module__}.{kind.__name__}"
    )
