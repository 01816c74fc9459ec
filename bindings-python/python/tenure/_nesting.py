"""Refuses a `with` that would wait forever for a block around it."""

from __future__ import annotations

import asyncio
from types import FrameType
from typing import Any

from . import _native
from ._arguments import decode
from ._frames import last_blocked_frame
from ._wanted import Wanted


def refuse_deadlock(
    wanted: Wanted, frame: FrameType | None, task: asyncio.Task[Any] | None
) -> None:
    """Raise `RuntimeError` if the blocks that wait for `frame` hold what is `wanted`."""
    last = None if task is None else last_blocked_frame(frame, task)
    taken_slots = set()
    for enclosing, lease in _native.enclosing_leases(frame, last):
        claim = wanted.claim
        held = enclosing.claim
        common = set(held.names).intersection(claim.names)
        if not common or enclosing.store != wanted.store or lease.released or lease.loss():
            continue

        if claim.limit and held.limit and lease.slot < claim.limit:
            taken_slots.add(lease.slot)
        can_coexist = (claim.shared and held.shared) or claim.slots_only or held.slots_only
        if not can_coexist or len(taken_slots) == claim.limit:
            raise RuntimeError(
                f"lock {decode(min(common))!r} is held by an enclosing `with` block, so this one "
                "would wait forever: locks are not re-entrant"
            )
