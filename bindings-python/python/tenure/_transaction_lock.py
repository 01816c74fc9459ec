"""A lock that ends with the caller's own PostgreSQL transaction."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Callable, Coroutine, Iterator
from typing import Any, Optional, Union

from . import _native
from ._arguments import Duration, Name, check_blocking, decode, encode, seconds, wait_limit
from ._errors import Busy
from ._fenced.database import complete, is_in_transaction
from ._joined import Client, client_of, resolve
from ._joined.turns import turn_on
from ._keeping import keeps_advisory_lock
from ._process import flush_events, logger, prepare, request_logger
from ._quoting import quoted

Key = Union[Name, int, tuple[int, int]]

# How long a cancelled call waits for the server before it cancels its statement, in seconds.
_CANCEL_GRACE = 5

_PENDING_CHANGES = (
    "the session has pending changes, which were decided on without the lock: take the lock "
    "first, and then read and change the objects; with several locks, take all of them first"
)
_BEHIND_WAIT = (
    "an earlier call on this transaction is still waiting for its lock: wait longer, or try again "
    "later"
)
_BEHIND_KEPT_LEASE = (
    "this transaction keeps the lock's lease on postgres+advisory:// until it ends: use one kind "
    "of lock for the name, or commit first"
)


def lock_transaction(
    database: object,
    key: Key,
    *,
    shared: bool = False,
    blocking: bool = True,
    timeout: Optional[Duration] = None,
) -> None:
    """Take a PostgreSQL advisory lock that the open transaction holds until it ends.

    `database` is `django.db.connection`, a session or connection of SQLAlchemy, or a connection of
    psycopg 3. It needs no store and no tables. Read the data after this call, which expires a
    session's objects. A rollback to an earlier savepoint releases the lock.

    A session that has pending changes can only take a lock again that it already holds. Nothing is
    then flushed or expired. A shared lock that it holds does not count as the exclusive one.

    If you have a session, pass it. With `session.connection()`, its objects are not expired, and
    its pending changes are not refused.

    key: a name, which is the same lock as on `postgres+advisory://`; or one of PostgreSQL's own
        keys, which are a signed 64-bit `int` and a pair of signed 32-bit ones.
    shared: lets in other shared holders, but no exclusive holder and no fenced transaction. Two
        shared holders that both go on to ask for the exclusive lock deadlock.
    blocking: `False` tries once.
    timeout: how long to wait. The default is no limit, whatever the session's `lock_timeout` and
        `statement_timeout` are. They are unchanged afterwards.

    Raises `Busy` if the lock stays held, and the transaction is then still usable. A deadlock
    raises the client's own error.

    The call ends with an event on the logger `tenure.request`. After 30 s of waiting, a warning on
    the logger `tenure` names the backend that holds the lock.

    These are refused, because the lock would protect nothing: a pool or engine (`TypeError`);
    autocommit, REPEATABLE READ, SERIALIZABLE and a session's pending changes (`RuntimeError`); a
    standby (`UnsafeSettings`); and another database (`Unsupported`).
    """
    limit = _limit(blocking, timeout)
    # It is still tried, because that lease may be in another database.
    is_kept = isinstance(key, (str, bytes)) and keeps_advisory_lock(encode("key", key))
    request = _request(key, shared, 0 if is_kept else limit, is_cancellable=False)

    try:
        with _reporting(request), _naming_busy(key):
            client = client_of(resolve(database))
            if client.is_async:
                raise TypeError("this client is asynchronous: await lock_transaction_async")
            complete(_Call(client, request).run(before_wait=lambda: None))
    except Busy as error:
        if is_kept:
            error.args = (f"lock {quoted(key)}: {_BEHIND_KEPT_LEASE}",)
        raise


def lock_transaction_async(
    database: object,
    key: Key,
    *,
    shared: bool = False,
    blocking: bool = True,
    timeout: Optional[Duration] = None,
) -> Coroutine[Any, Any, None]:
    """Like `lock_transaction`, for asyncio: await it. It reloads a session's objects.

    A cancellation takes effect when the current statement ends: within the server's
    `deadlock_timeout` and 3 s. The transaction may still have got the lock. It stays usable, unless
    the statement lasts for 5 s more: that is then cancelled, which aborts the transaction.

    Concurrent calls on one client run one after another, in order.
    """
    # The coroutine may run in another task, for which a scoped session has another session.
    return _lock_async(resolve(database), key, shared, blocking, timeout)


async def _lock_async(
    database: object, key: Key, shared: bool, blocking: bool, timeout: Duration | None
) -> None:
    limit = _limit(blocking, timeout)
    request = _request(key, shared, limit, is_cancellable=True)
    with _reporting(request), _naming_busy(key):
        await _run_in_turn(database, key, request, limit)


async def _run_in_turn(
    database: object, key: Key, request: _native.TransactionLock, limit: float | None
) -> None:
    client = client_of(database)
    if not client.is_async:
        raise TypeError(
            "this client blocks: call lock_transaction, in asyncio on a thread, such as that of "
            "Django's sync_to_async"
        )

    call = _Call(client, request)
    with turn_on(database) as turn:
        if not await turn.wait(limit):
            raise Busy(f"lock {quoted(key)}: {_BEHIND_WAIT}")

        # Cancelling a statement would abort the transaction, so they get a task of their own.
        task = asyncio.ensure_future(call.run(before_wait=turn.report_blocked))
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError:
            call.is_cancelled = True
            await _wait_until_ended(task)
            raise
        task.result()


@contextlib.contextmanager
def _reporting(request: _native.TransactionLock) -> Iterator[None]:
    """Log the request event when the block ends."""
    # This starts a thread, which a process that takes no leases does not otherwise need.
    if request_logger.isEnabledFor(logging.DEBUG):
        prepare()

    outcome = "cancelled"  # as by `CancelledError` and `KeyboardInterrupt`
    try:
        yield
        outcome = "granted"
    except Exception as error:
        outcome = "busy" if isinstance(error, Busy) else "failed"
        raise
    finally:
        request.end(outcome)
        flush_events(0)


@contextlib.contextmanager
def _naming_busy(key: Key) -> Iterator[None]:
    """Give `Busy` the lock's name. A numeric key has none."""
    try:
        yield
    except Busy as error:
        if isinstance(key, (str, bytes)):
            error.name = decode(encode("key", key))
        raise


