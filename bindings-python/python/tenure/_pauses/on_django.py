"""The argument `database` as a connection of Django."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import Any

from django.db import connections  # type: ignore[import-untyped]

from .._fenced.database import PLACEHOLDER, complete
from .database import Database
from .own_connection import OwnConnection, Rows
from .side import Side

_IN_TRANSACTION = (
    "the connection is in a transaction, which the sides' threads cannot see: use "
    "TransactionTestCase instead of TestCase, or django_db(transaction=True) in pytest"
)


class Django(Database):
    """Each thread has its own connection, so each side hooks that of its thread."""

    def __init__(self, client: Any) -> None:  # noqa: ANN401 - Django has no type hints
        super().__init__(client.vendor)
        self._caller = connections[client.alias]
        self._side_connections: set[Any] = set()
        self._pool = getattr(self._caller, "pool", None)

        if self._caller.in_atomic_block:
            raise RuntimeError(_IN_TRANSACTION)

    def begin_schedule(self, sides: list[Side]) -> None:
        super().begin_schedule(sides)
        self._return_to_pool(self._caller)

    @contextlib.contextmanager
    def running_side(self) -> Iterator[None]:
        connection = connections[self._caller.alias]
        self._side_connections.add(connection)
        commit = connection.commit

        def commit_with_point() -> None:
            commit()
            complete(self.after_commit())

        connection.commit = commit_with_point
        try:
            with connection.execute_wrapper(self._execute):
                yield
        finally:
            del connection.commit
            self._return_to_pool(connection)

    def end_thread(self) -> None:
        connections.close_all()

    def _own_connection(self) -> OwnConnection:
        return _DjangoConnection(self._caller)

    def _hooked(self) -> contextlib.AbstractContextManager[None]:
        return contextlib.nullcontext()

    def _has_pool_waiter(self) -> bool:
        if self._pool is None or not self._pool.get_stats()["requests_waiting"]:
            return False

        # A request also waits while the pool opens a connection for it.
        users = [self._caller, *self._side_connections.copy()]
        return bool(sum(each.connection is not None for each in users) >= self._pool.max_size)

    def _execute(
        self,
        execute: Callable[..., object],
        statement: object,
        values: object,
        is_many: bool,
        context: dict[str, Any],
    ) -> object:
        complete(self.before_statement(str(statement), context["connection"].connection))
        result = execute(statement, values, is_many, context)
        complete(self.after_statement(str(statement)))
        return result

    def _return_to_pool(self, connection: Any) -> None:  # noqa: ANN401
        """Django does this at the end of a request. Without a pool, reconnecting would be slow."""
        if self._pool is not None:
            connection.close()


class _DjangoConnection(OwnConnection):
    def __init__(self, template: Any) -> None:  # noqa: ANN401
        super().__init__()
        options = template.settings_dict["OPTIONS"].copy()
        options.pop("pool", None)

        self._connection = type(template)(
            {**template.settings_dict, "OPTIONS": options, "AUTOCOMMIT": True}, template.alias
        )
        self._connection.inc_thread_sharing()

    def _query(self, text: str, value: str | None) -> Rows:
        with self._connection.cursor() as cursor:
            cursor.execute(PLACEHOLDER.sub("%s", text), None if value is None else [value])
            return cursor.fetchall() if cursor.description else []

    def _close(self) -> None:
        self._connection.close()
