"""What a store reports about itself and its locks."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING, Optional

from ._arguments import decode
from ._time import utc

if TYPE_CHECKING:
    from ._native import RawAttempt, RawGrant, RawStatus


@dataclass(frozen=True)
class Guarantees:
    """What a store guarantees, as its self-check found. Later releases may add values."""

    fencing: str
    """`durable`, `lost_with_data` (tokens start again if the store loses its data) or `none`."""
    tenancy: str
    """`term` (a lease has a TTL) or `session` (it lasts as long as a connection)."""
    failover: str
    """`keeps` (every lease), `impossible` (there is one server) or `may_lose`."""
    fairness: str
    """`fifo` or `none`."""
    sharing: str
    """`queued` or `turnstile` if readers can share a lock, and otherwise `none`."""
    findings: tuple[str, ...]
    """Warnings about the server's settings or the address."""


@dataclass(frozen=True)
class Holder:
    """One holder of a lock. A field is `None` if the store does not know it.

    `host`, `pid`, `label` and `since` are what the holder has recorded about itself; see
    `identify` in `Store.lock`. Nothing verifies them.
    """

    token: Optional[int]
    remaining: Optional[float]
    description: Optional[str]
    host: Optional[str] = None
    pid: Optional[int] = None
    label: Optional[str] = None
    since: Optional[datetime] = None


@dataclass(frozen=True)
class LockStatus:
    """A lock and its holders. It may be out of date when it arrives."""

    name: str
    shared: bool
    holders: tuple[Holder, ...]
    warnings: tuple[str, ...] = ()
    """A sentence for each key that blocks the lock and may be application data."""
    waiting_writer: Optional[Holder] = None
    """A writer that waits for the lock and holds off new readers. It has no token yet."""

    @property
    def held(self) -> bool:
        """Whether the lock has a holder."""
        return bool(self.holders)


@dataclass(frozen=True)
class JobAttempt:
    """One run of a scheduled job that was due, as its process has recorded it."""

    state: str
    """`running`, `succeeded`, `failed`, `stopped`, or `interrupted` if its end was not recorded."""
    token: int
    host: str
    pid: int
    label: Optional[str]
    started: datetime
    ended: Optional[datetime]


def job_attempt(raw: RawAttempt | None) -> JobAttempt | None:
    """Convert an attempt from the native module."""
    if raw is None:
        return None
    state, token, host, pid, label, started, ended = raw
    end = None if ended is None else utc(ended)
    return JobAttempt(state, token, host, pid, label, utc(started), end)


def lock_status(raw: RawStatus) -> LockStatus:
    """Convert a status from the native module."""
    name, shared, grants, warnings, writer = raw
    waiting = None if writer is None else _holder(writer)
    return LockStatus(decode(name), shared, tuple(map(_holder, grants)), tuple(warnings), waiting)


def _holder(raw: RawGrant) -> Holder:
    token, remaining, description, info = raw
    if info is None:
        return Holder(token, remaining, description)
    host, pid, label, unix_seconds = info
    try:
        since = utc(unix_seconds)
    except OverflowError:
        since = None
    return Holder(token, remaining, description, host, pid, label, since)
