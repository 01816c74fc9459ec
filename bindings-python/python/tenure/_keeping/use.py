"""One use of a lock, from its request to the end of its lease."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, cast

from .. import _native
from .._errors import LeaseLost
from .._wanted import Wanted
from . import caller
from .kept import KeptLease
from .request import Request
from .transaction import Transaction, moment, of_this_thread

if TYPE_CHECKING:
    from .._native import Operation


class Use:
    """A statement runs under the lease if the thread that acquires or ends the lease runs it."""

    def __init__(self, wanted: Wanted) -> None:
        self._wanted = wanted
        self._request: Request | None = None
        self._began_at = moment()
        # Those of the acquiring thread, or `None` if Django had not been imported then.
        self._transactions: set[Transaction] | None = None

    @property
    def is_kept(self) -> bool:
        """Whether a transaction relies on the lease because of an earlier use."""
        return self._reused is not None and bool(self._reused.transactions)

    def request(self, lock: _native.Lock, timeout: float | None) -> Operation[_native.Lease]:
        """Begin to acquire `lock`, or to reuse its kept lease."""
        if caller.has_django():
            self._transactions = of_this_thread()
            if transactions := caller.open_transactions():
                self._request = Request(self._wanted, transactions, lock, timeout)
                return cast("Operation[_native.Lease]", self._request)
        return lock.acquire(timeout)

    def can_be_kept(self) -> bool:
        return caller.has_django() and not self._wanted.claim.shared

    def serves_transaction(self) -> bool:
        """Return whether a transaction that is still open relies on the lease."""
        return self.can_be_kept() and (self.is_kept or bool(self._used_transactions()))

    def is_rolled_back(self) -> bool:
        """Return whether the work is in a transaction whose connection has been closed."""
        return caller.is_in_closed_transaction()

    def keep(
        self,
        native: _native.Lease,
        error: Callable[[tuple[str, str]], LeaseLost],
        *,
        is_success: bool,
    ) -> KeptLease | None:
        """Leave a valid lease to the transactions that rely on it. Without any, return `None`.

        `is_success` says that its period is to be recorded once they have committed.
        """
        transactions = self._used_transactions()
        if not transactions and not self.is_kept:
            return None

        # Two threads can end one lease at once. Unlike an assignment, this is atomic.
        kept: KeptLease = vars(self).setdefault(
            "_kept", self._reused or KeptLease(self._wanted, native, error)
        )
        user = self._request or self
        kept.take(user)
        if is_success:
            kept.done_at = moment()
        for transaction in transactions:
            transaction.keep(kept)
        kept.give_back(user)
        return kept

    def forbid_commits(self, loss: LeaseLost) -> None:
        """Make the transactions that relied on a lost lease roll back, even if `loss` is caught."""
        for transaction in self._used_transactions():
            transaction.note_loss(self._began_at, loss)

    @property
    def _reused(self) -> KeptLease | None:
        return None if self._request is None else self._request.reused

    def _used_transactions(self) -> list[Transaction]:
        if self._transactions is None:  # Statements have not been noted.
            return caller.begun_transactions()

        candidates = caller.in_this_process(self._transactions | of_this_thread())
        return [each for each in candidates if each.last_statement > self._began_at]
