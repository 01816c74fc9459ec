"""The leases that one lock object has handed out, and who has them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Generic, Optional, TypeVar

from ._blocks import Caller, caller_of
from ._frames import current_owner
from ._lease import BaseLease
from ._native import Block

L = TypeVar("L", bound=BaseLease)

Exit = tuple[Optional[BaseLease], Sequence[BaseLease]]
"""The lease that an exit must end, if that is known yet, and others that its block may have had."""


class Holds(Generic[L]):
    """Any thread may use it. Each change is one atomic step, so a fork leaves nothing locked."""

    def __init__(self) -> None:
        # By block, or by the lease itself after `acquire`, from the oldest to the newest.
        self._leases: dict[object, tuple[L, object]] = {}
        # Leases whose blocks were counted as left by an exit that could belong to another block.
        self._unmatched: set[L] = set()
        self._prune_at = 0

    def add(self, lease: L, block: Block | None) -> None:
        if len(self._leases) > self._prune_at:
            for key, (other, _) in self._leases.copy().items():
                if _has_ended(key, other):
                    self._leases.pop(key, None)
            self._prune_at = 2 * len(self._leases)
        self._leases[block or lease] = lease, current_owner()

    def owned_by(self, owner: object) -> L | None:
        for key, (lease, its_owner) in reversed(self._leases.copy().items()):
            if its_owner == owner and not _has_ended(key, lease):
                return lease
        return None

    def leave(self, block: Block) -> Exit:
        """Remove `block`."""
        held = self._leases.pop(block, None)
        left = (held[0], ()) if held else self._leave_by_hand(block)
        if self._unmatched:
            self._release_unmatched()
        return left

    def _release_unmatched(self) -> None:
        """Once every block that an unmatched exit could mean has been left, none is working."""
        unmatched = self._unmatched.copy()
        if not any(each.is_loose for each, _ in self._blocks()):
            for each in unmatched:
                each._begin_release()
                self._unmatched.discard(each)

    def _leave_by_hand(self, leaving: Block) -> Exit:
        owner = current_owner()
        caller = caller_of(leaving, owner)
        # A thread or task with a block of its own does not call on behalf of another.
        has_own = any(caller_of(block, its).owner == its == owner for block, its in self._blocks())
        if has_own and caller.owner != owner:
            caller = Caller(None, None, owner)
        while True:
            ranks = {
                block: (*caller_of(block, its).likeness(caller), its == owner, block.is_loose)
                for block, its in self._blocks()
            }
            best = max(ranks.values(), default=())
            candidates = [block for block, rank in ranks.items() if rank == best]
            if not any(best) and len(candidates) != 1:
                raise RuntimeError("`__exit__` was called without a matching `__enter__`")
            if held := self._leases.pop(candidates[-1], None):
                break
        # The blocks of one frame, thread or task are nested.
        if any(best[1:-1]):
            return held[0], ()
        if len(candidates) == 1:
            return held[0], [*self._unmatched.copy()]

        self._unmatched.add(held[0])
        leases = self._leases.copy()
        others = [leases[block][0] for block in candidates if block in leases]
        return None, [*self._unmatched.copy(), *others]

    def _blocks(self) -> list[tuple[Block, object]]:
        """Return the open blocks and their owners."""
        holds = self._leases.copy().items()
        return [(key, it[1]) for key, it in holds if isinstance(key, Block) and not key.closed]


def _has_ended(key: object, lease: BaseLease) -> bool:
    """A block outlasts a release inside it. It is closed if it ends without an exit."""
    return key.closed if isinstance(key, Block) else lease._released
