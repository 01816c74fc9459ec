"""Fenced transactions on a database connection of Django."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Sequence
from contextlib import AsyncExitStack, ExitStack
from typing import Any

from django.db import Error, connections, transaction  # type: ignore[import-untyped]

from .. import _native
from .._errors import LeaseLost
from .commit import Commit
from .database import (
    MULTI_LOCK_ADVICE,
    PLACEHOLDER,
    Address,
    Database,
    Verify,
    is_in_transaction,
    server_of,
)
from .django_reads import reading_from

_ALREADY_OPEN = (
    "a transaction is already open, so the fenced one could not commit before the lock is "
    "released: move it out of atomic(), and leave autocommit on; with ATOMIC_REQUESTS, mark the "
    "view with @transaction.non_atomic_requests" + MULTI_LOCK_ADVICE
)


class Django(Database):
    def __init__(self, client: Any) -> None:  # noqa: ANN401 - Django has no type hints
        self._alias = client.alias
        settings = client.settings_dict
        self.server = server_of(client.vendor)
        self.client_key = client.alias
        self.address = Address.of(settings["HOST"], settings["PORT"], settings["NAME"])
        # Restores the routes of reads when the block ends.
        self._routes = ExitStack()
        self._is_savepoint = False
        self._has_begun_hooks = False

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
        self._is_savepoint = self.is_in_test_transaction
        if is_open and not self._is_savepoint:
            raise RuntimeError(_ALREADY_OPEN)

        stack.enter_context(transaction.atomic(using=self._alias, durable=True))
        stack.enter_context(self._routes)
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

    async def before_block(self, before_hooks: Callable[[], None]) -> None:
        def first_hook() -> None:
            self._has_begun_hooks = True
            before_hooks()

        # A test's transaction never commits, and its test may count the hooks.
        if not self._is_savepoint:
            transaction.on_commit(first_hook, using=self._alias)
        self._routes.enter_context(reading_from(self._alias))

    async def commit(self, transaction: AsyncExitStack, verify: Verify, commit: Commit) -> None:
        if self._connection.needs_rollback:
            raise RuntimeError(_native.FencedCall.message("aborted"))
        await verify()

        if self._is_savepoint:
            await transaction.aclose()
            commit.succeed()
            return

        try:
            await self._leave_atomic(transaction, commit)
        except BaseException as error:
            commit.fail(error)
            raise

    async def _leave_atomic(self, transaction: AsyncExitStack, commit: Commit) -> None:
        """`atomic` commits, restores autocommit, and runs the hooks. Each of these can fail."""
        connection = self._connection
        try:
            with _recording_commit(connection, commit):
                await transaction.aclose()
        except Exception as error:
            if self._has_begun_hooks or not commit.has_succeeded:
                raise
            commit.report_cleanup(error)
            _close_and_run_hooks(connection)

    @property
    def _connection(self) -> Any:  # noqa: ANN401
        """Each thread has its own, and `atomic` uses that."""
        return connections[self._alias]


@contextlib.contextmanager
def _recording_commit(connection: Any, commit: Commit) -> Iterator[None]:  # noqa: ANN401
    """Record the outcome of the connection's next commit, for which Django has no signal."""
    attributes = vars(connection)
    send = connection.commit
    was_replaced = "commit" in attributes

    def restore() -> None:
        if was_replaced:
            attributes["commit"] = send
        else:
            attributes.pop("commit", None)

    def recorded() -> None:
        restore()  # A hook may commit another transaction.
        with commit.sending():
            try:
                send()
            except LeaseLost:  # The transaction has lost a lease that it kept, and has rolled back.
                commit.withdraw()
                raise

    attributes["commit"] = recorded
    try:
        yield
    finally:
        restore()


def _close_and_run_hooks(connection: Any) -> None:  # noqa: ANN401
    """Discard a connection that is stuck without autocommit. Its hooks are still due."""
    hooks = connection.run_on_commit
    with contextlib.suppress(Exception):
        connection.close()

    connection.run_on_commit = hooks
    connection.run_and_clear_commit_hooks()
