"""Detects a fenced call that could only wait for the block around it."""

from __future__ import annotations

import os
from contextvars import ContextVar
from typing import NamedTuple

from .. import _native
from .database import Address


class Fences(NamedTuple):
    """The rows that a call locks, and on whose behalf."""

    address: Address
    names: frozenset[bytes]
    # Identifies the lease. It is `None` for a received token.
    lease: object

    def conflict_with(self, other: Fences) -> bool:
        """Two leases of one name are two holders, and the database decides between them."""
        is_one_holder = self.lease is other.lease or None in (self.lease, other.lease)
        return is_one_holder and self.address == other.address and bool(self.names & other.names)


class _Taken(NamedTuple):
    fences: Fences
    turn: _native.FencedTurn
    # A forked child is not inside its parent's block.
    process: int


# The turns that this thread or task has taken, or inherited from the block that started it.
_turns: ContextVar[tuple[_Taken, ...]] = ContextVar("tenure_fenced_turns", default=())


def is_nested(fences: Fences) -> bool:
    """Return whether an enclosing call keeps one of `fences` locked."""
    return any(fences.conflict_with(taken.fences) for taken in _enclosing())


def note_turn(fences: Fences, turn: _native.FencedTurn) -> None:
    """Record that this thread or task is inside a call until `turn` ends."""
    _turns.set((*_enclosing(), _Taken(fences, turn, os.getpid())))


def _enclosing() -> list[_Taken]:
    return [it for it in _turns.get() if it.process == os.getpid() and not it.turn.has_ended]
