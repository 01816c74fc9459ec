"""What the call stack says about a `with` statement, or about a call that stands in for one."""

from __future__ import annotations

import asyncio
import gc
import inspect
import opcode
import sys
import threading
import weakref
from types import AsyncGeneratorType, CoroutineType, FrameType, GeneratorType
from typing import Any

from ._native import awaits_instruction, place_of

Place = tuple[int, int]
"""Identifies a frame while it exists."""

# From Python 3.11 on, one of these tells an async generator's `yield` from its `await`.
_ASYNC_YIELD = {opcode.opmap.get(name) for name in ("ASYNC_GEN_WRAP", "CALL_INTRINSIC_1")}
_ENTRIES = ("__enter__", "__aenter__", "enter_async_context")
_WRAPPERS = ("async_generator_asend", "anext_awaitable", "coroutine_wrapper")

_thread = threading.local()


def receiver_of(frame: FrameType) -> int | None:
    """Return the ID of `self` if `frame` runs a method."""
    is_method = frame.f_code.co_varnames[:1] == ("self",)
    return id(frame.f_locals.get("self")) if is_method else None


def current_task() -> asyncio.Task[Any] | None:
    # Unlike `get_running_loop`, this does not raise in a thread without a loop.
    loop = asyncio._get_running_loop()
    return None if loop is None else asyncio.current_task(loop)


def current_owner() -> object:
    """Return what identifies the running task, or else the thread or greenlet."""
    if task := current_task():
        return weakref.ref(task)
    # A new thread can have the ID of one that has ended.
    return vars(_thread).setdefault("token", object()), threading.get_ident()


def last_blocked_frame(frame: FrameType | None, task: asyncio.Task[Any]) -> FrameType | None:
    """Return the outermost frame that cannot go on while `frame` waits, or `None` if none can."""
    # The code that runs the event loop waits only for the task that it passed to the loop.
    callbacks = getattr(task, "_callbacks", None) or ()
    if "_run_until_complete_cb" in [getattr(it, "__name__", "") for it, _ in callbacks]:
        return None
    return getattr(task.get_coro(), "cr_frame", frame)


def iterated_generator(frame: FrameType | None) -> Place | None:
    """Return the async generator of an `async for` that can yield inside `frame`'s new block.

    Any other may serve as a context manager, so what runs at its `yield` counts as the block.
    """
    while frame is not None and (caller := frame.f_back) is not None:
        if frame.f_code.co_flags & inspect.CO_ASYNC_GENERATOR:
            if awaits_instruction(caller, opcode.opmap["GET_ANEXT"]):
                return place_of(frame)
        elif frame.f_code.co_name not in _ENTRIES:
            break
        frame = caller
    return None


def can_await_while_closing(error: GeneratorExit) -> bool:
    """Return whether `error` comes from `aclose`, and not from the `close` of a coroutine."""
    origin = error.__traceback__
    while origin is not None and origin.tb_next is not None:
        origin = origin.tb_next
    if origin is None or not origin.tb_frame.f_code.co_flags & inspect.CO_ASYNC_GENERATOR:
        return False

    code, at = origin.tb_frame.f_code.co_code, origin.tb_lasti
    if sys.version_info < (3, 11):
        return code[at] == opcode.opmap["YIELD_VALUE"]
    return not _ASYNC_YIELD.isdisjoint(code[max(at - 4, 0) : at : 2])


def is_waiting_in(task: asyncio.Task[Any], generator: Place) -> bool:
    """Return whether the suspended `task` is inside this async generator."""
    awaited: object = task.get_coro()
    while awaited is not None:
        if isinstance(awaited, AsyncGeneratorType):
            if awaited.ag_frame is not None and place_of(awaited.ag_frame) == generator:
                return True
            awaited = awaited.ag_await
        elif isinstance(awaited, CoroutineType):
            awaited = awaited.cr_await
        elif isinstance(awaited, GeneratorType):
            awaited = awaited.gi_yieldfrom
        else:  # These awaitables have no attribute for what they wrap.
            is_wrapper = type(awaited).__name__ in _WRAPPERS
            awaited = next(iter(gc.get_referents(awaited)), None) if is_wrapper else None
    return False
