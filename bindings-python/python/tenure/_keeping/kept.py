"""A lease that its holder has ended, and that transactions still rely on."""

from __future__ import annotations

import abc
import contextlib
import time
from collections.abc import Callable
from typing import Optional

from .. import _native
from .._errors import LeaseLost, TenureError
from .._process import completing
from .._waiting import run, wait
from .._wanted import Wanted

# Waits for a release that has begun, and returns what went wrong, if anything.
Completion = Callable[[], Optional[str]]


class Kept(abc.ABC):
    """Any thread may use it. Each change is one atomic step, so a fork leaves nothing locked."""

    def __init__(self, wanted: Wanted) -> None:
        self.wanted = wanted
        # The open transactions that rely on it.
        self.transactions: set[object] = set()
        # The moment at which a period's job succeeded, unless that work has been rolled back.
        self.done_at: int | None = None
        # At most one item: the holder that is using the lease, or its release.
        self._user: dict[None, object] = {}

    def take(self, user: object) -> bool:
        """Make `user` the lease's only one, and return whether that was possible."""
        return self._user.setdefault(None, user) is user

    def give_back(self, user: object) -> None:
        if self._user.get(None) is user:
            self._user.pop(None, None)
        self.release_if_unused()  # Another thread may have ended the last transaction.

    def release_if_unused(self) -> Completion | None:
        """Begin the release, unless a transaction or a holder needs the lease."""
        if self.transactions or not self.take(object()):
            return None
        return self._begin_release()

    @abc.abstractmethod
    def loss(self) -> LeaseLost | None:
        """Return the error to raise if the lease is not valid. This sends no request."""

    @abc.abstractmethod
    def _begin_release(self) -> Completion | None: ...


class KeptLease(Kept):
    """A lease of this process, which is still being renewed."""

    def __init__(
        self,
        wanted: Wanted,
        native: _native.Lease,
        error: Callable[[tuple[str, str]], LeaseLost],
    ) -> None:
        super().__init__(wanted)
        self.native = native
        # Those of the `with` statements that have used the lease. Dropping one would release it.
        self.guards: list[object] = []
        self._error = error

    def loss(self) -> LeaseLost | None:
        loss = self.native.loss()
        if loss is None and self.native.released:
            loss = "released", "an exception at the edge of a block released the lease"
        return None if loss is None else self._error(loss)

    @staticmethod
    def find_loss(leases: list[KeptLease]) -> LeaseLost | None:
        """Like `loss`, but this asks the stores, which may have dropped a lease unnoticed."""
        found = run(_native.Lease.find_loss([lease.native for lease in leases]))
        if found is None:
            return None
        index, loss = found
        return leases[index]._error(loss)

    def _begin_release(self) -> Completion | None:
        if self.done_at is not None:
            return self._begin_record()

        loss = self.native.loss()
        release = self.native.release()
        deadline = time.monotonic() + self.native.attempt_timeout

        def complete() -> str | None:
            if loss is not None:
                return loss[1]
            if release is None or not wait(release, max(deadline - time.monotonic(), 0)):
                return None
            _, revealed = release.result()
            return None if revealed is None else revealed[1]

        return complete

    def _begin_record(self) -> Completion | None:
        record = self.native.finish()
        if record is None:
            return None

        def complete() -> str | None:
            with completing(record):
                wait(record)
            with contextlib.suppress(TenureError):  # The native module has logged it.
                _, revealed = record.result()
                return None if revealed is None else revealed[1]
            return None

        return complete
