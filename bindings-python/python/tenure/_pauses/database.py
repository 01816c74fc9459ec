"""What the argument `database` does, on any client: points, blocking and the fences' rows."""

from __future__ import annotations

import asyncio
import contextlib
import re
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator

from .._errors import Unsupported
from .._fenced.database import server_of
from .fence_rows import FenceRows
from .own_connection import OwnConnection
from .own_statement import Purpose, being_sent
from .servers import SERVERS, Server
from .side import Side, current_side
from .steps import ObservedCall, committing

# How long a side sleeps before it looks again whether SQLite's file is free, in seconds.
_POLL_INTERVAL = 0.001

# In SQLite a commit can also wait for a reader, which only the time shows. In seconds.
_SQLITE_BLOCKED_AFTER = 0.5

# Django sends this as a statement on SQLite. The next statement's point follows at once.
_BEGIN = re.compile(r"BEGIN( DEFERRED| IMMEDIATE| EXCLUSIVE)?", re.IGNORECASE)


class Database(ABC):
    """The application's database, for the length of one exploration.

    The hooks are written once, as coroutines. On a blocking client they never suspend.
    """

    is_async = False

    def __init__(self, vendor: str) -> None:
        try:
            self._kind = server_of(vendor)
        except Unsupported:
            message = f"database must be PostgreSQL, MySQL or SQLite, not {vendor}"
            raise Unsupported(message) from None

        self.blocked_after = _SQLITE_BLOCKED_AFTER if self._kind == "sqlite" else None
        self._server: Server | None = None
        self._fences = FenceRows(self._remove_fence)
        self._sides: list[Side] = []
        # For each side that waits in a hook, whether it may go on.
        self._waits: list[Callable[[], bool]] = []
        # Until then the work may be using another client, and a point would hide that.
        self._has_seen_fenced_call = False

    @contextlib.contextmanager
    def opened(self) -> Iterator[None]:
        """Connect and add the hooks, until the context ends."""
        with contextlib.closing(self._own_connection()) as own, self._hooked():
            self._server = SERVERS[self._kind](own)
            try:
                yield
            finally:
                self._server = None

    def begin_schedule(self, sides: list[Side]) -> None:
        """Prepare for the sides, after `setup` has run."""
        self._sides = sides
        self._fences = FenceRows(self._remove_fence)

    def running_side(self) -> contextlib.AbstractContextManager[None]:
        """Return the context in which a side's thread calls the side's function."""
        return contextlib.nullcontext()

    def end_thread(self) -> None:  # noqa: B027
        """Clean up on a side's thread, before that ends."""

    def is_blocked(self) -> bool:
        if self._has_pool_waiter() or not all(may_go_on() for may_go_on in self._waits.copy()):
            return True
        return self._server is not None and self._server.has_waiter()

    def use_fences(self, names: Iterable[bytes]) -> None:
        self._fences.prepare(names)

    async def before_fenced_call(self, call: ObservedCall, is_async: bool) -> None:
        side = call.side
        names = [name for name, _ in call.claims]
        if self._has_seen_fenced_call:
            await side.pass_point(f"before it {call.task}", is_own=True, is_async=is_async)

        def may_go_on() -> bool:
            # If no other side has locked SQLite's file, this one has, and the call will fail.
            others = [it for it in self._sides if it != side and it.has_started]
            return self._fences.prepare(names) or all(it.has_ended for it in others)

        await self._wait_until(may_go_on, side, is_async)

    async def before_statement(self, statement: str, driver: object) -> None:
        """The hook before a statement on the driver's connection `driver`."""
        side, server, own = current_side.get(), self._server, being_sent.get()
        if side is None or server is None:
            return

        if own is not None:
            self._has_seen_fenced_call = True
            if own.purpose is Purpose.END_BLOCK:
                await self._point("before the commit", is_own=True)
        elif not _BEGIN.fullmatch(statement):
            await self._point(f"before {statement}", is_own=False)

        await self._wait_until(lambda: not server.must_wait(statement, driver), side, self.is_async)
        self._fences.prepare()
        server.note_statement(side, statement, driver)

    async def after_statement(self, statement: str) -> None:
        own = being_sent.get()
        if own is None and not _BEGIN.fullmatch(statement):
            await self._point(f"after {statement}", is_own=False)
        elif own is not None and own.purpose is Purpose.LOCK_FENCE:
            await self._point(f"after {own.description}", is_own=True)

    async def after_commit(self) -> None:
        side, call = current_side.get(), committing.get()
        if call is not None and (step := call.commit_step) is not None:
            call.committed()
            await self._point(f"after it {step}", is_own=True)
        elif side is not None:
            side.native.report_step("commits")
            await self._point("after it commits", is_own=True)

    @abstractmethod
    def _own_connection(self) -> OwnConnection: ...

    @abstractmethod
    def _hooked(self) -> contextlib.AbstractContextManager[None]:
        """Return the context in which the client calls the hooks."""

    @abstractmethod
    def _has_pool_waiter(self) -> bool:
        """Return whether something waits for a connection that only a side can give back."""

    async def _point(self, label: str, *, is_own: bool) -> None:
        if (side := current_side.get()) is not None:
            await side.pass_point(label, is_own=is_own, is_async=self.is_async)

    async def _wait_until(self, may_go_on: Callable[[], bool], side: Side, is_async: bool) -> None:
        """Wait, and count as blocked meanwhile."""
        if may_go_on():
            return

        self._waits.append(may_go_on)
        try:
            while not may_go_on():
                side.raise_if_abandoned()
                if is_async:
                    await asyncio.sleep(_POLL_INTERVAL)
                else:
                    time.sleep(_POLL_INTERVAL)  # noqa: ASYNC251 - there is no event loop
        finally:
            self._waits.remove(may_go_on)

    def _remove_fence(self, name: bytes) -> bool:
        server = self._server
        return server is None or server.remove_fence(name)
