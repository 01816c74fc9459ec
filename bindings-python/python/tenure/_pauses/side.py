"""One side in one run, and the points at which it can be paused."""

from __future__ import annotations

import asyncio
import contextlib
import os
import sys
import threading
from collections import deque
from collections.abc import Callable
from contextvars import ContextVar
from typing import Optional

from .. import _native
from .._connection import Connection
from .._process import request
from .._store import Store
from .outcome import Outcome, describe_error, describe_value, encodable, kind_of

# It is no address of a memory store, in which `lose` would look for the lock in vain.
_ADDRESS = "exploration://"

current_side: ContextVar[Side | None] = ContextVar("tenure_testing_side", default=None)


class Abandoned(BaseException):
    """Ends a side that is still running after its exploration has failed."""


class Side:
    def __init__(self, native: _native.Participant) -> None:
        self.native = native
        self.store = Store(Connection(_ADDRESS, request(native.connect())))
        self.outcome: Outcome | None = None
        self.unexpected_error: BaseException | None = None
        # The thread of the event loop that both sides share, if they are tasks.
        self.shared_thread: int | None = None

        self._lock = threading.Lock()
        # The function that resumes each waiting checkpoint, oldest first.
        self._waiters: deque[Callable[[], None]] = deque()
        self._has_ended = False
        self._is_abandoned = False

    def reach(self, label: str, resume: Callable[[], None]) -> bool:
        """Return whether the caller may go on at once. Otherwise it waits until `resume`."""
        with self._lock:
            may_pass = self.native.reach(label)
            if not may_pass:
                self._waiters.append(resume)
        return may_pass

    def resume(self) -> None:
        with self._lock:
            if self._waiters:
                self._waiters.popleft()()

    def raise_if_abandoned(self) -> None:
        if self._is_abandoned:
            raise Abandoned

    def returned(self, value: object) -> None:
        self.outcome = Outcome("returned", value)
        self._end(self.outcome.kind, describe_value(value))

    def raised(self, error: BaseException) -> None:
        kind = kind_of(error)
        if kind is not None:
            self.outcome = Outcome(kind, error=error)
        elif not self._is_abandoned:
            self.unexpected_error = error
        self._end(kind, describe_error(error))

    def abandon(self) -> None:
        """Free the side's locks, and have its next checkpoint raise, unless it has ended."""
        self._is_abandoned = not self._has_ended
        self._end(None, "")

    def _end(self, kind: str | None, text: str) -> None:
        with self._lock:
            self._has_ended = True
            self.native.end(kind, text)
            while self._waiters:
                self._waiters.popleft()()


def checkpoint(label: Optional[str] = None) -> None:
    """Mark a point at which `explore_pauses` pauses the calling function.

    `label` names the point in a failure's timeline. The default is the caller's file and line.
    Outside of an exploration this does nothing, and so it does in a thread that the function has
    started without its context.
    """
    side = current_side.get()
    if side is None:
        return
    if side.shared_thread == threading.get_ident():
        raise RuntimeError("checkpoint() would block both sides: use `await checkpoint_async()`")

    resumed = threading.Event()
    if not side.reach(_label_or_caller(label), resumed.set):
        resumed.wait()
    side.raise_if_abandoned()


async def checkpoint_async(label: Optional[str] = None) -> None:
    """Like `checkpoint`, for asyncio."""
    side = current_side.get()
    if side is None:
        return

    loop, resumed = asyncio.get_running_loop(), asyncio.Event()

    def resume() -> None:
        with contextlib.suppress(RuntimeError):  # The loop is closed, so nothing waits.
            loop.call_soon_threadsafe(resumed.set)

    if not side.reach(_label_or_caller(label), resume):
        await resumed.wait()
    side.raise_if_abandoned()


def _label_or_caller(label: str | None) -> str:
    if label is not None:
        return encodable(str(label))

    caller = sys._getframe(2)
    return encodable(f"{os.path.basename(caller.f_code.co_filename)}:{caller.f_lineno}")
