"""The argument `database` as an engine of SQLAlchemy, blocking or not."""

from __future__ import annotations

import asyncio
import contextlib
import functools
from collections.abc import Callable, Coroutine, Iterator
from typing import Any, TypeVar

import sqlalchemy
from sqlalchemy import event, util
from sqlalchemy.engine import Connection, Engine

from .._fenced.database import PLACEHOLDER, complete
from .database import Database
from .own_connection import OwnConnection, Rows
from .side import current_side

T = TypeVar("T")


class SqlAlchemy(Database):
    def __init__(self, client: Any) -> None:  # noqa: ANN401 - importing AsyncEngine needs greenlet
        self._engine: Engine = getattr(client, "sync_engine", client)
        super().__init__(self._engine.dialect.name)
        self.is_async = self._engine.dialect.is_async

    def _own_connection(self) -> OwnConnection:
        return _SqlAlchemyConnection(self._engine)

    @contextlib.contextmanager
    def _hooked(self) -> Iterator[None]:
        def before(connection: Connection, _: object, statement: str, *rest: object) -> None:
            self._run(self.before_statement, statement, connection.connection.driver_connection)

        def after(connection: Connection, _: object, statement: str, *rest: object) -> None:
            self._run(self.after_statement, statement)

        with contextlib.ExitStack() as hooks:
            for name, hook in ("before_cursor_execute", before), ("after_cursor_execute", after):
                event.listen(self._engine, name, hook)
                hooks.callback(event.remove, self._engine, name, hook)

            hooks.enter_context(self._hooking_commits())
            yield

    @contextlib.contextmanager
    def _hooking_commits(self) -> Iterator[None]:
        """An engine's event `commit` precedes the commit, and none follows it."""
        attributes = vars(self._engine.dialect)
        replaced = attributes.get("do_commit")
        commit = self._engine.dialect.do_commit

        def commit_with_point(connection: Any) -> None:  # noqa: ANN401 - any driver's connection
            commit(connection)
            self._run(self.after_commit)

        attributes["do_commit"] = commit_with_point
        try:
            yield
        finally:
            del attributes["do_commit"]
            if replaced is not None:
                attributes["do_commit"] = replaced

    def _has_pool_waiter(self) -> bool:
        # No public attribute counts them. A waiter leaves these lists as soon as it is woken.
        queue = getattr(self._engine.pool, "_pool", None)
        threads = getattr(getattr(queue, "not_empty", None), "_waiters", None)
        tasks = getattr(getattr(queue, "__dict__", {}).get("_queue"), "_getters", None)
        return bool(threads or tasks)

    def _run(self, hook: Callable[..., Coroutine[Any, Any, None]], *arguments: object) -> None:
        if current_side.get() is None:
            return
        if self.is_async:
            util.await_only(hook(*arguments))
        else:
            complete(hook(*arguments))


class _SqlAlchemyConnection(OwnConnection):
    def __init__(self, template: Engine) -> None:
        super().__init__()
        # The new pool connects as the application's does, with its arguments and listeners.
        self._engine = Engine(template.pool.recreate(), template.dialect, template.url)
        self._loop = asyncio.new_event_loop() if template.dialect.is_async else None

    def _query(self, text: str, value: str | None) -> Rows:
        def run() -> Rows:
            statement = sqlalchemy.text(PLACEHOLDER.sub(":value", text))
            with self._connection.begin():
                result = self._connection.execute(statement, {"value": value})
                return result.all() if result.returns_rows else []

        return self._call(run)

    def _close(self) -> None:
        try:
            if "_connection" in vars(self):
                self._call(self._connection.close)
            self._call(self._engine.dispose)
        finally:
            if self._loop is not None:
                self._loop.close()

    @functools.cached_property
    def _connection(self) -> Connection:
        return self._engine.connect()

    def _call(self, function: Callable[[], T]) -> T:
        if self._loop is None:
            return function()
        return self._loop.run_until_complete(util.greenlet_spawn(function))