class _Call:
    """Sends the dialect's statements, round by round."""

    def __init__(self, client: Client, request: _native.TransactionLock) -> None:
        self._client = client
        self._request = request
        self._started = time.monotonic()
        self.is_cancelled = False

    async def run(self, before_wait: Callable[[], None]) -> None:
        has_changes = self._client.has_pending_changes()
        if has_changes and not await self._is_held():
            raise RuntimeError(_PENDING_CHANGES)

        has_status = await self._is_in_transaction() is not None
        statements = self._request.first(has_status)
        is_first = True

        while statements:
            if self.is_cancelled:
                return
            if len(statements) > 1:  # A try is one statement.
                before_wait()
            for statement in statements:
                row = await self._client.execute(statement)

            cell = _text(row[0]) if row else ""
            is_open = await self._is_in_transaction()
            elapsed = time.monotonic() - self._started
            statements = self._request.next(cell, is_first, is_open, elapsed)
            is_first = False
            if self._request.is_overdue:
                prepare()
                flush_events(0)

        # Under a lock that was already held, nothing is out of date, and the changes must stay.
        if not has_changes:
            await self._client.forget_reads()

    async def _is_held(self) -> bool:
        row = await self._client.execute(self._request.is_held_statement())
        return row is not None and _text(row[0]) == self._request.HELD

    async def _is_in_transaction(self) -> bool | None:
        return is_in_transaction(await self._client.driver_connection())


def _text(cell: object) -> str:
    """With the encoding SQL_ASCII, psycopg returns text as bytes."""
    return cell.decode() if isinstance(cell, bytes) else str(cell)


def _limit(blocking: bool | None, timeout: Duration | None) -> float | None:
    check_blocking(blocking)
    return wait_limit(blocking is None or blocking, seconds("timeout", timeout))


def _request(
    key: Key, shared: object, limit: float | None, *, is_cancellable: bool
) -> _native.TransactionLock:
    # A true value such as "exclusive" would give the weaker lock.
    if not isinstance(shared, bool):
        raise TypeError(f"shared must be a bool, not {type(shared).__name__}")

    warns = logger.isEnabledFor(logging.WARNING)
    if isinstance(key, (str, bytes)):
        return _native.TransactionLock(encode("key", key), [], shared, limit, is_cancellable, warns)
    return _native.TransactionLock(None, _numbers(key), shared, limit, is_cancellable, warns)


def _numbers(key: object) -> list[int]:
    if isinstance(key, (tuple, list)) and len(key) != 2:
        raise TypeError(f"key must be a pair of ints, but its length is {len(key)}")

    numbers = list(key) if isinstance(key, (tuple, list)) else [key]
    return [_integer(it) for it in numbers]


def _integer(value: object) -> int:
    if isinstance(value, bool) or not isinstance(value, int):
        kind = type(value).__name__
        raise TypeError(f"key must be a name, an int or a pair of ints, and cannot have a {kind}")
    return value


async def _wait_until_ended(task: asyncio.Future[None]) -> None:
    """The caller may use its client only then, however often it is cancelled."""
    timer = asyncio.get_running_loop().call_later(_CANCEL_GRACE, task.cancel)
    while not task.done():
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.wait([task])
    timer.cancel()

    if not task.cancelled():
        task.exception()  # The cancellation replaces it, so asyncio need not log it.
