"""Refuses a `with` that would wait forever for a block around it."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from types import FrameType
from typing import Any, NamedTuple, Optional

from . import _native
from ._arguments import decode
from ._frames import Place, blocked_places, enclosing_places


class Claim(NamedTuple):
    """What a lock asks for, as far as that decides which other locks it excludes."""

    names: tuple[bytes, ...]
    shared: bool = False
    # For a semaphore.
    limit: Optional[int] = None
    slots_only: bool = False


class _Held(NamedTuple):
    store: object
    claim: Claim
    lease: _native.Lease
    # A lease that a transaction keeps has ended, although it has not been released.
    has_ended: Callable[[], bool]


# The leases of the `with` statements in each frame.
_held: dict[Place, list[_Held]] = {}


def note_block(
    store: object,
    claim: Claim,
    lease: _native.Lease,
    has_ended: Callable[[], bool],
    frame: FrameType,
) -> list[Place]:
    """Record that a `with` statement in `frame` holds `lease`, and return what `forget` needs."""
    places = enclosing_places(frame)
    forget(places)  # A signal handler can interrupt an exit before it gets there.
    for place in places:
        _held.setdefault(place, []).append(_Held(store, claim, lease, has_ended))
    return places


def forget(places: list[Place]) -> None:
    """Drop the records of leases that have ended."""
    for place in places:
        if rest := [each for each in _held.pop(place, ()) if not each.has_ended()]:
            _held[place] = rest


def refuse_deadlock(
    store: object, claim: Claim, frame: FrameType | None, task: asyncio.Task[Any] | None
) -> None:
    """Raise `RuntimeError` if the blocks that wait for `frame` hold what `claim` needs."""
    if not _held:
        return
    taken_slots = set()
    places = blocked_places(frame, task)
    enclosing = [each for place in places for each in _held.get(place, ())]
    for its_store, held, lease, has_ended in enclosing:
        common = set(held.names).intersection(claim.names)
        if not common or its_store != store or has_ended() or lease.loss() is not None:
            continue
        if claim.limit and held.limit and lease.slot < claim.limit:
            taken_slots.add(lease.slot)
        can_coexist = (claim.shared and held.shared) or claim.slots_only or held.slots_only
        if not can_coexist or len(taken_slots) == claim.limit:
            raise RuntimeError(
                f"lock {decode(min(common))!r} is held by an enclosing `with` block, so this one "
                "would wait forever: locks are not re-entrant"
            )
