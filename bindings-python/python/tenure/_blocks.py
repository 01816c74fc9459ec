"""Ties each `__exit__` to the `__enter__` of the same block.

Python passes nothing from one to the other. But `with` and `ExitStack` look `__exit__` up just
before they call `__enter__`, so each lookup returns a new function with a `Block` of its own, which
that `__enter__` fills. Only calls by hand have to be matched by who makes them.
"""

from __future__ import annotations

import functools
import sys
from collections.abc import Callable
from types import FrameType, MethodType, TracebackType
from typing import TYPE_CHECKING, NamedTuple, Optional, cast

from ._frames import Place, current_owner, receiver_of
from ._native import Block, Guard, begins_with_statement, is_resumable, place_of


class Caller(NamedTuple):
    """Who uses `__enter__` or `__exit__`, with the strongest evidence first."""

    receiver: Optional[int]
    place: object
    # The thread or task that looked the method up. It may let a thread pool make the call.
    owner: object

    def likeness(self, other: Caller) -> list[bool]:
        return [ours is not None and ours == theirs for ours, theirs in zip(self, other)]


def caller_of(block: Block, owner: object) -> Caller:
    """Return the caller of `block`. If it is a statement's, `owner` runs the statement."""
    if block.statement is None:
        return cast(Caller, block.caller)
    place, can_resume = block.statement
    return _caller_at(place, can_resume, None, owner)


def _caller(frame: FrameType) -> Caller:
    return _caller_at(place_of(frame), is_resumable(frame), receiver_of(frame), current_owner())


def _caller_at(place: Place, can_resume: bool, receiver: int | None, owner: object) -> Caller:
    # The frame of a plain function may be gone by the exit, and one of another thread have its ID.
    return Caller(receiver, place if can_resume else (place, owner), owner)


class _Enter:
    """`__enter__` or `__aenter__`."""

    def __init__(self, *, is_async: bool) -> None:
        def __enter__(self: BlockManager) -> object:
            frame = sys._getframe(1)
            return self._enter(Block.entered_by(frame) or Block(_caller(frame)), frame)

        async def __aenter__(self: BlockManager) -> object:
            frame = sys._getframe(1)
            return await self._enter_async(Block.entered_by(frame) or Block(_caller(frame)), frame)

        self.is_async = is_async
        self.function = __aenter__ if is_async else __enter__

    def __get__(self, manager: BlockManager | None, _: object = None) -> object:
        if manager is None:
            return self.function
        frame = sys._getframe(1)
        if begins_with_statement(frame):
            return MethodType(self.function, manager)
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
        # A statement drops its `__exit__` however it ends, even if a signal handler keeps it from
        # making the call. An `ExitStack` that is dropped says nothing about the work.
        if manager is None or (guard := Guard.of_statement(frame)) is None:
            return self._by_hand(manager, frame)
        if self.is_async:
            return functools.partial(_leave_async_statement, manager, guard)

        function = functools.partial(_leave_statement, manager, guard.block)
        # A traceback can keep the variables of a frame, but not this attribute.
        function.guard = guard  # type: ignore[attr-defined]
        return function

    def _by_hand(self, manager: BlockManager | None, frame: FrameType) -> object:
        block = Block(_caller(frame))
        function = _async_exit(block) if self.is_async else _exit(block)
        if manager is not None:
            return functools.partial(function, manager)

        vars(function)["guard"] = Guard(block, frame)
        return function


def _leave_statement(
    manager: BlockManager,
    block: Block,
    kind: type[BaseException] | None,
    error: BaseException | None,
    traceback: TracebackType | None,
) -> None:
    manager._exit(block, kind, error)


async def _leave_async_statement(
    manager: BlockManager,
    guard: Guard,
    kind: type[BaseException] | None,
    error: BaseException | None,
    traceback: TracebackType | None,
) -> None:
    # The statement drops its function before it awaits the call, which must keep the guard.
    try:
        await manager._exit_async(guard.block, kind, error)
    finally:
        guard.end()


def _exit(block: Block) -> Callable[..., object]:
    def __exit__(
        self: BlockManager,
        kind: Optional[type[BaseException]],
        error: Optional[BaseException],
        traceback: Optional[TracebackType],
    ) -> None:
        self._exit(block, kind, error)

    return __exit__


def _async_exit(block: Block) -> Callable[..., object]:
    async def __aexit__(
        self: BlockManager,
        kind: Optional[type[BaseException]],
        error: Optional[BaseException],
        traceback: Optional[TracebackType],
    ) -> None:
        await self._exit_async(block, kind, error)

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
