"""The context manager that owns both a lock and its fenced transaction."""

from __future__ import annotations

import asyncio
import logging
from contextlib import AbstractAsyncContextManager
from types import FrameType
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from . import _native
from ._arguments import Settings
from ._blocks import BlockManager
from ._cancelling import TimeLimitCanceller
from ._errors import LeaseLost
from ._fenced import TimeLimit, Transaction, complete, warn_after_commit
from ._frames import current_task, iterated_generator
from ._holds import Holds
from ._lease import BaseLease
from ._native import Block
from ._process import log
from ._quoting import quoted


class _Lock(Protocol):
    """What the block needs from its `Lock`."""

    _settings: Settings
    _holds: Holds[Any]

    def _enter(self, block: Block, frame: FrameType | None) -> BaseLease: ...

    async def _enter_async(
        self, block: Block, frame: FrameType | None, *, cancels: bool
    ) -> BaseLease: ...


class _Entry(NamedTuple):
    block: Block
    lease: BaseLease
    transaction: AbstractAsyncContextManager[Any]


class FencedLockBlock(BlockManager):
    """One lease with one fenced transaction, for `with` or `async with`.

    Nothing else runs under the lease, so its loss cannot matter once the transaction has committed.
    """

    def __init__(self, lock: _Lock, transaction: Transaction) -> None:
        self._lock = lock
        self._transaction = transaction
        self._entry: _Entry | None = None
        self._canceller: TimeLimitCanceller | None = None

    if TYPE_CHECKING:

        def __enter__(self) -> Any: ...  # noqa: ANN401 - the type is the client's
        async def __aenter__(self) -> Any: ...  # noqa: ANN401

    def _enter(self, block: Block, frame: FrameType | None) -> object:
        self._transaction.use(is_async=False)
        return complete(self._begin(block, self._lock._enter(block, frame)))

    async def _enter_async(self, block: Block, frame: FrameType | None) -> object:
        self._transaction.use(is_async=True)
        lease = await self._lock._enter_async(block, frame, cancels=False)

        limit = self._lock._settings.at_most
        if limit is not None and (task := current_task()):
            generator = iterated_generator(frame)
            self._canceller = TimeLimitCanceller(task, lease._native, generator, limit)
        return await self._begin(block, lease)

    def _exit(
        self, block: Block, kind: type[BaseException] | None, error: BaseException | None
    ) -> None:
        complete(self._exit_async(block, kind, error))

    async def _exit_async(
        self, block: Block, kind: type[BaseException] | None, error: BaseException | None
    ) -> None:
        entry, self._entry = self._entry, None
        if entry is None:
            raise RuntimeError("`__exit__` was called without a matching `__enter__`")

        try:
            await self._end_transaction(entry, kind, error)
        except BaseException as failure:
            await self._release(entry.block, entry.lease, failure)
            raise
        await self._release(entry.block, entry.lease, error)

    async def _begin(self, block: Block, lease: BaseLease) -> object:
        try:
            transaction = self._transaction.run(lease._fence_holder(self._time_limit(lease)))
            self._entry = _Entry(block, lease, transaction)
            return await transaction.__aenter__()
        except BaseException as error:
            self._entry = None
            overrun = self._stop_canceller(lease, error)
            await self._release(block, lease, overrun or error)
            if overrun is not None:
                raise overrun from error
            raise

    def _time_limit(self, lease: BaseLease) -> TimeLimit | None:
        if self._canceller is None:
            return None
        return TimeLimit(self._canceller.is_due, lambda: _overrun(lease))

    async def _end_transaction(
        self, entry: _Entry, kind: type[BaseException] | None, error: BaseException | None
    ) -> None:
        overrun = self._stop_canceller(entry.lease, error)
        if overrun is None:
            await entry.transaction.__aexit__(kind, error, getattr(error, "__traceback__", None))
            return

        try:
            await entry.transaction.__aexit__(LeaseLost, overrun, None)
        except Exception as failure:  # A cancelled statement can leave the connection unusable.
            raise overrun from failure
        raise overrun

    def _stop_canceller(self, lease: BaseLease, error: BaseException | None) -> LeaseLost | None:
        """Return the error to raise if `at_most` has cancelled the block, even if that went on."""
        canceller, self._canceller = self._canceller, None
        if canceller is None:
            return None

        is_only_cause = canceller.stop()
        was_ignored = canceller.cancelled and error is None
        if was_ignored or (is_only_cause and isinstance(error, asyncio.CancelledError)):
            return _overrun(lease)
        return None

    async def _release(self, block: Block, lease: BaseLease, error: BaseException | None) -> None:
        """End the lease after a transaction that has committed, or has failed with `error`."""
        try:
            self._lock._holds.leave(block)
            if isinstance(error, GeneratorExit):  # A coroutine that is being closed cannot wait.
                return
            failure = await self._try_release(lease)
        finally:
            lease._begin_release()  # The release may have been interrupted before it began.

        if error is not None:
            lease._report_loss(error)
            if failure is not None:
                log(logging.WARNING, f"lock {quoted(lease.name)}: {failure}", {"lock": lease.name})
        elif lease._loss is not None:
            _, message = lease._loss
            warn_after_commit(lease.name, message)
        elif failure is not None:
            warn_after_commit(lease.name, failure)

    async def _try_release(self, lease: BaseLease) -> str | None:
        """Release the lease, and return the message for a failure other than a loss."""
        if lease._released:
            return None

        try:
            if self._transaction.is_async:
                is_confirmed = await lease.release_async()
            else:
                is_confirmed = lease.release()
        except Exception as error:  # noqa: BLE001 - it must not replace the transaction's outcome
            return f"the release failed: {error!r}"

        if is_confirmed or lease._loss is not None:
            return None
        return "the store did not confirm the release, so the lock may stay taken until it expires"


def _overrun(lease: BaseLease) -> LeaseLost:
    return lease._error(_native.Lease.time_limit_loss())
