"""The context manager that `fenced` returns, and its arguments."""

from __future__ import annotations

import warnings
from contextlib import AbstractAsyncContextManager
from types import TracebackType
from typing import Any

from .. import _native
from .._arguments import Duration, seconds
from .._errors import InvalidArgument, Unsupported
from .call import Call, Holder, Options
from .database import Database, class_names, complete

_ISOLATION_LEVELS = ("READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")


class FencedBlock:
    """One fenced transaction, for `with` or `async with`.

    The steps are written once, as coroutines. On a blocking client they never suspend, so `with`
    runs them without an event loop.
    """

    _awaits_use = False

    def __init__(
        self,
        holder: Holder,
        client: object,
        isolation_level: str | None,
        timeout: Duration | None,
        idle_timeout: Duration | None,
    ) -> None:
        limit = seconds("timeout", timeout)
        if limit is None:
            limit = holder.ttl * _native.FencedCall.DEFAULT_TIMEOUT_IN_TTLS

        self._holder = holder
        self._database = _database_of(client)
        self._options = Options(
            _isolation(isolation_level), limit, _idle_limit(idle_timeout, self._database)
        )
        self._manager: AbstractAsyncContextManager[Any] | None = None
        self._awaits_use = True

    def __del__(self) -> None:
        if self._awaits_use:
            message = "`fenced` was called without `with` or `async with`, and fenced nothing"
            warnings.warn(message, RuntimeWarning, stacklevel=2)

    def __enter__(self) -> Any:  # noqa: ANN401 - the type is the client's
        self._awaits_use = False
        if self._database.is_async:
            raise TypeError("this client is asynchronous: use `async with lease.fenced(...)`")
        return complete(self._start().__aenter__())

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        complete(self.__aexit__(kind, error, traceback))

    async def __aenter__(self) -> Any:  # noqa: ANN401
        self._awaits_use = False
        if not self._database.is_async:
            raise TypeError(
                "this client blocks: use `with lease.fenced(...)`, in asyncio on a thread, such "
                "as that of Django's sync_to_async"
            )
        return await self._start().__aenter__()

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if self._manager is not None:
            await self._manager.__aexit__(kind, error, traceback)

    def _start(self) -> AbstractAsyncContextManager[Any]:
        if self._manager is not None:
            raise RuntimeError("this transaction has been used: call `fenced` again for each one")
        self._manager = Call(self._holder, self._database, self._options).run()
        return self._manager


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
