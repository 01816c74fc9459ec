"""Connecting to a store, and everything that it offers."""

from __future__ import annotations

import os
import sys
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from datetime import datetime
from typing import TYPE_CHECKING, Any, Optional, TypeVar, Union

from . import _native
from ._arguments import Duration, Name, Options, Settings, encode, seconds
from ._connection import Connection, Derived
from ._election import Election
from ._errors import LeaseLost
from ._fence import Fence
from ._keeping import TicketRelease, defer_close
from ._lease import Lease, MultiLease, Permit, ReadLease
from ._lock import Lock, RwLock
from ._naming import Naming
from ._period import Time, schedule_of
from ._process import request, request_async
from ._reports import Guarantees, JobAttempt, LockStatus, job_attempt, lock_status
from ._target import Target
from ._ticket import AnyTicket, loss_is_gone, native_ticket
from ._wanted import Claim

if sys.version_info >= (3, 11):
    from typing import Unpack
elif TYPE_CHECKING:
    from typing_extensions import Unpack
else:

    class Unpack:
        """Lets `get_type_hints` evaluate the annotation of `**options`."""

        def __class_getitem__(cls, _: object) -> object:
            return Any


N = TypeVar("N")

Address = Union[str, "os.PathLike[str]"]
# A value, or a function that returns it for the arguments of a decorated function.
PerCall = Union[N, Callable[..., N]]


def connect(address: Address, *, lazy: bool = False) -> Store:
    """Connect to the store at a URL, a connection string or a folder, and run its self-check.

    With `lazy=True`, the first request does both. It raises their errors, and those of options that
    depend on the store; after a failure, the next request tries again. A lock's `timeout` starts
    once the connection is made. `Store.guarantees` and `Lock.ttl` also connect, and block for that.

    Relative paths in the address are resolved now in either case. Write `password_file=./NAME` for
    a file that does not exist yet.

    In the functions that `tenure.testing` explores, a lazy store uses that test's store instead.
    """
    text = _text(address)
    if not lazy:
        return Store(Connection(text, request(_native.connect(text))))
    return Store(Connection(text))


async def connect_async(address: Address) -> Store:
    """Like `connect`, for asyncio. The store from either function serves threads and tasks."""
    text = _text(address)
    return Store(Connection(text, await request_async(_native.connect(text))))


def init(address: Address) -> None:
    """Create the tables or the container that a store needs, and keep what exists."""
    request(_native.init(_text(address)))


async def init_async(address: Address) -> None:
    """Like `init`, for asyncio."""
    await request_async(_native.init(_text(address)))


def schema(address: str) -> str:
    """Return the SQL that `init` runs. `address` may be a scheme alone, such as `postgres`."""
    return _native.schema(address)


