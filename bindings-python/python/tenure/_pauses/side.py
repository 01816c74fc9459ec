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
from .._connection import StandIn, find_stand_in
from .._fenced.database import complete
from .._process import request
from .._store import Store
from .outcome import Outcome, describe_error, describe_value, encodable, kind_of
from .own_statement import Purpose, being_sent

# It is no address of a memory store, in which `lose` would look for the lock in vain.
_ADDRESS = "exploration://"

_WOULD_BLOCK = (
    "checkpoint() would block both sides: use `await checkpoint_async()`, and an asynchronous "
    "database client"
)

current_side: ContextVar[Side | None] = ContextVar("tenure_testing_side", default=None)


class Abandoned(BaseException):
    """Ends a side that is still running after its exploration has failed."""


class Side:
    """`on_grants` gets the names that the side holds, before it can use a new one."""

    def __init__(
        self,
        native: _native.Participant,
        on_grants: Callable[[list[bytes]], None],
        exploration_ended: threading.Event,
    ) -> None:
        self.native = native
        self._connection = StandIn(
            _ADDRESS, request(native.connect()), lambda: on_grants(native.held_names())
        )
        self.store = Store(self._connection)
        self.has_started = False
        self.has_ended = False
        self.outcome: Outcome | None = None
        self.unexpected_error: BaseException | None = None
        # The thread of the event loop that both sides share, if they are tasks.
        self.shared_thread: int | None = None

        self._lock = threading.Lock()
        # The function that resumes each waiting checkpoint, oldest first.
        self._waiters: deque[Callable[[], None]] = deque()
        self._exploration_ended = exploration_ended
        self._is_abandoned = False

    def enter(self) -> None:
        """Make the calling thread or task this side."""
        self.has_started = True
        current_side.set(self)
        find_stand_in.set(self._stand_in)

    async def pass_point(self, label: str, *, is_own: bool, is_async: bool) -> None:
        """Wait until the side may pass a point. This suspends only if `is_async`.

        A point `is_own` if it is at one of Tenure's statements.
        """
        if is_async:
            await self._wait_in_task(encodable(label), is_own)
        else:
            self._wait_on_thread(encodable(label), is_own)
        self.raise_if_abandoned()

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
        self._is_abandoned = not self.has_ended
        self._end(None, "")

    def _stand_in(self) -> StandIn | None:
        """A thread or task that the side has left behind gets the real stores back in the end."""
        is_released = self._exploration_ended.is_set() and not self._is_abandoned
        return None if is_released else self._connection

    def _wait_on_thread(self, label: str, is_own: bool) -> None:
        if self.shared_thread == threading.get_ident():
            raise RuntimeError(_WOULD_BLOCK)

        resumed = threading.Event()
        if not self._reach(label, is_own, resumed.set):
            resumed.wait()

    async def _wait_in_task(self, label: str, is_own: bool) -> None:
        loop, resumed = asyncio.get_running_loop(), asyncio.Event()

        def resume() -> None:
            with contextlib.suppress(RuntimeError):  # The loop is closed, so nothing waits.
                loop.call_soon_threadsafe(resumed.set)

        if not self._reach(label, is_own, resume):
            await resumed.wait()

    def _reach(self, label: str, is_own: bool, resume: Callable[[], None]) -> bool:
        """Return whether the caller may go on at once. Otherwise it waits until `resume`."""
        with self._lock:
            may_pass = self.native.reach(label, is_own)
            if not may_pass:
                self._waiters.append(resume)
        return may_pass

    def _end(self, kind: str | None, text: str) -> None:
        with self._lock:
            self.has_ended = True
            self.native.end(kind, text)
            while self._waiters:
                self._waiters.popleft()()


def checkpoint(label: Optional[str] = None) -> None:
    """Mark a point at which `explore_pauses` pauses the calling function.

    `label` names the point in a failure's timeline. The default is the caller's file and line.
    Outside of an exploration this does nothing, and so it does in a thread that the function has
    started without its context.
    """
    if (side := _side_to_pause()) is not None:
        text, is_own = _to_point(label)
        complete(side.pass_point(text, is_own=is_own, is_async=False))


async def checkpoint_async(label: Optional[str] = None) -> None:
    """Like `checkpoint`, for asyncio."""
    if (side := _side_to_pause()) is not None:
        text, is_own = _to_point(label)
        await side.pass_point(text, is_own=is_own, is_async=True)


def _side_to_pause() -> Side | None:
    """Return the caller's side, unless a checkpoint is no point here."""
    statement = being_sent.get()
    if statement is not None and statement.purpose is Purpose.LIMIT_WAIT:
        return None
    return current_side.get()


def _to_point(label: str | None) -> tuple[str, bool]:
    """Return a checkpoint's label, and whether a hook has put Tenure's own SQL into it."""
    if label is None:
        caller = sys._getframe(2)
        return f"{os.path.basename(caller.f_code.co_filename)}:{caller.f_lineno}", False

    statement = being_sent.get()
    described = None if statement is None else statement.replace_in(str(label))
    return (str(label), False) if described is None else (described, True)
