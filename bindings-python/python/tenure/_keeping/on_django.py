"""Follows the transactions of Django's connections. Importing this wraps their methods.

Django has no signal for a transaction's end. `on_commit` reports only a commit, is forgotten with
its savepoint, and runs after the application's earlier hooks, which may need the lock.

The base class is wrapped, because a lease can begin before its thread has a connection.
"""

from __future__ import annotations

import functools
import os
import weakref
from collections.abc import Callable
from typing import Any

from django.db import Error, connections  # type: ignore[import-untyped]
from django.db.backends.base.base import BaseDatabaseWrapper  # type: ignore[import-untyped]

from .._fenced.database import is_in_transaction as is_driver_in_transaction
from .transaction import Transaction

# Django has no type hints.
Connection = Any
# The wrapped method, with the arguments of the call.
Proceed = Callable[[], Any]

# libpq's `PQTRANS_INERROR`.
_ABORTED = 3

_transactions: dict[weakref.ref[Connection], Transaction] = {}


def open_transactions() -> list[Transaction]:
    """Return the transactions that the calling thread or task is in."""
    return [_transaction_of(each) for each in _own_connections() if _is_in_transaction(each)]


def begun_transactions() -> list[Transaction]:
    """Like `open_transactions`, without connections that only have autocommit turned off."""
    return [
        _transaction_of(each)
        for each in _own_connections()
        if _is_in_transaction(each) and _may_have_run_statement(each)
    ]


def is_in_closed_transaction() -> bool:
    """Return whether the caller is in an `atomic()` whose connection has been closed."""
    return any(each.in_atomic_block and each.closed_in_transaction for each in _own_connections())


def _own_connections() -> list[Connection]:
    """Like `connections.all`, but this neither reads the settings nor loads a backend."""
    aliases = list(vars(connections).get("settings", ()))
    found = (getattr(connections._connections, alias, None) for alias in aliases)
    return [connection for connection in found if connection is not None]


def _is_in_transaction(connection: Connection) -> bool:
    if connection.autocommit or connection.connection is None or connection.closed_in_transaction:
        return False
    # The transaction of a `TestCase` never commits, and outlasts many tests.
    blocks = getattr(connection, "atomic_blocks", None)
    return not (blocks and getattr(blocks[0], "_from_testcase", False))


def _may_have_run_statement(connection: Connection) -> bool:
    if connection.in_atomic_block or _transaction_of(connection).last_statement:
        return True
    return bool(is_driver_in_transaction(connection.connection))


def _known_transaction(connection: Connection) -> Transaction | None:
    """A forked child has none of its parent's leases."""
    transaction = _transactions.get(weakref.ref(connection))
    return transaction if transaction and transaction.process == os.getpid() else None


def _transaction_of(connection: Connection) -> Transaction:
    transaction = _known_transaction(connection)
    if transaction is None:
        transaction = _transactions[weakref.ref(connection, _abandon)] = Transaction()
    return transaction


def _abandon(connection: weakref.ref[Connection]) -> None:
    """End the transaction of a connection that was garbage collected, as after its thread's end."""
    transaction = _transactions.pop(connection, None)
    if transaction is not None and transaction.process == os.getpid():
        transaction.begin_releases(has_committed=False)


def _end(connection: Connection, *, has_committed: bool) -> None:
    if transaction := _known_transaction(connection):
        del _transactions[weakref.ref(connection)]
        transaction.end(has_committed=has_committed)


def _statement(connection: Connection, proceed: Proceed, *_: object, **__: object) -> object:
    if _is_in_transaction(connection):
        _transaction_of(connection).note_statement()
    return proceed()


def _savepoint(connection: Connection, proceed: Proceed) -> object:
    sid = proceed()
    if transaction := _known_transaction(connection):
        transaction.note_savepoint(sid)
    return sid


def _savepoint_commit(connection: Connection, proceed: Proceed, sid: str) -> None:
    proceed()
    if transaction := _known_transaction(connection):
        transaction.forget_savepoint(sid)


def _savepoint_rollback(connection: Connection, proceed: Proceed, sid: str) -> None:
    proceed()
    if sid is not None and (transaction := _known_transaction(connection)):
        transaction.note_rollback_to(sid)


def _commit(connection: Connection, proceed: Proceed) -> None:
    if connection.in_atomic_block:  # Django refuses the call.
        proceed()
        return

    connection.validate_thread_sharing()
    _roll_back_after_loss(connection)
    will_roll_back = _is_aborted(connection)
    try:
        proceed()
    except BaseException:
        # SQLite leaves the transaction open, and the caller may commit it again.
        if not (connection.vendor == "sqlite" and connection.connection.in_transaction):
            _end(connection, has_committed=False)
        raise
    _end(connection, has_committed=not will_roll_back)


def _set_autocommit(
    connection: Connection, proceed: Proceed, autocommit: bool, *_: object, **__: object
) -> None:
    """Turning autocommit on commits in MySQL and SQLite. PostgreSQL's drivers refuse it."""
    if not autocommit or connection.in_atomic_block or not _known_transaction(connection):
        proceed()
        return

    _roll_back_after_loss(connection)
    proceed()
    _end(connection, has_committed=True)


def _rollback(connection: Connection, proceed: Proceed) -> None:
    if connection.in_atomic_block:  # Django refuses the call.
        proceed()
    else:
        _close(connection, proceed)


def _close(connection: Connection, proceed: Proceed) -> None:
    connection.validate_thread_sharing()
    try:
        proceed()
    finally:
        _end(connection, has_committed=False)


def _connect(connection: Connection, proceed: Proceed) -> None:
    """The driver's last connection may have been dropped without `close`."""
    _end(connection, has_committed=False)
    proceed()


def _roll_back_after_loss(connection: Connection) -> None:
    """An exception is not enough: `atomic` then turns autocommit on, which can commit."""
    transaction = _known_transaction(connection)
    loss = None if transaction is None else transaction.loss()
    if loss is None:
        return

    try:
        connection.rollback()
    except Error:
        connection.close()
    loss.args = (f"{loss}; the transaction that relied on the lease was rolled back",)
    raise loss


def _is_aborted(connection: Connection) -> bool:
    """After a failed statement, PostgreSQL answers a commit with a rollback, and no error."""
    info = getattr(connection.connection, "info", None)
    return getattr(info, "transaction_status", None) == _ABORTED


def _wrap(name: str, wrapper: Callable[..., object]) -> None:
    method = getattr(BaseDatabaseWrapper, name)

    @functools.wraps(method)
    def wrapped(connection: Connection, *args: object, **kwargs: object) -> object:
        return wrapper(connection, lambda: method(connection, *args, **kwargs), *args, **kwargs)

    setattr(BaseDatabaseWrapper, name, wrapped)


# Cursors call this before each statement. An `execute_wrapper` would miss `callproc`.
_wrap("validate_no_broken_transaction", _statement)
# A cursor also has the driver's own methods, such as `copy`.
_wrap("_prepare_cursor", _statement)
# A job whose only work is a hook has not been done if the transaction rolls back.
_wrap("on_commit", _statement)
_wrap("savepoint", _savepoint)
_wrap("savepoint_commit", _savepoint_commit)
_wrap("savepoint_rollback", _savepoint_rollback)
_wrap("commit", _commit)
_wrap("set_autocommit", _set_autocommit)
_wrap("rollback", _rollback)
_wrap("close", _close)
_wrap("connect", _connect)
