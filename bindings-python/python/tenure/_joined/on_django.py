"""Joins the transaction of a database connection of Django."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from .client import Client, require_postgres


class Django(Client):
    def __init__(self, connection: Any) -> None:  # noqa: ANN401 - Django has no type hints
        require_postgres(connection.vendor)
        self._connection = connection

    async def execute(self, text: str) -> Sequence[object] | None:
        with self._connection.cursor() as cursor:
            cursor.execute(text)
            return cursor.fetchone() if cursor.description else None

    async def driver_connection(self) -> object:
        self._connection.ensure_connection()
        return self._connection.connection
