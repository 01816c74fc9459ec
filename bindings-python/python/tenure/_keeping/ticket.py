"""The release of a detached lease inside a transaction."""

from __future__ import annotations

import time

from .. import _native
from .._connection import Connection
from .._errors import LeaseLost, TenureError, lease_lost
from .._process import request
from .._quoting import quoted
from .._wanted import Claim, Wanted
from . import caller
from .kept import Completion, Kept


class TicketRelease:
    """Nothing renews a detached lease, so the caller extends it once, which also verifies it."""

    def __init__(self, ticket: _native.Ticket, connection: Connection) -> None:
        self._ticket = ticket
        self._store = connection.get()
        self._wanted = Wanted(*connection.describe(), Claim((ticket.name,)))
        # When the caller received the ticket is unknown, so any statement may have run under it.
        self._transactions = caller.begun_transactions()
        self._began = time.monotonic()

    @property
    def is_deferred(self) -> bool:
        return bool(self._transactions)

    def keep(self, seconds: float) -> bool:
        """Keep a lease that was just extended by `seconds`. Return false for a second release."""
        key = self._wanted.store, self._ticket.name
        if any(key in transaction.by_name for transaction in self._transactions):
            return False

        kept = _KeptTicket(self._wanted, self._ticket, self._store, self._began + seconds)
        kept.take(self)
        for transaction in self._transactions:
            transaction.keep(kept)
        kept.give_back(self)
        return True


class _KeptTicket(Kept):
    def __init__(
        self, wanted: Wanted, ticket: _native.Ticket, store: _native.Store, deadline: float
    ) -> None:
        super().__init__(wanted)
        self._ticket = ticket
        self._store = store
        self._deadline = deadline

    def loss(self) -> LeaseLost | None:
        if time.monotonic() < self._deadline:
            return None
        return lease_lost(
            "expired", f"lock {quoted(self.wanted.name)}: the detached lease has expired"
        )

    def _begin_release(self) -> Completion:
        def complete() -> str | None:
            try:
                was_held = request(self._ticket.release(self._store))
            except TenureError as error:
                return f"the release failed: {error}"
            return None if was_held else "the detached lease had already ended"

        return complete
