"""Ties each `__exit__` to the `__enter__` of the same block.

Python passes nothing from one to the other. But `with` and `ExitStack` look `__exit__` up just
before they call `__enter__`, so each lookup returns a new function with a `Block` of its own, which
that `__enter__` fills. Only calls by hand have to be matched by who makes them.
"""

from __future__ import annotations

import functools
import sys
import weakref
from collections.abc import Callable
from types import FrameType, TracebackType
from typing import TYPE_CHECKING, NamedTuple, Optional

from . import _native
from ._frames import (
    Place,
    begins_with_statement,
    current_owner,
    is_resumable,
    place_of,
    receiver_of,
)


class Caller(NamedTuple):
    """Who uses `__enter__` or `__exit__`, with the strongest evidence first."""

    receiver: Optional[int]
    place: object
    # The thread or task that looked the method up. It may let a thread pool make the call.
    owner: object

    def likeness(self, other: Caller) -> list[bool]:
        return [ours is not None and ours == theirs for ours, theirs in zip(self, other)]


class Block:
    """One entry into a context manager."""

    def __init__(self, caller: Caller, *, is_statement: bool = False) -> None:
        self.caller = caller
        self.is_statement = is_statement
        self.slot = _native.Slot()
        # The `__exit__` that belongs to it.
        self.exit: Callable[[], object] = lambda: None
        # Where the exit must put the statement's guard, if the lease outlasts the block.
        self.guards: list[object] | None = None

    @property
    def is_loose(self) -> bool:
        """Whether only a call by hand can end it."""
        return not self.is_statement and self.exit() is None


# The block of the `__exit__` that a frame has just looked up, and the instruction that did so.
# An item goes when that function does.
_pending: dict[Place, tuple[Block, int, object]] = {}


def _caller(frame: FrameType, *, is_statement: bool = False) -> Caller:
    owner = current_owner()
    # The frame of a plain function may be gone by the exit, and one of another thread have its ID.
    place = place_of(frame) if is_resumable(frame) else (place_of(frame), owner)
    return Caller(None if is_statement else receiver_of(frame), place, owner)


def _block_entered_by(frame: FrameType) -> Block:
    if pending := _pending.pop(place_of(frame), None):
        block, looked_up_at, _ = pending
        # A statement never calls an `__exit__` that was looked up by hand.
        belongs = block.is_statement or not begins_with_statement(frame, back=3)
        if belongs and looked_up_at <= frame.f_lasti:
            return block
    return Block(_caller(frame))


class _Enter:
    """`__enter__` or `__aenter__`."""

    def __init__(self, *, is_async: bool) -> None:
        def __enter__(self: BlockManager) -> object:
            frame = sys._getframe(1)
            return self._enter(_block_entered_by(frame), frame)

        async def __aenter__(self: BlockManager) -> object:
            frame = sys._getframe(1)
            return await self._enter_async(_block_entered_by(frame), frame)

        self.is_async = is_async
        self.function = __aenter__ if is_async else __enter__

    def __get__(self, manager: BlockManager | None, _: object = None) -> object:
        if manager is None:
            return self.function
        frame = sys._getframe(1)
        if begins_with_statement(frame):
            return functools.partial(self.function, manager)
        caller = _caller(frame)

        def enter() -> object:
            return manager._enter(Block(caller), sys._getframe().f_back)

        async def enter_async() -> object:
            return await manager._enter_async(Block(caller), sys._getframe().f_back)

        return enter_async if self.is_async else enter


class _Exit:
    """`__exit__` or `__aexit__`."""

    def __init__(self, *, is_async: bool) -> None:
        self.is_async = is_async

    def __get__(self, manager: BlockManager | None, _: object = None) -> object:
        frame = sys._getframe(1)
        is_statement = begins_with_statement(frame)
        block = Block(_caller(frame, is_statement=is_statement), is_statement=is_statement)
        # A statement drops its `__exit__` however it ends, even if a signal handler keeps it from
        # making the call. An `ExitStack` that is dropped says nothing about the work.
        guard = _native.SlotGuard(block.slot) if is_statement else None
        function = _async_exit(block, guard) if self.is_async else _exit(block)
        if manager is not None:
            function = functools.partial(function, manager)
            # A traceback can keep the variables of a frame, but not this attribute.
            vars(function)["guard"] = guard
        if is_statement or manager is None:
            place = place_of(frame)
            block.exit = weakref.ref(function)
            cleanup = weakref.ref(function, functools.partial(_pending.pop, place))
            _pending[place] = block, frame.f_lasti, cleanup
        return function


def _exit(block: Block) -> Callable[..., object]:
    def __exit__(
        self: BlockManager,
        kind: Optional[type[BaseException]],
        error: Optional[BaseException],
        traceback: Optional[TracebackType],
    ) -> None:
        try:
            self._exit(block, kind, error)
        finally:
            if block.guards is not None:
                block.guards.append(getattr(block.exit(), "guard", None))

    return __exit__


def _async_exit(block: Block, guard: _native.SlotGuard | None) -> Callable[..., object]:
    async def __aexit__(
        self: BlockManager,
        kind: Optional[type[BaseException]],
        error: Optional[BaseException],
        traceback: Optional[TracebackType],
    ) -> None:
        # The statement drops this function before it awaits the call, which must keep the guard.
        try:
            await self._exit_async(block, kind, error)
        finally:
            if block.guards is not None:
                block.guards.append(guard)
            elif guard is not None:
                block.slot.close()

    return __aexit__


class BlockManager:
    """A context manager that is told which block is being entered or left.

    The block of an exit by hand has never been entered, and only describes the caller.
    """

    if TYPE_CHECKING:

        def __exit__(
            self,
            kind: type[BaseException] | None,
            error: BaseException | None,
            traceback: TracebackType | None,
        ) -> None: ...

        async def __aexit__(
            self,
            kind: type[BaseException] | None,
            error: BaseException | None,
            traceback: TracebackType | None,
        ) -> None: ...

        def _enter(self, block: Block, frame: FrameType | None) -> object: ...
        async def _enter_async(self, block: Block, frame: FrameType | None) -> object: ...
        def _exit(
            self, block: Block, kind: type[BaseException] | None, error: BaseException | None
        ) -> None: ...
        async def _exit_async(
            self, block: Block, kind: type[BaseException] | None, error: BaseException | None
        ) -> None: ...

    else:
        __enter__, __aenter__ = _Enter(is_async=False), _Enter(is_async=True)
        __exit__, __aexit__ = _Exit(is_async=False), _Exit(is_async=True)
