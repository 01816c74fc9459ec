"""A lock as a context manager and as a decorator."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import inspect
import sys
import threading
from collections.abc import Callable
from types import FrameType, TracebackType
from typing import TYPE_CHECKING, Any, Generic, NamedTuple, TypeVar, cast

from . import _native
from ._arguments import Duration, Settings, wait_limit
from ._deferred import deferred_bodies, refuse_unfinished
from ._errors import Busy
from ._lease import BaseLease, JobLease, Lease, ReadLease
from ._process import prepare
from ._waiting import run, run_async, watch_in_loop

if TYPE_CHECKING:
    from ._native import Operation

L = TypeVar("L", bound=BaseLease)
F = TypeVar("F", bound=Callable[..., Any])


class Lock(Generic[L]):
    """A lock of any kind. Use it in `with`, in `async with`, or as a decorator.

    Many threads and tasks can use one object at once. It is not re-entrant: two acquires in one
    process exclude each other as two processes do.
    """

    def __init__(self, native: _native.Lock, settings: Settings, kind: type[L]) -> None:
        self._native = native
        self._settings = settings
        self._kind = kind
        # Changed only by `append` and `remove`, which are atomic.
        self._holds: list[_Hold[L]] = []

    @property
    def ttl(self) -> float:
        """The effective TTL in seconds, which a store may have rounded."""
        return self._native.ttl

    @property
    def lease(self) -> L:
        """The lease that the calling thread or task holds, for use in a decorated function."""
        owner = _owner()
        for hold in self._holds[::-1]:
            if hold.owner == owner:
                return hold.lease
        raise RuntimeError("this thread or task does not hold the lock: pass the lease to it")

    def acquire(self, blocking: bool | None = None, timeout: Duration | None = None) -> L:
        """Acquire the lock, or raise `Busy`. The arguments replace those of the lock.

        The lease lasts until it is released. Ctrl-C interrupts the wait.
        """
        return self._hold(run(self._begin(blocking, timeout)), None).lease

    async def acquire_async(
        self, blocking: bool | None = None, timeout: Duration | None = None
    ) -> L:
        """Like `acquire`, for asyncio. Unlike `async with`, a loss cancels no task."""
        return self._hold(await run_async(self._begin(blocking, timeout)), None).lease

    def try_acquire(self, timeout: Duration = 0) -> L | None:
        """Like `acquire`, but return `None` if the lock is held."""
        with contextlib.suppress(Busy):
            return self.acquire(timeout=timeout)
        return None

    async def try_acquire_async(self, timeout: Duration = 0) -> L | None:
        """Like `try_acquire`, for asyncio."""
        with contextlib.suppress(Busy):
            return await self.acquire_async(timeout=timeout)
        return None

    def release(self) -> bool:
        """Release the lease that the calling thread or task holds."""
        return self.lease.release()

    async def release_async(self) -> bool:
        """Like `release`, for asyncio."""
        return await self.lease.release_async()

    def __enter__(self) -> L:
        return self._hold(run(self._begin()), sys._getframe(1)).lease

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        lease = self._leave(sys._getframe(1)).lease
        if isinstance(lease, JobLease) and not lease._released:
            if kind is None:
                return lease.done()
            lease._warn_if_clean_exit(error)
        lease.release()
        _report_loss(lease, error)

    async def __aenter__(self) -> L:
        frame = sys._getframe(1)
        return self._hold(await run_async(self._begin()), frame, cancel_on_loss=True).lease

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        hold = self._leave(sys._getframe(1))
        lease = hold.lease
        cancelled_by_loss = hold.canceller is not None and hold.canceller.stop()
        if kind is GeneratorExit:  # A coroutine that is being closed cannot wait.
            lease._begin_release()
            return None
        if isinstance(lease, JobLease) and not lease._released:
            if kind is None:
                return await lease.done_async()
            lease._warn_if_clean_exit(error)
        await lease.release_async()
        ours = cancelled_by_loss and isinstance(error, asyncio.CancelledError)
        _report_loss(lease, None if ours else error)

    def __call__(self, function: F) -> F:
        """Decorate a function or a coroutine function, so that each call holds the lock.

        Raises `TypeError` for a generator function. If another decorator, such as
        `contextmanager`, hides one, the call raises it when the body would run after the release.
        """
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError("a generator would run after the release: use `with` inside it")
        bodies = deferred_bodies(function)

        @functools.wraps(function)
        def locked(*args: object, **kwargs: object) -> object:
            with self:
                result = function(*args, **kwargs)
                if inspect.iscoroutine(result):
                    result.close()
                    raise TypeError("the coroutine would run after the release: use `async def`")
                refuse_unfinished(bodies, result)
                return result

        @functools.wraps(function)
        async def locked_async(*args: object, **kwargs: object) -> object:
            async with self:
                result = await function(*args, **kwargs)
                refuse_unfinished(bodies, result)
                return result

        return cast(F, locked_async if inspect.iscoroutinefunction(function) else locked)

    def __repr__(self) -> str:
        return f"<tenure.Lock for a {self._kind.__name__} of '{self._native.name}'>"

    def _begin(
        self, blocking: bool | None = None, timeout: Duration | None = None
    ) -> Operation[_native.Lease]:
        prepare()
        if blocking is None and timeout is None:
            return self._native.acquire(self._settings.timeout)
        return self._native.acquire(wait_limit(blocking is None or blocking, timeout))

    def _hold(
        self, native: _native.Lease, frame: FrameType | None, *, cancel_on_loss: bool = False
    ) -> _Hold[L]:
        """Record a grant. `frame` is that of the `with` statement, if there is one."""
        hold = _Hold(self._kind(native), _owner(), frame)
        lease, settings = hold.lease, self._settings
        try:
            self._holds.append(hold)
            if frame is None:
                lease._on_release = lambda: self._forget(hold)
            if self._native.records_success and isinstance(lease, JobLease):
                lease._records_success = True
            if settings.on_lost is not None:
                lease.on_lost(settings.on_lost)
            if settings.on_stopping is not None:
                lease.on_stopping(settings.on_stopping)
            if cancel_on_loss and isinstance(hold.owner, asyncio.Task):
                hold.canceller = _Canceller(hold.owner, native)
            native.keep()
        except BaseException:
            lease._begin_release()
            self._forget(hold)
            raise
        return hold

    def _forget(self, hold: _Hold[L]) -> None:
        with contextlib.suppress(ValueError):
            self._holds.remove(hold)

    def _leave(self, frame: FrameType) -> _Hold[L]:
        """Remove and return the hold of the block that is ending.

        The frame identifies a `with` statement even in a generator that changes threads. An
        `ExitStack` enters and leaves from different frames, but usually in one thread or task.
        """
        holds = self._holds[::-1]
        for hold in holds:
            if hold.frame is frame:
                self._holds.remove(hold)
                return hold
        blocks = [hold for hold in holds if hold.frame is not None]
        if len(blocks) != 1:
            owner = _owner()
            blocks = [hold for hold in blocks if hold.owner == owner]
        if not blocks:
            raise RuntimeError("a block must end in the thread or task in which it began")
        self._holds.remove(blocks[0])
        return blocks[0]


class RwLock(NamedTuple):
    """A reader-writer lock: many holders of `read`, or one of `write`."""

    read: Lock[ReadLease]
    write: Lock[Lease]


class _Hold(Generic[L]):
    """A lease, and who acquired it."""

    __slots__ = ("canceller", "frame", "lease", "owner")

    def __init__(self, lease: L, owner: object, frame: FrameType | None) -> None:
        self.lease = lease
        self.owner = owner
        self.frame = frame
        self.canceller: _Canceller | None = None


class _Canceller:
    """Cancels a task when its lease is lost, in the way that `asyncio.timeout` does."""

    def __init__(self, task: asyncio.Task[Any], lease: _native.Lease) -> None:
        self.task = task
        self.active = True
        self.cancelled = False
        self.earlier_requests = task.cancelling() if sys.version_info >= (3, 11) else 0
        self.lost = lease.lost()
        self.unwatch = watch_in_loop(self.lost, task.get_loop(), self.cancel)

    def cancel(self) -> None:
        if self.active and self.lost.result() is not None:
            self.cancelled = self.task.cancel("the lease was lost")

    def stop(self) -> bool:
        """Stop watching, and return whether the loss, and nothing else, has cancelled the task."""
        self.active = False
        self.unwatch()
        if self.cancelled and sys.version_info >= (3, 11):
            return self.task.uncancel() <= self.earlier_requests
        return self.cancelled


def _owner() -> object:
    """Return what identifies the running task, or else the thread."""
    # Unlike `get_running_loop`, this does not raise in a thread without a loop.
    loop = asyncio._get_running_loop()
    return (loop and asyncio.current_task(loop)) or threading.get_ident()


def _report_loss(lease: BaseLease, error: BaseException | None) -> None:
    """Raise the loss of a released lease, unless that would hide the block's own `error`."""
    if lease._loss is None:
        return
    loss = lease._error(lease._loss)
    if error is None:
        raise loss
    if sys.version_info >= (3, 11) and not isinstance(error, type(loss)):
        error.add_note(str(loss))
