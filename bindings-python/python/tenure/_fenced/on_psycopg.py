"""Fenced transactions on a connection or pool of psycopg 3."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AsyncExitStack
from typing import Any

import psycopg
from psycopg.rows import tuple_row

from .commit import Commit
from .database import (
    MULTI_LOCK_ADVICE,
    PLACEHOLDER,
    Database,
    Verify,
    class_names,
    enter,
    is_in_transaction,
    result_of,
)

_ALREADY_OPEN = (
    "a transaction is already open on this connection, so the fenced one would be only a "
    "savepoint: commit or roll back first; without autocommit=True, any statement begins one"
    + MULTI_LOCK_ADVICE
)
_IN_PIPELINE = "the fence cannot be checked in pipeline mode: begin the pipeline inside the block"


class Psycopg(Database):
    server = "postgresql"

    def __init__(self, client: Any) -> None:  # noqa: ANN401 - psycopg_pool may not be installed
        pool_classes = class_names(client, "psycopg_pool")
        self._pool = client if pool_classes else None
        self._connection = client
        self.is_async = "AsyncConnectionPool" in pool_classes or isinstance(
            client, psycopg.AsyncConnection
        )
        self.client_key = id(client)

    async def connect(self, stack: AsyncExitStack) -> None:
        if self._pool is not None:
            self._connection = await enter(stack, self._pool.connection())

    async def begin(self, stack: AsyncExitStack, first_statement: str) -> object:
        if is_in_transaction(self._connection):
            raise RuntimeError(_ALREADY_OPEN)
        if self._connection.pgconn.pipeline_status:
            raise RuntimeError(_IN_PIPELINE)

        await enter(stack, self._connection.transaction())
        return self._connection

    async def execute(self, text: str, values: Sequence[str]) -> Sequence[object]:
        # The application's factories may use other placeholders, and other types of row.
        cursor_class: Any = psycopg.AsyncCursor if self.is_async else psycopg.Cursor
        async with AsyncExitStack() as stack:
            cursor = await enter(stack, cursor_class(self._connection, row_factory=tuple_row))
            await result_of(cursor.execute(PLACEHOLDER.sub("%s", text), values))
            row = await result_of(cursor.fetchone()) if cursor.description else None
        return row or ()

    def driver_connection(self) -> object:
        return self._connection

    def driver_error(self, error: Exception) -> BaseException | None:
        return error if isinstance(error, psycopg.Error) else None

    async def commit(self, transaction: AsyncExitStack, verify: Verify, commit: Commit) -> None:
        await verify()
        # On a closed connection, psycopg leaves a transaction without a commit or an error.
        if self._connection.closed:
            raise psycopg.OperationalError("the connection is closed")
        with commit.sending():
            await transaction.aclose()
