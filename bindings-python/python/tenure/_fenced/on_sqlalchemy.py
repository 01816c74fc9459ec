"""Fenced transactions on SQLAlchemy's sessions, connections and engines, blocking or not."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AsyncExitStack
from typing import Any

import sqlalchemy
from sqlalchemy import event
from sqlalchemy.engine import Connection
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import Session

from .. import _native
from .database import (
    PLACEHOLDER,
    Address,
    Database,
    class_names,
    enter,
    is_in_transaction,
    result_of,
    server_of,
)

# Classes are recognised by name, because importing the asynchronous ones requires greenlet.
_REGISTRIES = {"scoped_session", "async_scoped_session"}
_FACTORIES = {"sessionmaker", "async_sessionmaker"}
_ENGINES = {"Engine", "AsyncEngine"}
_CLIENTS = {"Session", "AsyncSession", "Connection", "AsyncConnection"}

_ALREADY_OPEN = (
    "a transaction is already open, so the fenced one could not commit by itself: commit or roll "
    "back first; by SQLAlchemy's autobegin, any query opens one, even reading an expired attribute"
)
_PENDING_CHANGES = (
    "the session has pending changes, which were decided on without the fence: make them inside "
    "the block, or commit or roll back first"
)
_COMMIT_IN_BLOCK = (
    "a fenced transaction commits at the end of its block, and nothing after an earlier commit "
    "would be fenced: call session.flush() instead of session.commit()"
)


class SqlAlchemy(Database):
    def __init__(self, client: Any) -> None:  # noqa: ANN401 - see the names above
        names = class_names(client, "sqlalchemy")
        # Opens a session or a connection that is closed after one transaction.
        self._open: Callable[[], object] | None = None
        if names & _REGISTRIES:
            client = client()
        elif names & _FACTORIES:
            self._open, client = client, client()
        elif names & _ENGINES:
            self._open = client.connect
        elif not names & _CLIENTS:
            kind = type(client).__name__
            raise TypeError(f"fenced takes a session, connection or engine, not {kind}")

        self._client = client
        self._connection: Any = None
        self._transaction: Any = None
        self._stack = AsyncExitStack()

        url = self._bind.engine.url
        self.is_async = _blocking(client) is not client
        self.server = server_of(self._bind.dialect.name)
        self.address = Address.of(url.host, url.port, url.database)

    async def begin(self, stack: AsyncExitStack) -> object:
        if self._open is not None:
            self._client = await enter(stack, self._open())
        self._refuse_earlier_work()

        self._stack = stack
        self._transaction = await enter(stack, self._client.begin())
        is_session = self._session is not None
        self._connection = (
            await result_of(self._client.connection()) if is_session else self._client
        )
        return self._client

    async def execute(self, text: str, values: Sequence[str]) -> Sequence[object]:
        statement = sqlalchemy.text(PLACEHOLDER.sub(r":value\1", text))
        parameters = {f"value{number}": value for number, value in enumerate(values, 1)}
        result = await result_of(self._connection.execute(statement, parameters))

        if result.returns_rows:
            rows = result.all()
            return rows[0] if rows else ()
        return [result.lastrowid] if self.server == "mysql" else ()

    def driver_connection(self) -> object:
        return _blocking(self._connection).connection.driver_connection

    def driver_error(self, error: Exception) -> BaseException | None:
        return error.orig if isinstance(error, DBAPIError) else None

    def before_block(self, on_commit: Callable[[], None]) -> None:
        session = self._session
        if session is None:
            return

        def refuse_commit(_: Session) -> None:
            if not session.in_nested_transaction():
                raise RuntimeError(_COMMIT_IN_BLOCK)

        # Another holder may have changed them, and `get` would not ask the database.
        session.expire_all()

        # The stack removes the listener before it ends the transaction.
        event.listen(session, "before_commit", refuse_commit)
        self._stack.callback(event.remove, session, "before_commit", refuse_commit)

    async def after_block(self) -> None:
        if not self._transaction.is_active:
            has_failed = self._client.in_transaction()
            raise RuntimeError(_native.FencedCall.message("aborted" if has_failed else "ended"))
        if self._session is not None:
            await result_of(self._client.flush())

    @property
    def _session(self) -> Session | None:
        client = _blocking(self._client)
        return client if isinstance(client, Session) else None

    @property
    def _bind(self) -> Any:  # noqa: ANN401
        """The blocking engine or connection."""
        session = self._session
        return _blocking(self._client) if session is None else session.get_bind()

    def _refuse_earlier_work(self) -> None:
        session = self._session
        if session is not None and (session.new or session.dirty or session.deleted):
            raise RuntimeError(_PENDING_CHANGES)

        bind = self._bind
        if self._client.in_transaction() or (isinstance(bind, Connection) and _is_open(bind)):
            raise RuntimeError(_ALREADY_OPEN)


def _is_open(connection: Connection) -> bool:
    if connection.in_transaction():
        return True
    if connection.closed or connection.invalidated:
        return False
    return bool(is_in_transaction(connection.connection.driver_connection))


def _blocking(client: Any) -> Any:  # noqa: ANN401
    """Return the blocking object that an asynchronous one wraps, or else `client`."""
    for name in ("sync_session", "sync_connection", "sync_engine"):
        if hasattr(client, name):
            return getattr(client, name)
    return client
