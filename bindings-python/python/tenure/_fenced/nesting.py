"""Tells which fenced blocks a call is inside."""

from __future__ import annotations

import os
from contextvars import ContextVar
from typing import NamedTuple

from .. import _native


class _Entered(NamedTuple):
    block: _native.OpenBlock
    turn: _native.FencedTurn
    # A forked child is not inside its parent's block.
    process: int


# The blocks that this thread or task has entered, or inherited from the one that started it.
_entered: ContextVar[tuple[_Entered, ...]] = ContextVar("tenure_fenced_blocks", default=())


def open_blocks() -> list[_native.OpenBlock]:
    """Return the blocks around the caller, from the outermost to the innermost."""
    return [entered.block for entered in _enclosing()]


def enter_block(block: _native.OpenBlock, turn: _native.FencedTurn) -> None:
    """Record that this thread or task is inside `block` until `turn` ends."""
    _entered.set((*_enclosing(), _Entered(block, turn, os.getpid())))


def _enclosing() -> list[_Entered]:
    return [it for it in _entered.get() if it.process == os.getpid() and not it.turn.has_ended]