class Store:
    """A connection to a store, which all threads and tasks of a process can share.

    A forked child connects again on first use. The connection is closed by `close`, at the end of
    a `with` block, or when the store, its locks and their leases have been garbage collected.
    """

    def __init__(self, native: Connection) -> None:
        self._connection = native

    @property
    def guarantees(self) -> Guarantees:
        """What the store guarantees."""
        self._connection.connect_for_property()
        levels, findings = self._connection.get().guarantees()
        return Guarantees(*levels, tuple(findings))

    def lock(
        self,
        name: PerCall[Name],
        *,
        once_per: Optional[Duration] = None,
        at_least: Optional[Duration] = None,
        period: Optional[tuple[Time, Time]] = None,
        offset: Optional[Duration] = None,
        due: Optional[datetime] = None,
        retry: bool = True,
        **options: Unpack[Options],
    ) -> Lock[Lease]:
        """Return an exclusive lock. Nothing is sent to the store yet.

        For a decorator, `name` may be a function of the decorated function's arguments.

        Durations are seconds or `timedelta`s. These options apply to every kind of lock:

        ttl: how long the lock outlasts a holder that has crashed. The default is 30 s.
        timeout: how long an acquire waits before it raises `Busy`. By default there is no limit,
            or one TTL inside a transaction of Django.
        blocking: `False` raises `Busy` at once if the lock is held.
        grace: how long before the deadline a holder that cannot renew is told to stop. The default
            is a tenth of the TTL, from 0.1 to 5 s.
        at_most: how long a lease may last, even if its holder hangs. By default there is no limit.
        attempt_timeout: the timeout of one request to the store. The default is a sixth of the TTL,
            and at most 5 s.
        drift_ppm: how far the clock rates of this host and the store may differ, in parts per
            million. The default is 1000.
        identify, label: `True` or a label records the host, the process ID and the label for
            `status` at once, with one more request. `False` records nothing. By default, up to 64
            leases of a process are recorded after their first renewal, on Redis and in PostgreSQL's
            lease table.
        on_lost, on_stopping: callbacks for each lease; see `Lease.on_lost`.

        With these, an acquire raises `AlreadyDone` if the job is not due, on any machine:

        once_per: the job runs until it has succeeded once in each period of this length, in whole
            seconds. Periods count from 1970 in UTC.
        offset: moves the boundaries of the periods.
        period: in place of `once_per`, the start and the end of one period of your own calendar, as
            datetimes or Unix seconds. A naive datetime is in the machine's zone, also in `due`.
            The end should be the start of the next period.
        retry: `False` counts a failed run too.
        at_least: in place of `once_per`, the shortest time between two starts, successful or not.
        due: the scheduled time of this run, if it is not now.
        """
        settings = Settings(options)
        schedule = schedule_of(once_per, at_least, period, offset, due, retry)
        native_period = None if schedule is None else schedule.native

        def target(name: Name) -> Target:
            key = encode("name", name)
            claim = Claim((key,))
            return Target(
                self._connection,
                claim,
                lambda it: it.lock(key, settings.native, native_period),
                schedule=schedule,
            )

        return Lock(_per_call(target, name), settings, Lease)

    def rwlock(self, name: PerCall[Name], **options: Unpack[Options]) -> RwLock:
        """Return a reader-writer lock, or raise `Unsupported` if the store has no shared mode.

        `lock` and `multi_lock` exclude the same holders as its `write`. New readers wait behind
        them too, once they have seen a reader hold the lock.
        """
        settings = Settings(options)

        def target(name: Name, shared: bool) -> Target:
            key, side = encode("name", name), 0 if shared else 1
            claim = Claim((key,), shared)
            return Target(self._connection, claim, lambda it: it.rwlock(key, settings.native)[side])

        read = Lock(_per_call(lambda name: target(name, True), name), settings, ReadLease)
        write = Lock(_per_call(lambda name: target(name, False), name), settings, Lease)
        return RwLock(read, write)

    def semaphore(
        self,
        name: PerCall[Name],
        limit: int,
        *,
        slots_only: bool = False,
        **options: Unpack[Options],
    ) -> Lock[Permit]:
        """Return a lock for at most `limit` holders.

        A store without a shared mode needs `slots_only=True`, which accepts that permits and an
        exclusive lock of the same name do not exclude each other.
        """
        settings = Settings(options)

        def target(name: Name) -> Target:
            key = encode("name", name)
            return Target(
                self._connection,
                Claim((key,), True, limit, slots_only),
                lambda store: store.semaphore(key, limit, slots_only, settings.native),
            )

        return Lock(_per_call(target, name), settings, Permit)

    def multi_lock(
        self,
        names: PerCall[Iterable[Name]],
        *,
        once_per: Optional[Duration] = None,
        at_least: Optional[Duration] = None,
        period: Optional[tuple[Time, Time]] = None,
        offset: Optional[Duration] = None,
        due: Optional[datetime] = None,
        retry: bool = True,
        **options: Unpack[Options],
    ) -> Lock[MultiLease]:
        """Return a lock on all of `names`, which cannot deadlock with other multi-locks.

        The options are those of `lock`. A period belongs to the first name.
        """
        settings = Settings(options)
        schedule = schedule_of(once_per, at_least, period, offset, due, retry)
        native_period = None if schedule is None else schedule.native

        def target(names: Iterable[Name]) -> Target:
            if isinstance(names, (str, bytes)):
                raise TypeError("names must be a list of names, not one name")
            keys = [encode("name", name) for name in names]
            claim = Claim(tuple(keys))
            return Target(
                self._connection,
                claim,
                lambda it: it.multi_lock(keys, settings.native, native_period),
                schedule=schedule,
            )

        return Lock(_per_call(target, names), settings, MultiLease)

    def election(self, name: Name, **options: Unpack[Options]) -> Election:
        """Return an election, or raise `Unsupported` if the store cannot keep a leader's value."""
        settings = Settings(options)
        key = encode("name", name)
        native = Derived(self._connection, lambda it: it.get().election(key, settings.native))
        return Election(native, settings, key)

    def fence(self, name: Name) -> Fence:
        """Return the store's fence for the lock `name`."""
        return Fence(self._connection, encode("name", name))

    def extend(self, ticket: AnyTicket, ttl: Optional[Duration] = None) -> float:
        """Make a detached lease last for at least `ttl` from now, by default its own TTL.

        Returns the seconds for which it can be relied on. It never shortens a lease. Raises
        `LeaseLost` if the lease has ended, and `InvalidArgument` if the ticket is malformed or from
        another store. A request that fails is retried for 5 s, and at least once.
        """
        native, length = native_ticket(ticket), seconds("ttl", ttl)
        with loss_is_gone():
            return request(native.extend(self._connection.get(), length))

    async def extend_async(self, ticket: AnyTicket, ttl: Optional[Duration] = None) -> float:
        """Like `extend`, for asyncio."""
        native, length = native_ticket(ticket), seconds("ttl", ttl)
        with loss_is_gone():
            return await request_async(native.extend(await self._connection.get_async(), length))

    def release(self, ticket: AnyTicket) -> bool:
        """Release a detached lease, and never a later holder's.

        Returns `False` if it had already ended, so that another holder may have overlapped with
        the work. Other errors are as for `extend`. Inside a transaction of Django, this extends the
        lease by its TTL, and releases it when the transaction ends.
        """
        native = native_ticket(ticket)
        store = self._connection.get()
        release = TicketRelease(native, self._connection)
        if not release.is_deferred:
            return request(native.release(store))

        try:
            return release.keep(self.extend(ticket))
        except LeaseLost:
            return False

    async def release_async(self, ticket: AnyTicket) -> bool:
        """Like `release`, for asyncio."""
        native = native_ticket(ticket)
        store = await self._connection.get_async()
        release = TicketRelease(native, self._connection)
        if not release.is_deferred:
            return await request_async(native.release(store))

        try:
            return release.keep(await self.extend_async(ticket))
        except LeaseLost:
            return False

    def status(self, name: Name) -> LockStatus:
        """Return who holds a lock. This is for monitoring; never base a decision to write on it."""
        return lock_status(request(self._connection.get().status(encode("name", name))))

    async def status_async(self, name: Name) -> LockStatus:
        """Like `status`, for asyncio."""
        store = await self._connection.get_async()
        return lock_status(await request_async(store.status(encode("name", name))))

    def last_attempt(self, name: Name) -> Optional[JobAttempt]:
        """Return the last run of the scheduled job `name` that was due, if one is recorded.

        Stores other than Redis, PostgreSQL and files raise `Unsupported`.
        """
        return job_attempt(request(self._connection.get().last_attempt(encode("name", name))))

    async def last_attempt_async(self, name: Name) -> Optional[JobAttempt]:
        """Like `last_attempt`, for asyncio."""
        store = await self._connection.get_async()
        return job_attempt(await request_async(store.last_attempt(encode("name", name))))

    def list(self, prefix: Name = "") -> Iterator[LockStatus]:
        """Yield the held locks whose names start with `prefix`. A lock may appear twice."""
        cursor = None
        while True:
            locks, cursor = request(
                self._connection.get().list_page(encode("prefix", prefix), cursor)
            )
            yield from map(lock_status, locks)
            if cursor is None:
                return

    async def list_async(self, prefix: Name = "") -> AsyncIterator[LockStatus]:
        """Like `list`, for asyncio."""
        store = await self._connection.get_async()
        cursor = None
        while True:
            locks, cursor = await request_async(store.list_page(encode("prefix", prefix), cursor))
            for lock in locks:
                yield lock_status(lock)
            if cursor is None:
                return

    def break_lock(self, name: Name, token: int) -> bool:
        """Free the grant with this token, and return whether there was one.

        Its holder relies on the lease until its next renewal fails, so two holders can overlap.
        Take the token from `status` of the same name: a permit is the lock `NAME~slot~K`.
        A key that no lock client wrote is never deleted.
        """
        return request(self._connection.get().break_lock(encode("name", name), token))

    async def break_lock_async(self, name: Name, token: int) -> bool:
        """Like `break_lock`, for asyncio."""
        store = await self._connection.get_async()
        return await request_async(store.break_lock(encode("name", name), token))

    def close(self) -> None:
        """Close the connections. Waits and later requests raise `Closed`.

        Held leases are lost. They are not released, because their work may still be running, and
        expire after their TTL. A session lock ends at once, with its connection.

        Inside a transaction of Django that keeps one of the store's leases, all of this happens
        when that transaction has ended.
        """
        if not defer_close(self._connection):
            request(self._connection.close())

    async def close_async(self) -> None:
        """Like `close`, for asyncio."""
        if not defer_close(self._connection):
            await request_async(self._connection.close())

    def __enter__(self) -> Store:  # noqa: PYI034 - `Self` needs Python 3.11
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    async def __aenter__(self) -> Store:  # noqa: PYI034
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close_async()

    def __repr__(self) -> str:
        # The address may contain a password, and the scope does not.
        if (native := self._connection.native) is None:
            return "<tenure.Store, not connected yet>"
        return f"<tenure.Store for {native.scope!r}>" if native.scope else "<tenure.Store>"


def _per_call(target: Callable[[Any], Target], name: object) -> Target | Callable[..., Target]:
    """Return the target for `name`, or a function that returns it if `name` is a function."""
    # An `Enum` class is callable too, and is a list of names.
    if callable(name) and not isinstance(name, Iterable):
        return Naming(name, target, sys._getframe(2))
    return target(name)


def _text(address: Address) -> str:
    """Return the address as text. A path object always names a folder."""
    if isinstance(address, os.PathLike):
        return os.path.abspath(address)
    if not isinstance(address, str):
        raise TypeError(f"the address must be a str or a path, not {type(address).__name__}")
    return address
