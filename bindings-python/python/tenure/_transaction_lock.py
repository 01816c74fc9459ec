"""A lock that ends with the caller's own PostgreSQL transaction."""

from __future__ import annotations

import asyncio
import contextlib
import time
from typing import Optional, Union

from . import _native
from ._arguments import Duration, Name, encode, wait_limit
from ._fenced.database import complete, is_in_transaction
from ._joined import Client, client_of

Key = Union[Name, int, tuple[int, int]]

# How long a cancelled call waits for the server before it cancels its statement, in seconds.
_CANCEL_GRACE = 5


def lock_transaction(
    database: object, key: Key, *, blocking: bool = True, timeout: Optional[Duration] = None
) -> None:
    """Take a PostgreSQL advisory lock that the open transaction holds until it ends.

    `database` is `django.db.connection`, a session or connection of SQLAlchemy, or a connection of
    psycopg 3. It needs no store and no tables. Read the data after this call, which expires a
    session's objects. A rollback to an earlier savepoint releases the lock.

    key: a name, which is the same lock as on `postgres+advisory://`; or one of PostgreSQL's own
        keys, which are a signed 64-bit `int` and a pair of signed 32-bit ones.
    blocking: `False` tries once.
    timeout: how long to wait. The default is no limit, whatever the session's `lock_timeout` and
        `statement_timeout` are. They are unchanged afterwards.

    Raises `Busy` if the lock stays held, and the transaction is then still usable. A deadlock
    raises the client's own error.

    These are refused, because the lock would protect nothing: a pool or engine (`TypeError`);
    autocommit, REPEATABLE READ, SERIALIZABLE and a session's pending changes (`RuntimeError`); a
    standby (`UnsafeSettings`); and another database (`Unsupported`).
    """
    request = _request(key, blocking, timeout, is_cancellable=False)
    client = client_of(database)
    if client.is_async:
        raise TypeError("this client is asynchronous: await lock_transaction_async")
    complete(_Call(client, request).run())


async def lock_transaction_async(
    database: object, key: Key, *, blocking: bool = True, timeout: Optional[Duration] = None
) -> None:
    """Like `lock_transaction`, for asyncio. It reloads a session's objects.

    A cancellation leaves the transaction usable, which may still have got the lock. It takes effect
    when the current statement ends: within the server's `deadlock_timeout` and 3 s. After 5 s the
    statement is cancelled, which aborts the transaction.
    """
    request = _request(key, blocking, timeout, is_cancellable=True)
    client = client_of(database)
    if not client.is_async:
        raise TypeError(
            "this client blocks: call lock_transaction, in asyncio on a thread, such as that of "
            "Django's sync_to_async"
        )

    # Cancelling a statement would abort the transaction, so the statements get a task of their own.
    call = _Call(client, request)
    task = asyncio.ensure_future(call.run())
    try:
        await asyncio.wait([task])
    except asyncio.CancelledError:
        call.is_cancelled = True
        await _wait_until_ended(task)
        raise
    task.result()


class _Call:
    """Sends the dialect's statements, round by round."""

    def __init__(self, client: Client, request: _native.TransactionLock) -> None:
        self._client = client
        self._request = request
        self.is_cancelled = False

    async def run(self) -> None:
        started = time.monotonic()
        statements = self._request.first()
        is_first = True

        while statements:
            if self.is_cancelled:
                return
            for statement in statements:
                row = await self._client.execute(statement)

            cell = _text(row[0]) if row else ""
            is_open = is_in_transaction(self._client.driver_connection())
            statements = self._request.next(cell, is_first, is_open, time.monotonic() - started)
            is_first = False

        await self._client.forget_reads()


def _text(cell: object) -> str:
    """With the encoding SQL_ASCII, psycopg returns text as bytes."""
    return cell.decode() if isinstance(cell, bytes) else str(cell)


def _request(
    key: Key, blocking: bool, timeout: Duration | None, *, is_cancellable: bool
) -> _native.TransactionLock:
    limit = wait_limit(blocking, timeout)
    if isinstance(key, (str, bytes)):
        return _native.TransactionLock(encode("key", key), [], limit, is_cancellable)

    numbers = list(key) if isinstance(key, (tuple, list)) and len(key) == 2 else [key]
    return _native.TransactionLock(None, [_integer(it) for it in numbers], limit, is_cancellable)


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
