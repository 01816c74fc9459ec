"""Fenced transactions on a database connection of Django."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AsyncExitStack
from typing import Any

from django.db import Error, connections, transaction  # type: ignore[import-untyped]

from .. import _native
from .database import PLACEHOLDER, Address, Database, Verify, is_in_transaction, server_of

_ALREADY_OPEN = (
    "a transaction is already open, so the fenced one could not commit before the lock is "
    "released: move it out of atomic(), and leave autocommit on; with ATOMIC_REQUESTS, mark the "
    "view with @transaction.non_atomic_requests"
)


class Django(Database):
    def __init__(self, client: Any) -> None:  # noqa: ANN401 - Django has no type hints
        self._alias = client.alias
        settings = client.settings_dict
        self.server = server_of(client.vendor)
        self.address = Address.of(settings["HOST"], settings["PORT"], settings["NAME"])

    @property
    def is_in_test_transaction(self) -> bool:  # type: ignore[override]
        # `atomic(durable=True)` makes its exception for `TestCase` in the same way.
        blocks = self._connection.atomic_blocks
        return bool(blocks and blocks[-1]._from_testcase)

    async def begin(self, stack: AsyncExitStack, first_statement: str) -> object:
        connection = self._connection
        is_open = (
            connection.in_atomic_block
            or not connection.get_autocommit()
            or is_in_transaction(connection.connection)
        )
        if is_open and not self.is_in_test_transaction:
            raise RuntimeError(_ALREADY_OPEN)

        stack.enter_context(transaction.atomic(using=self._alias, durable=True))
        return connection

    async def execute(self, text: str, values: Sequence[str]) -> Sequence[object]:
        with self._connection.cursor() as cursor:
            cursor.execute(PLACEHOLDER.sub("%s", text), values or None)
            if cursor.description is None:
                return [getattr(cursor, "lastrowid", None)]
            rows = cursor.fetchall()
        return rows[0] if rows else ()

    def driver_connection(self) -> object:
        return self._connection.connection

    def driver_error(self, error: Exception) -> BaseException | None:
        return error.__cause__ if isinstance(error, Error) else None

    def before_block(self, on_commit: Callable[[], None]) -> None:
        # A test's transaction never commits, and its test may count the hooks.
        if len(self._connection.atomic_blocks) == 1:
            transaction.on_commit(on_commit, using=self._alias)

    async def after_block(self, verify: Verify) -> None:
        if self._connection.needs_rollback:
            raise RuntimeError(_native.FencedCall.message("aborted"))
        await verify()

    @property
    def _connection(self) -> Any:  # noqa: ANN401
        """Each thread has its own, and `atomic` uses that."""
        return connections[self._alias]
