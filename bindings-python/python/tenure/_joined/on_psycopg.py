"""Joins the transaction of a connection of psycopg 3."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AsyncExitStack
from typing import Any

import psycopg
from psycopg.rows import tuple_row

from .._fenced.database import enter, result_of
from .client import Client

_IN_PIPELINE = "a transaction cannot be locked in pipeline mode: begin the pipeline after the lock"


class Psycopg(Client):
    def __init__(self, connection: Any) -> None:  # noqa: ANN401 - blocking or asynchronous
        if not connection.closed and connection.pgconn.pipeline_status:
            raise RuntimeError(_IN_PIPELINE)
        self._connection = connection
        self.is_async = isinstance(connection, psycopg.AsyncConnection)

    async def execute(self, text: str) -> Sequence[object] | None:
        # The application's factories may give other types of row.
        cursor_class: Any = psycopg.AsyncCursor if self.is_async else psycopg.Cursor
        async with AsyncExitStack() as stack:
            cursor = await enter(stack, cursor_class(self._connection, row_factory=tuple_row))
            # Each key has a text of its own, which would displace the application's statements.
            await result_of(cursor.execute(text, prepare=False))
            row = await result_of(cursor.fetchone()) if cursor.description else None
        return row

    async def driver_connection(self) -> object:
        return self._connection
