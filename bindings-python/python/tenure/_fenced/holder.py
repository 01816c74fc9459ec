"""On whose behalf a fenced call runs: a lease, or a token that a service has received."""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import NamedTuple, Optional

from .. import _native
from .._errors import LeaseLost
from .tally import Tally


class TimeLimit(NamedTuple):
    """The `at_most` of a block that is cancelled then."""

    has_passed: Callable[[], bool]
    error: Callable[[], LeaseLost]


class Holder(NamedTuple):
    """What a call needs from its lease, or in place of one."""

    # The name and the token of each fence, sorted by name.
    claims: list[tuple[bytes, int]]
    queue: _native.FencedQueue
    # A received token has none of the rest.
    ttl: Optional[float] = None
    # Returns the error of a lease that has ended.
    loss: Callable[[], Optional[LeaseLost]] = lambda: None
    tally: Optional[Tally] = None
    time_limit: Optional[TimeLimit] = None

    def state(self) -> str:
        """Return the state of the lease for the machine."""
        if self.time_limit is not None and self.time_limit.has_passed():
            return "past_time_limit"
        return "held" if self.loss() is None else "ended"

    def error(self, outcome: str) -> LeaseLost | None:
        """Return the lease's own error for an outcome, if it has one."""
        overrun = None if self.time_limit is None else self.time_limit.error
        if outcome == "lost":
            return self.loss() or (overrun() if overrun else None)
        return overrun() if outcome == "time_limit" and overrun else None


class LeaseState:
    """What the fenced calls of one lease share."""

    def __init__(self) -> None:
        self.tally = Tally()
        self.queue = _native.FencedQueue()


def received_token(name: bytes, token: int) -> Holder:
    """Return the holder for a token without a lease. Nothing tells it of a loss."""
    # The calls of a parent never end in its forked child.
    return Holder([(name, token)], _native.FencedQueue.of_name(repr((os.getpid(), name))))
