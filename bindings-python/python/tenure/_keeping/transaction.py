"""One open transaction of the application's, and the leases that it keeps."""

from __future__ import annotations

import itertools
import logging
import os
import threading
from collections.abc import Callable
from typing import NamedTuple
from weakref import WeakValueDictionary

from .._connection import Identity
from .._errors import LeaseLost
from .._process import flush_events, log
from .._quoting import quoted
from .kept import Completion, Kept, KeptLease

# Returns a number that orders statements, savepoints, and the starts and ends of leases.
moment = itertools.count(1).__next__


class _Thread(threading.local):
    def __init__(self) -> None:
        # Greenlets share this object if gevent patches `threading` after this import.
        self.by_ident: WeakValueDictionary[int, set[Transaction]] = WeakValueDictionary()


_thread = _Thread()


def of_this_thread() -> set[Transaction]:
    """Return the live set of the open transactions in which this thread has run statements."""
    return _thread.by_ident.setdefault(threading.get_ident(), set())


class _Loss(NamedTuple):
    began_at: int
    error: LeaseLost


class Transaction:
    """Only the thread of its connection ends it, but any thread may give it a lease to keep."""

    def __init__(self) -> None:
        self.process = os.getpid()
        self.last_statement = 0
        self.leases: set[Kept] = set()
        # The same leases, by store and name.
        self.by_name: dict[tuple[Identity, bytes], Kept] = {}
        self.session_names: set[tuple[Identity, bytes]] = set()
        self.stores: set[Identity] = set()
        # Each is called with this transaction, once it has ended and released its leases.
        self.after_end: list[Callable[[Transaction], None]] = []
        # Leases that had been lost by the time of their end.
        self._losses: list[_Loss] = []
        self._savepoints: dict[str, int] = {}
        self._listed_in: list[set[Transaction]] = []
        self._has_ended = False

    def note_statement(self) -> None:
        self.last_statement = moment()
        transactions = of_this_thread()
        if self not in transactions:
            self._listed_in.append(transactions)
            transactions.add(self)

    def note_savepoint(self, name: str) -> None:
        self._savepoints[name] = moment()

    def forget_savepoint(self, name: str) -> None:
        self._savepoints.pop(name, None)

    def note_rollback_to(self, name: str) -> None:
        """Forget the work since a savepoint. One that was not noted is older than every lease."""
        saved_at = self._savepoints.get(name, 0)
        self._losses = [loss for loss in self._losses if loss.began_at < saved_at]
        for lease in self.leases.copy():
            if lease.done_at is not None and lease.done_at > saved_at:
                lease.done_at = None

    def note_loss(self, began_at: int, error: LeaseLost) -> None:
        """Record that statements have run under a lease that was lost before it ended."""
        self._losses.append(_Loss(began_at, error))

    def keep(self, lease: Kept) -> None:
        store, has_sessions, claim, *_ = lease.wanted
        lease.transactions.add(self)
        self.leases.add(lease)
        self.stores.add(store)
        for name in claim.names:
            self.by_name[store, name] = lease
            if has_sessions:
                self.session_names.add((store, name))

        if self._has_ended:  # Its own thread may have missed the lease.
            lease.transactions.discard(self)

    def loss(self) -> LeaseLost | None:
        """Return the loss that forbids a commit, if there is one. This asks the stores."""
        if self._losses:
            return self._losses[0].error

        leases = self.leases.copy()
        renewed = [lease for lease in leases if isinstance(lease, KeptLease)]
        if renewed and (reported := KeptLease.find_loss(renewed)):
            return reported
        for lease in leases:
            if error := lease.loss():
                return error
        return None

    def end(self, *, has_committed: bool) -> None:
        """Release the leases that nothing else needs, and wait for that."""
        releases = self.begin_releases(has_committed=has_committed)
        for lease, complete in releases:
            problem = complete()
            # An exception would make the caller repeat a transaction that has committed.
            if problem is not None and has_committed:
                name = lease.wanted.name
                message = f"lock {quoted(name)}: the transaction has committed, but {problem}"
                log(logging.WARNING, message, {"lock": name})
        if releases:
            flush_events(0)
        for call in self.after_end:
            call(self)

    def begin_releases(self, *, has_committed: bool) -> list[tuple[Kept, Completion]]:
        """Like `end`, without waiting."""
        self._has_ended = True
        for transactions in self._listed_in:
            transactions.discard(self)

        releases = []
        for lease in self.leases.copy():
            if not has_committed:
                lease.done_at = None
            lease.transactions.discard(self)
            if complete := lease.release_if_unused():
                releases.append((lease, complete))
        return releases
