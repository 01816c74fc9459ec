"""Distributed locks with automatic renewal and fencing tokens.

store = tenure.connect("redis://127.0.0.1:6379")
with store.lock("nightly", ttl=30) as lease:
    write(lease.token)
"""

from ._arguments import Options
from ._election import Election, Leader
from ._errors import (
    AlreadyDone,
    AuthenticationError,
    Busy,
    Closed,
    CommitUnknown,
    FenceTimeout,
    InvalidAddress,
    InvalidArgument,
    LeaseLost,
    NotInitialised,
    Overloaded,
    PermissionDenied,
    StaleToken,
    TenureError,
    TlsError,
    Unreachable,
    UnsafeSettings,
    Unsupported,
)
from ._fence import Fence
from ._fenced_token import fenced
from ._lease import BaseLease, Leadership, Lease, MultiLease, Permit, ReadLease
from ._lock import Lock, RwLock
from ._native import VERSION
from ._reports import Guarantees, Holder, JobAttempt, LockStatus
from ._store import Store, connect, connect_async, init, init_async, schema
from ._ticket import Ticket
from ._transaction_lock import lock_transaction, lock_transaction_async

__version__ = VERSION

__all__ = [
    "AlreadyDone",
    "AuthenticationError",
    "BaseLease",
    "Busy",
    "Closed",
    "CommitUnknown",
    "Election",
    "Fence",
    "FenceTimeout",
    "Guarantees",
    "Holder",
    "InvalidAddress",
    "InvalidArgument",
    "JobAttempt",
    "Leader",
    "Leadership",
    "Lease",
    "LeaseLost",
    "Lock",
    "LockStatus",
    "MultiLease",
    "NotInitialised",
    "Options",
    "Overloaded",
    "PermissionDenied",
    "Permit",
    "ReadLease",
    "RwLock",
    "StaleToken",
    "Store",
    "TenureError",
    "Ticket",
    "TlsError",
    "Unreachable",
    "UnsafeSettings",
    "Unsupported",
    "connect",
    "connect_async",
    "fenced",
    "init",
    "init_async",
    "lock_transaction",
    "lock_transaction_async",
    "schema",
]

# Tracebacks and pickles then say `tenure.Busy` instead of naming a private module.
for _error in (TenureError, *TenureError.__subclasses__()):
    _error.__module__ = __name__
