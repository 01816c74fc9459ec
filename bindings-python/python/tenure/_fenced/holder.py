"""On whose behalf a fenced call runs: a lease, or a token that a service has received."""

from __future__ import annotations

import os
import weakref
from collections.abc import Callable
from typing import NamedTuple, Optional

from .. import _native
from .database import Address
from .tally import Tally


class Holder(NamedTuple):
    """What a call needs from its lease, or in place of one."""

    # The name and the token of each fence, sorted by name.
    claims: list[tuple[bytes, int]]
    default_timeout: float
    check: Callable[[], None]
    queue_for: Callable[[Address], _native.FencedQueue]
    # It is `None` for a received token.
    tally: Optional[Tally]


class LeaseState:
    """What the fenced calls of one lease share."""

    def __init__(self) -> None:
        self.tally = Tally()
        self._queues: dict[Address, _native.FencedQueue] = {}

    def holder(
        self, claims: list[tuple[bytes, int]], ttl: float, check: Callable[[], None]
    ) -> Holder:
        timeout = ttl * _native.FencedCall.DEFAULT_TIMEOUT_IN_TTLS
        return Holder(claims, timeout, check, self._queue_for, self.tally)

    def _queue_for(self, address: Address) -> _native.FencedQueue:
        return self._queues.setdefault(address, _native.FencedQueue())


def received_token(name: bytes, token: int) -> Holder:
    """Return the holder for a token without a lease. Nothing tells it of a loss."""

    def queue_for(address: Address) -> _native.FencedQueue:
        # The calls of a parent never end in its forked child.
        key = repr((os.getpid(), name, address))
        queue = _queues.setdefault(key, _native.FencedQueue.of_name(key))
        queue.note_token(token)
        return queue

    timeout = _native.FencedCall.DEFAULT_TIMEOUT_WITHOUT_LEASE
    return Holder([(name, token)], timeout, lambda: None, queue_for, None)


# Gives each queue of received tokens one object, for as long as a call uses it.
_queues: weakref.WeakValueDictionary[str, _native.FencedQueue] = weakref.WeakValueDictionary()
