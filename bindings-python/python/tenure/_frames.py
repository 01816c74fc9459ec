"""What the call stack says about a `with` statement, or about a call that stands in for one."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import inspect
import opcode
import sys
import threading
import weakref
from types import AsyncGeneratorType, CoroutineType, FrameType, GeneratorType
from typing import Any

Place = tuple[int, int]
"""Identifies a frame while it exists. A reference would keep its generator alive before 3.11."""

_WITH = {
    opcode.opmap.get(name)
    for name in ("SETUP_WITH", "BEFORE_WITH", "BEFORE_ASYNC_WITH", "LOAD_SPECIAL")
}
_RESUMABLE = inspect.CO_GENERATOR | inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR
# From Python 3.11 on, one of these tells an async generator's `yield` from its `await`.
_ASYNC_YIELD = {opcode.opmap.get(name) for name in ("ASYNC_GEN_WRAP", "CALL_INTRINSIC_1")}
_ENTRIES = ("__enter__", "__aenter__", "enter_async_context")
_WRAPPERS = ("async_generator_asend", "anext_awaitable", "coroutine_wrapper")

_thread = threading.local()


def place_of(frame: FrameType) -> Place:
    return id(frame), id(frame.f_code)


def is_resumable(frame: FrameType) -> bool:
    """Return whether `frame` can go on in another thread or task."""
    return bool(frame.f_code.co_flags & _RESUMABLE)


def begins_with_statement(frame: FrameType, back: int = 0) -> bool:
    """Return whether the current instruction, or one of `back` before it, begins a `with`."""
    return not _WITH.isdisjoint(_instructions(frame, back))


def _instructions(frame: FrameType, back: int) -> bytes:
    """Return the opcodes of the current instruction and of `back` before it."""
    code, at = frame.f_code.co_code, frame.f_lasti
    while code[at] == opcode.EXTENDED_ARG:
        at += 2
    return code[max(at - 2 * back, 0) : at + 1 : 2]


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


def enclosing_places(frame: FrameType) -> list[Place]:
    """Return the frames that cannot go on without ending the `with` that `frame` is entering.

    Those are `frame` and, if it is a `contextmanager`, that of the `with` statement that uses it.
    """
    places = [place_of(frame)]
    while (entry := frame.f_back) and entry.f_globals is vars(contextlib) and entry.f_back:
        frame = entry.f_back
        # `async with` takes three more instructions to await the entry.
        if entry.f_code.co_name not in _ENTRIES or not begins_with_statement(frame, back=3):
            break
        places.append(place_of(frame))
    return places


def blocked_places(frame: FrameType | None, task: asyncio.Task[Any] | None) -> list[Place]:
    """Return the frames that cannot go on while `frame` waits, in `task` if there is one."""
    last, places = None, []
    if task is not None:
        # The code that runs the event loop waits only for the task that it passed to the loop.
        callbacks = getattr(task, "_callbacks", None) or ()
        if "_run_until_complete_cb" not in [getattr(it, "__name__", "") for it, _ in callbacks]:
            last = getattr(task.get_coro(), "cr_frame", frame)
    while frame is not None:
        places.append(place_of(frame))
        frame = None if frame is last else frame.f_back
    return places


def iterated_generator(frame: FrameType | None) -> Place | None:
    """Return the async generator of an `async for` that can yield inside `frame`'s new block.

    Any other may serve as a context manager, so what runs at its `yield` counts as the block.
    """
    while frame is not None and (caller := frame.f_back) is not None:
        if frame.f_code.co_flags & inspect.CO_ASYNC_GENERATOR:
            if opcode.opmap["GET_ANEXT"] in _instructions(caller, back=3):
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
