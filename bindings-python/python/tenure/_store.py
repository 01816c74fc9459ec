"""Connecting to a store, and everything that it offers."""

from __future__ import annotations

import os
from collections.abc import AsyncIterator, Iterable, Iterator
from datetime import datetime
from typing import TYPE_CHECKING, Union

from . import _native
from ._arguments import Duration, Name, Options, Settings, encode
from ._election import Election
from ._fence import Fence
from ._lease import Lease, MultiLease, Permit, ReadLease
from ._lock import Lock, RwLock
from ._period import Time, native_period
from ._process import request, request_async
from ._reports import Guarantees, LockStatus, lock_status

if TYPE_CHECKING:
    from typing_extensions import Unpack

Address = Union[str, "os.PathLike[str]"]


def connect(address: Address) -> Store:
    """Connect to the store at a URL, a connection string or a folder, and run its self-check."""
    return Store(request(_native.connect(_text(address))))


async def connect_async(address: Address) -> Store:
    """Like `connect`, for asyncio. The store from either function serves threads and tasks."""
    return Store(await request_async(_native.connect(_text(address))))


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

    A forked child connects again on first use. The connection is closed when the store, its locks
    and their leases have been garbage collected.
    """

    def __init__(self, native: _native.Store) -> None:
        self._native = native

    @property
    def guarantees(self) -> Guarantees:
        """What the store guarantees."""
        levels, findings = self._native.guarantees()
        return Guarantees(*levels, tuple(findings))

    def lock(
        self,
        name: Name,
        *,
        once_per: Duration | None = None,
        at_least: Duration | None = None,
        period: tuple[Time, Time] | None = None,
        offset: Duration | None = None,
        due: datetime | None = None,
        retry: bool = True,
        **options: Unpack[Options],
    ) -> Lock[Lease]:
        """Return an exclusive lock. Nothing is sent to the store yet.

        Durations are seconds or `timedelta`s. These options apply to every kind of lock:

        ttl: how long the lock outlasts a holder that has crashed. The default is 30 s.
        timeout: how long an acquire waits before it raises `Busy`. By default there is no limit.
        blocking: `False` raises `Busy` at once if the lock is held.
        grace: how long before the deadline a holder that cannot renew is told to stop.
        at_most: how long a lease may last, even if its holder hangs.
        attempt_timeout: the timeout of one request to the store.
        identify, label: record the host, the process ID and a label for `status`.
        on_lost, on_stopping: callbacks for each lease; see `Lease.on_lost`.

        With these, an acquire raises `AlreadyDone` if the job is not due, on any machine:

        once_per: the job runs until it has succeeded once in each period, counted in UTC.
        offset: moves the boundaries of the periods.
        period: in place of `once_per`, the start and the end of one period of your own calendar, as
            datetimes or Unix seconds. A naive datetime is in the machine's zone, also in `due`.
        retry: `False` counts a failed run too.
        at_least: the job starts at most once in this interval.
        due: the scheduled time of this run, if it is not now.
        """
        settings = Settings(options)
        schedule = native_period(once_per, at_least, period, offset, due, retry)
        native = self._native.lock(encode("name", name), settings.native, schedule)
        return Lock(native, settings, Lease)

    def rwlock(self, name: Name, **options: Unpack[Options]) -> RwLock:
        """Return a reader-writer lock, or raise `Unsupported` if the store has no shared mode."""
        settings = Settings(options)
        read, write = self._native.rwlock(encode("name", name), settings.native)
        return RwLock(Lock(read, settings, ReadLease), Lock(write, settings, Lease))

    def semaphore(
        self, name: Name, limit: int, *, slots_only: bool = False, **options: Unpack[Options]
    ) -> Lock[Permit]:
        """Return a lock for at most `limit` holders.

        A store without a shared mode needs `slots_only=True`, which accepts that permits and an
        exclusive lock of the same name do not exclude each other.
        """
        settings = Settings(options)
        native = self._native.semaphore(encode("name", name), limit, slots_only, settings.native)
        return Lock(native, settings, Permit)

    def multi_lock(
        self,
        names: Iterable[Name],
        *,
        once_per: Duration | None = None,
        at_least: Duration | None = None,
        period: tuple[Time, Time] | None = None,
        offset: Duration | None = None,
        due: datetime | None = None,
        retry: bool = True,
        **options: Unpack[Options],
    ) -> Lock[MultiLease]:
        """Return a lock on all of `names`, which cannot deadlock with other multi-locks.

        The options are those of `lock`. A period belongs to the first name.
        """
        if isinstance(names, (str, bytes)):
            raise TypeError("names must be a list of names, not one name")
        settings = Settings(options)
        schedule = native_period(once_per, at_least, period, offset, due, retry)
        encoded = [encode("name", name) for name in names]
        native = self._native.multi_lock(encoded, settings.native, schedule)
        return Lock(native, settings, MultiLease)

    def election(self, name: Name, **options: Unpack[Options]) -> Election:
        """Return an election, or raise `Unsupported` if the store cannot keep a leader's value."""
        settings = Settings(options)
        return Election(self._native.election(encode("name", name), settings.native), settings)

    def fence(self, name: Name) -> Fence:
        """Return the store's fence for the lock `name`."""
        return Fence(self._native, encode("name", name))

    def status(self, name: Name) -> LockStatus:
        """Return who holds a lock. This is for monitoring; never base a decision to write on it."""
        return lock_status(request(self._native.status(encode("name", name))))

    async def status_async(self, name: Name) -> LockStatus:
        """Like `status`, for asyncio."""
        return lock_status(await request_async(self._native.status(encode("name", name))))

    def list(self, prefix: Name = "") -> Iterator[LockStatus]:
        """Yield the held locks whose names start with `prefix`. A lock may appear twice."""
        cursor = None
        while True:
            locks, cursor = request(self._native.list_page(encode("prefix", prefix), cursor))
            yield from map(lock_status, locks)
            if cursor is None:
                return

    async def list_async(self, prefix: Name = "") -> AsyncIterator[LockStatus]:
        """Like `list`, for asyncio."""
        cursor = None
        while True:
            locks, cursor = await request_async(
                self._native.list_page(encode("prefix", prefix), cursor)
            )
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
        return request(self._native.break_lock(encode("name", name), token))

    async def break_lock_async(self, name: Name, token: int) -> bool:
        """Like `break_lock`, for asyncio."""
        return await request_async(self._native.break_lock(encode("name", name), token))


def _text(address: Address) -> str:
    """Return the address as text. A path object always names a folder."""
    if isinstance(address, os.PathLike):
        return os.path.abspath(address)
    if not isinstance(address, str):
        raise TypeError(f"the address must be a str or a path, not {type(address).__name__}")
    return address
