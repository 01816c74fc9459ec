"""What a lock asks for."""

from __future__ import annotations

from typing import NamedTuple, Optional

from ._arguments import decode
from ._connection import Identity
from ._period import Schedule


class Claim(NamedTuple):
    """What a lock asks for, as far as that decides which other locks it excludes."""

    names: tuple[bytes, ...]
    shared: bool = False
    # For a semaphore.
    limit: Optional[int] = None
    slots_only: bool = False


class Wanted(NamedTuple):
    """What a lock asks for, and from which store."""

    store: Identity
    has_sessions: bool
    claim: Claim
    schedule: Optional[Schedule] = None
    # What a candidate publishes once it is the leader.
    value: Optional[bytes] = None

    @property
    def name(self) -> str:
        return decode(min(self.claim.names))
