"""One exception for each kind of error."""

# The annotations are not postponed, because these classes claim to be from the module `tenure`.
from datetime import datetime
from typing import Optional

from ._time import utc


class TenureError(Exception):
    """The base of Tenure's exceptions. It is raised itself when no subclass fits the cause."""

    kind: str = "other"
    """The stable name of the cause, as in the command's JSON output."""

    code: Optional[str] = None
    """The server's own error code, if it gave one."""


class Unreachable(TenureError):
    """The server cannot be reached, did not answer in time, or is not ready."""

    kind = "unreachable"


class TlsError(TenureError):
    """The TLS handshake failed, for example because a certificate is not trusted."""

    kind = "tls"


class AuthenticationError(TenureError):
    """The server rejected the credentials, or requires credentials and got none."""

    kind = "authentication"


class PermissionDenied(TenureError):
    """The user lacks a permission on the server."""

    kind = "permission"


class NotInitialised(TenureError):
    """A table or container is missing. `tenure.init` creates it."""

    kind = "not_initialised"


class UnsafeSettings(TenureError):
    """The server's configuration would break the lock's guarantees."""

    kind = "unsafe_settings"


class InvalidAddress(TenureError, ValueError):
    """The address is malformed, or names something that does not exist."""

    kind = "invalid_address"


class InvalidArgument(TenureError, ValueError):
    """A name, a token or a setting is invalid."""

    kind = "invalid_argument"


class Unsupported(TenureError):
    """The store lacks the feature."""

    kind = "unsupported"


class Overloaded(TenureError):
    """The server or this client is at capacity. The request may succeed later."""

    kind = "overloaded"


class Closed(TenureError):
    """The store has been closed."""

    kind = "closed"


class Busy(TenureError):
    """The lock had another holder for as long as the caller was willing to wait."""

    kind = "busy"

    name: Optional[str] = None
    """The name of the lock that was held. Of a multi-lock, it is that member."""

    holder_token: Optional[int] = None
    """The holder's fencing token, if the store reported it. Readers and permits may have none."""


class AlreadyDone(TenureError):
    """The job is not due, so its block was not entered."""

    kind = "already_done"

    until: Optional[datetime] = None
    """The job's record in UTC: the earliest time for which it can run again."""

    unexpected: bool = False
    """Whether the record fails to show that this period has run: it comes from a later period,
    another schedule or an operator. Such a skip is also logged as a warning."""


class StaleToken(TenureError):
    """A fence has seen a higher token. Stop, and do not retry with the same token."""

    kind = "stale_token"


class FenceTimeout(TenureError):
    """Another transaction kept the fence locked, so the block of `fenced` did not run."""

    kind = "fence_timeout"


class CommitUnknown(TenureError):
    """The server or connection failed during the commit of `fenced`, which may have succeeded."""

    kind = "commit_unknown"


class LeaseLost(TenureError):
    """The lease ended while it was in use, so another holder may have run at the same time."""

    kind = "lease_lost"

    reason: str = "unknown"
    """`expired`, `gone`, `session_lost`, `session_unknown`, `clock_went_back`, `time_limit`,
    `forked`, `closed` or `released`. It is `unknown` in a copy that was rebuilt from `args`."""

    committed: int = 0
    """How many fenced transactions of the lease have committed. The loss does not undo them. This
    and `commit_unknown` survive pickling, but not in a copy that was rebuilt from `args`."""

    commit_unknown: bool = False
    """Whether another one may have committed, or is still open in another thread or task."""


class NotHeld(RuntimeError, AttributeError):
    """Raised by `Lock.lease`. Tools that list an object's members expect an `AttributeError`."""


class NoFixedName(TypeError, AttributeError):
    """Raised by the methods and properties of a lock whose name is a function."""


_BY_KIND = {error.kind: error for error in TenureError.__subclasses__()}


def store_error(kind: str, message: str, code: Optional[str]) -> TenureError:
    """Create the exception for an error of the native module."""
    error = _BY_KIND.get(kind, TenureError)(message)
    error.code = code
    return error


def as_attribute_error(error: TenureError) -> TenureError:
    """Return a copy of `error` that is also an `AttributeError`."""
    kind = type(error)
    members = {"__module__": kind.__module__, "__reduce__": lambda _: error.__reduce__()}
    copy: TenureError = type(kind.__name__, (kind, AttributeError), members)(*error.args)
    copy.code = error.code
    return copy


def busy(message: str, name: bytes, holder_token: Optional[int]) -> Busy:
    """Create the exception for a lock that stayed held."""
    error = Busy(message)
    error.name = name.decode("utf-8", "surrogateescape")
    error.holder_token = holder_token
    return error


def already_done(message: str, until: float, unexpected: bool) -> AlreadyDone:
    """Create the exception for a job that is skipped. `until` is in Unix seconds."""
    error = AlreadyDone(message)
    error.until, error.unexpected = utc(until), unexpected
    return error


def lease_lost(reason: str, message: str) -> LeaseLost:
    """Create the exception for a lease that has ended."""
    error = LeaseLost(message)
    error.reason = reason
    return error
