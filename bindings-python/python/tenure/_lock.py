"""A lock as a context manager and as a decorator."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import inspect
import math
import sys
from collections.abc import Callable
from types import FrameType
from typing import TYPE_CHECKING, Any, Generic, NamedTuple, Optional, TypeVar, Union, cast

from . import _native
from ._arguments import Duration, Settings, decode
from ._blocks import BlockManager
from ._deferred import deferred_bodies, refuse_unfinished
from ._errors import Busy, InvalidArgument, NoFixedName, NotHeld
from ._fenced import Transaction
from ._fenced_lock import FencedLockBlock
from ._frames import current_owner, current_task
from ._holds import Holds
from ._keeping import Use
from ._lease import BaseLease, Lease, ReadLease
from ._naming import Naming
from ._native import Block
from ._nesting import refuse_deadlock
from ._process import prepare, request, request_async
from ._quoting import quoted
from ._reports import lock_status
from ._target import Prepared, Target
from ._waiting import run, run_async

if TYPE_CHECKING:
    from ._native import Operation

L = TypeVar("L", bound=BaseLease)
F = TypeVar("F", bound=Callable[..., Any])


class Lock(BlockManager, Generic[L]):
    """A lock of any kind. Use it in `with`, in `async with`, or as a decorator.

    Many threads and tasks can use one object at once. It is not re-entrant: two acquires in one
    process exclude each other as two processes do.

    A block without a timeout raises `RuntimeError` if a `with` statement around it in the same call
    stack, even in a `contextmanager`, holds a lease that excludes it. Nested readers work, as do
    permits up to the limit. `acquire` makes no such check, and leases that only it or an
    `ExitStack` holds are not seen. If something else ends the wait, such as another thread's
    release or `asyncio.timeout`, give the inner lock a `timeout`.

    An exclusive lease that ends inside a transaction of Django is kept until the transaction ends,
    if a statement ran under it. The same lock reuses it there, and other requests that it excludes
    raise `Busy` at once.

    A block releases its own lease, in any thread and order. If a helper calls `__enter__` and
    `__exit__` itself, as in a thread pool, give it a lease or a lock that no other block uses.
    Otherwise, such an exit releases the newest lease that the same object, generator, task or
    thread entered. If there is none, the release waits until every block it could mean has ended,
    and each of those exits reports a loss of any of their leases.
    """

    def __init__(
        self, native: Union[Target, Callable[..., Target]], settings: Settings, kind: type[L]
    ) -> None:
        # A function takes the arguments of a decorated function's call.
        self._source = native
        self._settings = settings
        self._kind = kind
        self._holds: Holds[L] = Holds()

    @property
    def name(self) -> str:
        """The name. That of a multi-lock is the first of its names in sorted order."""
        return decode(min(self._target.claim.names, default=b""))

    @property
    def ttl(self) -> float:
        """The effective TTL in seconds, which a store may have rounded."""
        self._target.connection.connect_for_property()
        return self._target.get().native.ttl

    @property
    def lease(self) -> L:
        """The lease of the calling thread or task, for use in a decorated function or `fenced`."""
        if (lease := self._holds.owned_by(current_owner())) is None:
            raise NotHeld("this thread or task does not hold the lock: pass the lease to it")
        return lease

    def owned(self) -> bool:
        """Return whether the calling thread or task has a valid lease from this object."""
        lease = self._holds.owned_by(current_owner())
        return lease is not None and lease.held

    def locked(self) -> bool:
        """Ask the store whether anyone holds the lock, in any mode. This is for monitoring."""
        store = self._target.connection.get()
        return any(
            lock_status(request(store.status(name))).held for name in self._target.stored_names()
        )

    async def locked_async(self) -> bool:
        """Like `locked`, for asyncio."""
        store = await self._target.connection.get_async()
        for name in self._target.stored_names():
            if lock_status(await request_async(store.status(name))).held:
                return True
        return False

    def acquire(self, blocking: Optional[bool] = None, timeout: Optional[Duration] = None) -> L:
        """Acquire the lock, or raise `Busy`. An argument replaces the lock's option of that name.

        The lease lasts until it is released, which `with lease:` also does. Ctrl-C interrupts the
        wait. `blocking=True` keeps the lock's own `timeout`, and `timeout=math.inf` lifts it.
        """
        limit = self._settings.wait_limit(blocking, timeout)
        target = self._target.get()
        use, acquire = _begin(target, limit)
        return self._hold(run(acquire), target, use)

    async def acquire_async(
        self, blocking: Optional[bool] = None, timeout: Optional[Duration] = None
    ) -> L:
        """Like `acquire`, for asyncio. A loss cancels no task, except in `async with lease:`."""
        limit = self._settings.wait_limit(blocking, timeout)
        target = await self._target.get_async()
        use, acquire = _begin(target, limit)
        return self._hold(await run_async(acquire), target, use)

    def try_acquire(self, timeout: Duration = 0) -> Optional[L]:
        """Like `acquire`, but return `None` if the lock is held."""
        with contextlib.suppress(Busy):
            return self.acquire(timeout=timeout)
        return None

    async def try_acquire_async(self, timeout: Duration = 0) -> Optional[L]:
        """Like `try_acquire`, for asyncio."""
        with contextlib.suppress(Busy):
            return await self.acquire_async(timeout=timeout)
        return None

    def release(self) -> bool:
        """Release the lease that the calling thread or task holds.

        In callbacks from C, use `Lease.release`, because each call may count as a new thread.
        """
        return self.lease.release()

    async def release_async(self) -> bool:
        """Like `release`, for asyncio."""
        return await self.lease.release_async()

    def fenced(
        self,
        database: object,
        *,
        isolation_level: Optional[str] = None,
        timeout: Optional[Duration] = None,
        idle_timeout: Optional[Duration] = None,
    ) -> FencedLockBlock:
        """Return a block that holds the lock around one transaction, which its token fences.

        Use it in `with`, or in `async with` if the client is asynchronous. `database` is
        `django.db.connection`; a session, session factory, connection or engine of SQLAlchemy; or a
        connection or pool of psycopg 3. `as` gives the session or connection, and only that is
        fenced. Read the data again inside the block, where `lease` is the lease.

        isolation_level: such as `"serializable"`. The default is the client's.
        timeout: how long to wait behind one other transaction. The default is two TTLs. The wait
            for the lock has the lock's own `timeout`.
        idle_timeout: PostgreSQL ends the session if the transaction sends nothing for this long, so
            that a paused holder does not block its successor.

        Before the block, it raises `Busy`, `LeaseLost`, `StaleToken` or `FenceTimeout`, and
        `RuntimeError` if a transaction is already open. Readers and periods are refused.

        The block runs at most once, and the statement ends normally only if it has committed. A
        later loss or a failed release is only logged. So an exception means "not committed", except
        for `CommitUnknown`, an error of your own after-commit hook, and your own cancellation once
        the commit was sent.

        A loss during the block neither cancels it nor rolls it back, because its transaction keeps
        the successor out. `at_most` cancels an asynchronous block, but never its commit.
        """
        if self._target.schedule is not None:
            raise InvalidArgument(
                f"lock {quoted(self.name)}: a period's record could fail after the commit, so its "
                "lock has no `fenced`: use `with lock as lease, lease.fenced(...)`"
            )
        if issubclass(self._kind, ReadLease):
            raise TypeError(f"lock {quoted(self.name)}: {_native.FencedCall.READER}")
        return FencedLockBlock(self, Transaction(database, isolation_level, timeout, idle_timeout))

    if TYPE_CHECKING:

        def __enter__(self) -> L: ...
        async def __aenter__(self) -> L: ...

    def __call__(self, function: F) -> F:
        """Decorate a function or a coroutine function, so that each call holds the lock.

        Raises `TypeError` for a generator function. If another decorator, such as
        `contextmanager`, hides one, the call raises it when the body would run after the release.
        """
        if isinstance(self._source, Naming):
            self._source.require_decoration(function, sys._getframe(1))
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError("a generator would run after the release: use `with` inside it")
        bodies = deferred_bodies(function)

        @functools.wraps(function)
        def locked(*args: object, **kwargs: object) -> object:
            with self._for_call(args, kwargs):
                result = function(*args, **kwargs)
                if inspect.iscoroutine(result):
                    result.close()
                    raise TypeError("the coroutine would run after the release: use `async def`")
                refuse_unfinished(bodies, result)
                return result

        @functools.wraps(function)
        async def locked_async(*args: object, **kwargs: object) -> object:
            async with self._for_call(args, kwargs):
                result = await function(*args, **kwargs)
                refuse_unfinished(bodies, result)
                return result

        return cast(F, locked_async if inspect.iscoroutinefunction(function) else locked)

    def __repr__(self) -> str:
        if not isinstance(self._source, Target):
            return f"<tenure.Lock for a {self._kind.__name__}, named by the arguments of each call>"
        names = ", ".join(repr(decode(name)) for name in self._source.claim.names)
        return f"<tenure.Lock for a {self._kind.__name__} of {names}>"

    @property
    def _target(self) -> Target:
        if not isinstance(self._source, Target):
            raise NoFixedName("a lock whose name is a function can only decorate a function")
        return self._source

    def _for_call(self, args: tuple[object, ...], kwargs: dict[str, object]) -> Lock[L]:
        """Return the lock for one call of a decorated function."""
        if isinstance(self._source, Target):
            return self
        lock = Lock(self._source(*args, **kwargs), self._settings, self._kind)
        lock._holds = self._holds
        return lock

    def _enter(self, block: Block, frame: FrameType | None) -> L:
        target = self._target.get()
        use, acquire = self._begin_block(target, frame, None)
        try:
            return self._hold(block.fill(run(acquire)), target, use, block, frame)
        finally:
            acquire.cancel()  # A signal handler can raise before `run` has begun.

    async def _enter_async(
        self, block: Block, frame: FrameType | None, *, cancels: bool = True
    ) -> L:
        target = await self._target.get_async()
        use, acquire = self._begin_block(target, frame, current_task())
        try:
            native = block.fill(await run_async(acquire))
        finally:
            acquire.cancel()
        return self._hold(native, target, use, block, frame, cancels=cancels)

    def _exit(
        self, block: Block, kind: type[BaseException] | None, error: BaseException | None
    ) -> None:
        lease, doubtful = self._holds.leave(block)
        if lease is not None:
            lease._exit(block, kind, error)
        for other in doubtful:
            other._report_doubtful_loss(error)

    async def _exit_async(
        self, block: Block, kind: type[BaseException] | None, error: BaseException | None
    ) -> None:
        lease, doubtful = self._holds.leave(block)
        if lease is not None:
            await lease._exit_async(block, kind, error)
        for other in doubtful:
            other._report_doubtful_loss(error)

    def _begin_block(
        self, target: Prepared, frame: FrameType | None, task: asyncio.Task[Any] | None
    ) -> tuple[Use, Operation[_native.Lease]]:
        timeout = self._settings.timeout
        if timeout is None or timeout == math.inf:
            refuse_deadlock(target.wanted, frame, task)
        return _begin(target, timeout)

    def _hold(
        self,
        native: _native.Lease,
        target: Prepared,
        use: Use,
        block: Block | None = None,
        frame: FrameType | None = None,
        *,
        cancels: bool = False,
    ) -> L:
        """Record a grant, and enter `block` with it if there is one. A loss `cancels` its task."""
        try:
            lease = self._kind(native, target, use)
            if target.on_use is not None:
                target.on_use()

            settings = self._settings
            if settings.at_most is not None or self._target.schedule is not None:
                lease._is_relied_on = True
            if settings.on_lost is not None:
                lease.on_lost(settings.on_lost)
            if settings.on_stopping is not None:
                lease.on_stopping(settings.on_stopping)
            if block is not None:
                lease._open(block, frame, cancels=cancels)
            self._holds.add(lease, block)
            native.keep()
        except BaseException:
            native.release()
            if block is not None:
                block.close()
            raise
        return lease


class RwLock(NamedTuple):
    """A reader-writer lock: many holders of `read`, or one of `write`."""

    read: Lock[ReadLease]
    write: Lock[Lease]


def _begin(target: Prepared, timeout: float | None) -> tuple[Use, Operation[_native.Lease]]:
    prepare()
    if target.on_use is not None:
        target.on_use()
    use = Use(target.wanted)
    return use, use.request(target.native, timeout)
