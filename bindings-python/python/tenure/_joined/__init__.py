"""Runs statements in the transaction that the application has open on its own client."""

from __future__ import annotations

from .._fenced.database import class_names
from .client import Client, pool_error

__all__ = ["Client", "client_of"]


def client_of(database: object) -> Client:
    """Return the adapter for `database`. Only the library that it comes from is imported."""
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

    kind = type(database)
    raise TypeError(
        "lock_transaction takes django.db.connection, a session or connection of SQLAlchemy, or a "
        f"connection of psycopg 3, not {kind.__module__}.{kind.__name__}"
    )
