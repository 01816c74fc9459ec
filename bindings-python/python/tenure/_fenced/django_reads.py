"""Sends Django's routed reads to the fenced database, because a replica may lack recent writes."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any

from asgiref.local import Local
from django.db import DatabaseError, connections, models, router  # type: ignore[import-untyped]

# MySQL's numbers for an unknown database, a table that the user may not see, and an unknown table.
_MYSQL_NO_TABLE = (1049, 1142, 1146)

# By the alias of each open block, whether its database has the tables that were asked about.
_Blocks = dict[str, dict[str, bool]]

# Django keeps its connections in the same kind of object, so both have the same scope.
_local = Local(thread_critical=True)

# The pairs of aliases of which one was read instead of the other. Objects outlive their block.
_substituted: set[frozenset[str]] = set()


@contextlib.contextmanager
def reading_from(alias: str) -> Iterator[None]:
    """Make this thread read a model from `alias` if it is written there and has a table there."""
    routers = router.routers
    if routers and routers[0] is not _ROUTER:
        router.routers = [_ROUTER, *(each for each in routers if each is not _ROUTER)]

    if not hasattr(_local, "blocks"):
        _local.blocks = {}
    blocks: _Blocks = _local.blocks

    blocks[alias] = {}
    try:
        yield
    finally:
        del blocks[alias]


class _FencedReads:
    """A router that precedes the application's. It routes nothing outside a fenced block."""

    def db_for_read(self, model: Any, **hints: object) -> str | None:  # noqa: ANN401
        blocks: _Blocks | None = getattr(_local, "blocks", None)
        # The database cache passes a class that only resembles a model.
        if not blocks or not (isinstance(model, type) and issubclass(model, models.Model)):
            return None

        # This router stands aside while it asks the others.
        _local.blocks = {}
        try:
            return _route(blocks, model, hints)
        finally:
            _local.blocks = blocks

    def allow_relation(self, first: Any, second: Any, **hints: object) -> bool | None:  # noqa: ANN401
        """Django's default would refuse to relate objects from inside and outside a block."""
        if frozenset((first._state.db, second._state.db)) not in _substituted:
            return None

        for other in router.routers:
            if other is not self and hasattr(other, "allow_relation"):
                verdict: bool | None = other.allow_relation(first, second, **hints)
                if verdict is not None:
                    return verdict
        return True


_ROUTER = _FencedReads()


def _route(blocks: _Blocks, model: Any, hints: dict[str, object]) -> str:  # noqa: ANN401
    for_read: str = router.db_for_read(model, **hints)
    try:
        for_write: str = router.db_for_write(model, **hints)
    except Exception:  # noqa: BLE001 - this is how a router makes a model read-only
        return for_read
    if for_write == for_read or for_write not in blocks:
        return for_read

    # Django sends writes to its default database if no router has an opinion on them.
    tables, table = blocks[for_write], model._meta.db_table
    if table not in tables:
        tables[table] = _has_table(connections[for_write], table)
    if not tables[table]:
        return for_read

    _substituted.add(frozenset((for_read, for_write)))
    return for_write


def _has_table(connection: Any, table: str) -> bool:  # noqa: ANN401
    """Let the server resolve the name, because Django's list of tables omits other schemas."""
    name = connection.ops.quote_name(table)
    connection.validate_no_broken_transaction()

    with connection.cursor() as wrapper:
        # Django's hooks, and so `explore_pauses`, would take the statement for the application's.
        cursor = wrapper.cursor

        # A failed statement would end PostgreSQL's transaction.
        if connection.vendor == "postgresql":
            with connection.wrap_database_errors:
                cursor.execute("SELECT to_regclass(%s) IS NOT NULL", [name])
                return bool(cursor.fetchone()[0])

        try:
            with connection.wrap_database_errors:
                cursor.execute(f"SELECT 1 FROM {name} WHERE 0 = 1")
        except DatabaseError as error:
            code = error.args[0] if error.args else None
            if code in _MYSQL_NO_TABLE or str(code).startswith("no such table"):
                return False
            raise
    return True
