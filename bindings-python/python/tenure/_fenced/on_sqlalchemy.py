"""Fenced transactions on SQLAlchemy's sessions, connections and engines, blocking or not."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from contextlib import AsyncExitStack
from typing import Any

import sqlalchemy
from sqlalchemy.engine import Connection
from sqlalchemy.exc import DBAPIError, UnboundExecutionError
from sqlalchemy.orm import Session

from .. import _native
from .commit import Commit
from .database import (
    MULTI_LOCK_ADVICE,
    PLACEHOLDER,
    Address,
    Database,
    Verify,
    class_names,
    complete,
    enter,
    is_in_transaction,
    result_of,
    server_of,
)
from .sqlalchemy_commit import RecordedCommit, tolerate_after_install
from .sqlalchemy_objects import Listeners, blocking, has_pending_changes
from .sqlalchemy_reload import LoadedObjects

# Classes are recognised by name, because importing the asynchronous ones requires greenlet.
REGISTRIES = {"scoped_session", "async_scoped_session"}
FACTORIES = {"sessionmaker", "async_sessionmaker"}
ENGINES = {"Engine", "AsyncEngine"}
CLIENTS = {"Session", "AsyncSession", "Connection", "AsyncConnection"}

_ALREADY_OPEN = (
    "a transaction is already open, so the fenced one could not commit by itself: commit or roll "
    "back first; by SQLAlchemy's autobegin, any query opens one, even reading an expired attribute"
    + MULTI_LOCK_ADVICE
)
_PENDING_CHANGES = (
    "the session has pending changes, which were decided on without the fence: make them inside "
    "the block, or commit or roll back first" + MULTI_LOCK_ADVICE
)
_COMMIT_IN_BLOCK = (
    "a fenced transaction commits at the end of its block, and nothing after an earlier commit "
    "would be fenced: leave the commit out, or call session.flush() instead"
)
_NO_BIND = (
    "the session has no default engine, so it is not known which database has the fence: create "
    "it with bind=engine"
)
_SECOND_CONNECTION = (
    "the session has opened a second connection through its binds, which the fence does not "
    "protect: use another session for that database"
)

_SET_ISOLATION = re.compile(r"SET TRANSACTION ISOLATION LEVEL ([A-Z ]+)")


class SqlAlchemy(Database):
    def __init__(self, client: Any) -> None:  # noqa: ANN401 - see the names above
        names = class_names(client, "sqlalchemy")
        # Opens a session or a connection that is closed after one transaction.
        self._open: Callable[[], object] | None = None
        if names & REGISTRIES:
            client = client()
        elif names & FACTORIES:
            self._open, client = client, client()
        elif names & ENGINES:
            self._open = client.connect
        elif not names & CLIENTS:
            kind = type(client).__name__
            raise TypeError(f"fenced takes a session, connection or engine, not {kind}")

        self._client = client
        self._connection: Any = None
        self._transaction: Any = None
        self._listeners = Listeners()
        self._is_in_block = False
        self._has_run_block = False
        self._loaded: LoadedObjects | None = None

        url = self._bind.engine.url
        self.is_async = blocking(client) is not client
        self.server = server_of(self._bind.dialect.name)
        self.client_key = id(self._bind.engine)
        self.address = Address.of(url.host, url.port, url.database)

    async def connect(self, stack: AsyncExitStack) -> None:
        if self._open is not None:
            self._client = await enter(stack, self._open())
            self._loaded = None

    async def begin(self, stack: AsyncExitStack, first_statement: str) -> object:
        self._refuse_earlier_work()
        if self.is_async and self._session is not None and self._loaded is None:
            self._loaded = LoadedObjects(self._session)

        self._transaction = None
        stack.enter_context(self._listeners)
        stack.push_async_exit(self._tolerate_hooks_of_install)
        self._transaction = await enter(stack, self._client.begin())

        if self._session is None:
            self._connection = self._client
        else:
            options = self._isolation_options(first_statement)
            self._connection = await result_of(self._client.connection(execution_options=options))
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
        return blocking(self._connection).connection.driver_connection

    def driver_error(self, error: Exception) -> BaseException | None:
        if isinstance(error, DBAPIError):
            return error.orig
        # A `handle_error` hook may have replaced it.
        cause = error.__cause__
        return cause if isinstance(cause, self._bind.dialect.loaded_dbapi.Error) else None

    async def before_block(self, before_hooks: Callable[[], None]) -> None:
        self._is_in_block = True
        self._has_run_block = True
        self._listeners.add(self._connection, "commit", self._refuse_commit_of_connection)

        session = self._session
        if session is None:
            return

        def refuse_commit(_: Session) -> None:
            if self._is_in_block and not session.in_nested_transaction():
                raise RuntimeError(_COMMIT_IN_BLOCK)

        def refuse_second_connection(_: Session, __: object, connection: Connection) -> None:
            if connection is not blocking(self._connection):
                raise RuntimeError(_SECOND_CONNECTION)

        self._listeners.add(session, "before_commit", refuse_commit)
        self._listeners.add(session, "after_begin", refuse_second_connection)

        # Another holder may have changed the objects, and `get` would not ask the database.
        loaded, self._loaded = self._loaded, None
        if loaded is None:
            session.expire_all()
        else:
            await self._client.run_sync(loaded.reload)

    async def commit(self, transaction: AsyncExitStack, verify: Verify, commit: Commit) -> None:
        self._is_in_block = False
        if not self._transaction.is_active:
            has_failed = self._client.in_transaction()
            raise RuntimeError(_native.FencedCall.message("aborted" if has_failed else "ended"))

        if self._session is None:
            await verify()
        else:
            self._verify_after_hooks(verify)
        await RecordedCommit(self._client, self._connection, self._transaction, commit).run()

    def _refuse_commit_of_connection(self, connection: Connection) -> None:
        if self._is_in_block:
            # After this error, SQLAlchemy neither rolls the transaction back nor forgets it.
            self._listeners.callback(connection.rollback)
            connection.connection.rollback()
            raise RuntimeError(_COMMIT_IN_BLOCK)

    def _verify_after_hooks(self, verify: Verify) -> None:
        """The application's `before_commit` hooks may write, and may catch their errors."""
        has_run = False

        def flush_and_verify(session: Session) -> None:
            nonlocal has_run
            if has_run:  # The commit of a savepoint that the block has left open.
                return
            has_run = True

            session.flush()
            self._connection = blocking(self._connection)
            complete(verify())

        self._listeners.add(self._session, "before_commit", flush_and_verify)

    async def _tolerate_hooks_of_install(
        self, _: object, error: BaseException | None, __: object
    ) -> bool:
        if self._has_run_block or not isinstance(error, Exception):
            return False
        return await tolerate_after_install(self._client, self._transaction, error)

    def _isolation_options(self, first_statement: str) -> dict[str, str]:
        """An `after_begin` hook may send a query, after which the level cannot be changed."""
        level = _SET_ISOLATION.fullmatch(first_statement)
        # The application's own connection would keep the level.
        is_pooled = not isinstance(self._bind, Connection)

        if level and is_pooled and self.server == "postgresql":
            return {"isolation_level": level[1]}
        return {}

    @property
    def _session(self) -> Session | None:
        client = blocking(self._client)
        return client if isinstance(client, Session) else None

    @property
    def _bind(self) -> Any:  # noqa: ANN401
        """The blocking engine or connection."""
        session = self._session
        if session is None:
            return blocking(self._client)

        try:
            return session.get_bind()
        except UnboundExecutionError:
            raise TypeError(_NO_BIND) from None

    def _refuse_earlier_work(self) -> None:
        session = self._session
        if session is not None and has_pending_changes(session):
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
