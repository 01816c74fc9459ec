"""The arguments of `fenced` that describe its transaction."""

from __future__ import annotations

import warnings
from contextlib import AbstractAsyncContextManager
from typing import Any

from .._arguments import Duration, seconds
from .._errors import InvalidArgument, Unsupported
from .call import Call, Options
from .database import Database, class_names
from .holder import Holder

_ISOLATION_LEVELS = ("READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")


class Transaction:
    """A client and options that have been validated. They serve one call."""

    _awaits_use = False

    def __init__(
        self,
        client: object,
        isolation_level: str | None,
        timeout: Duration | None,
        idle_timeout: Duration | None,
    ) -> None:
        self._timeout = seconds("timeout", timeout)
        self._database = _database_of(client)
        self._isolation = _isolation(isolation_level)
        self._idle_timeout = _idle_limit(idle_timeout, self._database)
        self._is_used = False
        self._awaits_use = True

    def __del__(self) -> None:
        if self._awaits_use:
            message = "`fenced` was called without `with` or `async with`, and fenced nothing"
            warnings.warn(message, RuntimeWarning, stacklevel=2)

    @property
    def is_async(self) -> bool:
        return self._database.is_async

    def use(self, *, is_async: bool) -> None:
        """Refuse the wrong kind of `with` statement, and a second one."""
        self._awaits_use = False
        if self.is_async and not is_async:
            raise TypeError("this client is asynchronous: use `fenced` in `async with`")
        if is_async and not self.is_async:
            raise TypeError(
                "this client blocks: use `fenced` in `with`, in asyncio on a thread, such as that "
                "of Django's sync_to_async"
            )
        if self._is_used:
            raise RuntimeError("this transaction has been used: call `fenced` again for each one")
        self._is_used = True

    def run(self, holder: Holder) -> AbstractAsyncContextManager[Any]:
        """Return the context manager that runs the transaction with the tokens of `holder`."""
        database = self._database
        options = Options(
            server=database.server,
            database=database.number,
            isolation=self._isolation,
            timeout=self._timeout,
            idle_timeout=self._idle_timeout,
            is_in_test_transaction=database.is_in_test_transaction,
        )
        return Call(holder, database, options).run()


def _database_of(client: object) -> Database:
    """Return the adapter for `client`. Only the library that it comes from is imported."""
    if class_names(client, "sqlalchemy"):
        from .on_sqlalchemy import SqlAlchemy

        return SqlAlchemy(client)

    if class_names(client, "django") & {"ConnectionProxy", "BaseDatabaseWrapper"}:
        from .on_django import Django

        return Django(client)

    is_connection = class_names(client, "psycopg") & {"Connection", "AsyncConnection"}
    if is_connection or class_names(client, "psycopg_pool"):
        from .on_psycopg import Psycopg

        return Psycopg(client)

    raise TypeError(
        "fenced takes django.db.connection, a session, connection or engine of SQLAlchemy, or a "
        f"connection or pool of psycopg 3, not {type(client).__name__}"
    )


def _isolation(level: str | None) -> str | None:
    if level is None:
        return None
    if not isinstance(level, str):
        raise TypeError(f"isolation_level must be str, not {type(level).__name__}")

    words = level.upper().replace("_", " ")
    if words not in _ISOLATION_LEVELS:
        known = ", ".join(_ISOLATION_LEVELS)
        raise InvalidArgument(f"isolation_level must be one of {known}, not {level!r}")
    return words


def _idle_limit(idle_timeout: Duration | None, database: Database) -> float | None:
    limit = seconds("idle_timeout", idle_timeout)
    if limit == 0:
        raise InvalidArgument("idle_timeout must be more than 0 seconds, or None for no limit")
    if limit is not None and database.server != "postgresql":
        raise Unsupported("idle_timeout needs PostgreSQL")
    return limit
