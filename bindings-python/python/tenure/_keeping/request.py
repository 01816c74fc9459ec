"""A request for a lock inside a transaction."""

from __future__ import annotations

from .. import _native
from .._arguments import decode
from .._errors import Busy, Overloaded, already_done, busy
from .._quoting import quoted
from .._wanted import Wanted
from .kept import Kept, KeptLease
from .transaction import Transaction

# Each takes a file descriptor, or room in a lock table that all of a server's clients share.
MAX_SESSION_NAMES = 256

_MAX_NAMES_IN_MESSAGE = 20


class Request:
    """Takes the place of the native module's operation, and has the same methods."""

    def __init__(
        self,
        wanted: Wanted,
        transactions: list[Transaction],
        lock: _native.Lock,
        timeout: float | None,
    ) -> None:
        self._wanted = wanted
        self._transactions = transactions
        self._has_default_timeout = timeout is None
        # The kept lease that has been granted.
        self.reused: KeptLease | None = None

        self._blocker = self._find_blocker()
        self._acquire: _native.Operation[_native.Lease] | None = None
        if self._blocker is None:
            self._refuse_excess()
            # No server sees a deadlock between a lease and another transaction's row or lease.
            self._acquire = lock.acquire(lock.ttl if timeout is None else timeout)

    def wait(self, timeout: float | None, interruptible: bool) -> bool:
        return self._acquire is None or self._acquire.wait(timeout, interruptible)

    def poll(self, mailbox: _native.Mailbox, key: int) -> bool:
        return self._acquire is None or self._acquire.poll(mailbox, key)

    def result(self) -> _native.Lease:
        if self._acquire is None:
            return self._reuse()
        try:
            return self._acquire.result()
        except Busy as error:
            error.args = ("; ".join([str(error), *self._explanations()]),)
            raise

    def cancel(self) -> None:
        if self._acquire is not None:
            self._acquire.cancel()

    def _find_blocker(self) -> tuple[bytes, Kept] | None:
        """Return a name that is wanted and kept, and its lease."""
        if self._wanted.claim.slots_only:
            return None
        for transaction in self._transactions:
            for name in self._wanted.claim.names:
                if kept := transaction.by_name.get((self._wanted.store, name)):
                    return name, kept
        return None

    def _refuse_excess(self) -> None:
        if not self._wanted.has_sessions or self._wanted.claim.shared:
            return

        kept = set().union(*(each.session_names for each in self._transactions))
        if len(kept) + len(set(self._wanted.claim.names)) > MAX_SESSION_NAMES:
            raise Overloaded(
                f"lock {quoted(self._wanted.name)}: a transaction keeps its locks until it ends, "
                f"and can keep at most {MAX_SESSION_NAMES} session locks: commit in smaller "
                "batches, use one lock for the whole batch, or use a store whose leases have a TTL"
            )

    def _reuse(self) -> _native.Lease:
        assert self._blocker is not None
        name, kept = self._blocker
        if loss := kept.loss():
            raise loss
        if not isinstance(kept, KeptLease) or not self._is_same_lock(kept):
            raise _blocked(name, "for another kind of request: use the same lock, or commit first")

        self._refuse_repeat(kept)
        if not kept.take(self):
            raise _blocked(name, "and is using it: locks are not re-entrant")

        self.reused = kept
        if self._wanted.value is not None:
            kept.native.proclaim(self._wanted.value)
        return kept.native

    def _is_same_lock(self, kept: KeptLease) -> bool:
        ours, theirs = self._wanted, kept.wanted
        if ours.claim.shared or set(ours.claim.names) != set(theirs.claim.names):
            return False
        if (ours.value is None) != (theirs.value is None):
            return False
        if ours.schedule is None or theirs.schedule is None or kept.native.period is None:
            return ours.schedule is theirs.schedule
        return ours.schedule.repeats(theirs.schedule, kept.native.period)

    def _refuse_repeat(self, kept: KeptLease) -> None:
        """Raise `AlreadyDone` if the period has been recorded, or will be after the commit."""
        schedule, period = self._wanted.schedule, kept.native.period
        if schedule is None or period is None:
            return

        if kept.done_at is not None or not schedule.retries:
            name = self._wanted.name
            message = f'the job "{name}" has already run in this period, in this transaction'
            raise already_done(message, until=period[1], unexpected=False)

    def _explanations(self) -> list[str]:
        explanations = []
        if self._has_default_timeout:
            explanations.append("inside a transaction, the default timeout is one TTL")

        names = sorted({name for each in self._transactions for _, name in each.by_name.copy()})
        if names:
            listed = ", ".join(quoted(decode(name)) for name in names[:_MAX_NAMES_IN_MESSAGE])
            if len(names) > _MAX_NAMES_IN_MESSAGE:
                listed += f" and {len(names) - _MAX_NAMES_IN_MESSAGE} more"
            explanations.append(
                f"this transaction keeps {listed} until it ends, and the holder may be waiting for "
                "that: take locks in one order, or together with multi_lock"
            )
        return explanations


def _blocked(name: bytes, detail: str) -> Busy:
    message = (
        f"lock {quoted(decode(name))}: this transaction keeps the lock until it ends, {detail}"
    )
    return busy(message, name, None)
