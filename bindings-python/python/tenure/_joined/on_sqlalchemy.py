"""Joins the transaction of a session or connection of SQLAlchemy, blocking or not."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from sqlalchemy.exc import UnboundExecutionError
from sqlalchemy.orm import Session

from .._fenced.database import class_names, result_of
from .._fenced.on_sqlalchemy import CLIENTS, ENGINES, FACTORIES, REGISTRIES
from .._fenced.sqlalchemy_objects import blocking, has_pending_changes
from .._fenced.sqlalchemy_reload import LoadedObjects
from .client import Client, pool_error, require_postgres

_NO_BIND = (
    "the session has no default engine, so it is not known which database to lock: create it with "
    "bind=engine"
)


def current_session(client: Any) -> object:  # noqa: ANN401 - see `SqlAlchemy`
    """Return the session that a scoped session stands for here, or else `client`."""
    return client() if class_names(client, "sqlalchemy") & REGISTRIES else client


class SqlAlchemy(Client):
    def __init__(self, client: Any) -> None:  # noqa: ANN401 - the asynchronous classes need greenlet
        names = class_names(client, "sqlalchemy")
        if names & (ENGINES | FACTORIES):
            raise pool_error()
        if not names & CLIENTS:
            kind = type(client).__name__
            raise TypeError(f"lock_transaction takes a session or a connection, not {kind}")

        inner = blocking(client)
        self.is_async = inner is not client
        self._client = client
        self._session = inner if isinstance(inner, Session) else None
        self._connection: Any = client if self._session is None else None

        try:
            bind = inner if self._session is None else self._session.get_bind()
        except UnboundExecutionError:
            raise TypeError(_NO_BIND) from None
        require_postgres(bind.dialect.name)

    def has_pending_changes(self) -> bool:
        return self._session is not None and has_pending_changes(self._session)

    async def execute(self, text: str) -> Sequence[object] | None:
        connection = await self._connect()
        result = await result_of(connection.exec_driver_sql(text))
        return result.first() if result.returns_rows else None

    async def driver_connection(self) -> object:
        return blocking(await self._connect()).connection.driver_connection

    async def forget_reads(self) -> None:
        if self._session is None:
            return
        if self.is_async:
            await self._client.run_sync(LoadedObjects(self._session).reload, on_every_bind=True)
        else:
            self._session.expire_all()

    async def _connect(self) -> Any:  # noqa: ANN401 - blocking or asynchronous
        if self._connection is None:
            self._connection = await result_of(self._client.connection())
        return self._connection
