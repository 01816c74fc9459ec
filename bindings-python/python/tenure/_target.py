"""What a lock acquires."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple, Optional

from . import _native
from ._connection import Connection, Derived
from ._period import Schedule
from ._wanted import Claim, Wanted


class Prepared(NamedTuple):
    """What each acquire of a lock needs, on one store."""

    native: _native.Lock
    wanted: Wanted
    on_use: Optional[Callable[[], None]]


class Target(Derived[Prepared]):
    """The names and the mode of a lock, and how to build it once its store is connected."""

    def __init__(
        self,
        connection: Connection,
        claim: Claim,
        build: Callable[[_native.Store], _native.Lock],
        *,
        schedule: Schedule | None = None,
        value: bytes | None = None,
    ) -> None:
        def prepare(connected: Connection) -> Prepared:
            native = build(connected.get())
            wanted = Wanted(*connected.describe(), claim, schedule, value)
            return Prepared(native, wanted, connected.on_use)

        super().__init__(connection, prepare)
        self.claim = claim
        self.schedule = schedule

    def stored_names(self) -> tuple[bytes, ...]:
        """Return the names that a holder occupies."""
        names, _, limit, slots_only = self.claim
        if limit and slots_only:
            return tuple(_native.slot_name(names[0], slot) for slot in range(limit))
        return names
