"""Turns the statements of a fenced call into steps of the timeline."""

from __future__ import annotations

import contextlib
from collections.abc import Awaitable, Callable, Iterator
from contextvars import ContextVar

from .. import _native
from .._fenced.observer import Claims, Observer
from .own_statement import OwnStatement, Purpose, being_sent
from .side import Side

# The latest call that this thread or task has brought to its commit.
committing: ContextVar[ObservedCall | None] = ContextVar("tenure_testing_commit", default=None)


class Calls:
    """The fenced calls of one schedule.

    `prepare` gets each before its first statement, and whether its client is asynchronous.
    """

    def __init__(self, prepare: Callable[[ObservedCall, bool], Awaitable[None]] | None) -> None:
        self._prepare = prepare
        self._calls: list[ObservedCall] = []

    def observe(self, side: Side, claims: Claims) -> Observer:
        if side.has_ended:
            return Observer()

        call = ObservedCall(side, claims, self._prepare)
        self._calls.append(call)
        return call

    def has_waiter(self) -> bool:
        """Return whether a call is behind one of the other side, in their process's queue."""
        calls = self._calls.copy()
        return any(call.waits_for(other) for call in calls for other in calls)


class ObservedCall(Observer):
    """One fenced call of a side."""

    def __init__(
        self,
        side: Side,
        claims: Claims,
        prepare: Callable[[ObservedCall, bool], Awaitable[None]] | None,
    ) -> None:
        self.side = side
        self.claims = claims
        # What the commit that is due will have done.
        self.commit_step: str | None = None

        numbers = ", ".join(str(token) for _, token in claims)
        self._tokens = f"token {numbers}" if len(claims) == 1 else f"tokens {numbers}"
        self._prepare = prepare
        self._queue: _native.FencedQueue | None = None
        self._turn: _native.FencedTurn | None = None
        self._is_installing = True
        self._is_in_block = False

    @property
    def task(self) -> str:
        """What the current transaction does with the tokens, such as "installs token 2"."""
        return f"{'installs' if self._is_installing else 'checks'} {self._tokens}"

    def waits_for(self, other: ObservedCall) -> bool:
        is_waiting = self._queue is not None and self._turn is None and not self.side.has_ended
        is_ahead = other._turn is not None and not other._turn.has_ended
        is_same_queue = self._queue and other._queue and self._queue.id == other._queue.id
        return bool(is_waiting and is_ahead and is_same_queue) and other.side != self.side

    async def starting(self, queue: _native.FencedQueue, is_async: bool) -> None:
        if self._prepare is not None:
            await self._prepare(self, is_async)
        self._queue = queue

    def got_turn(self, turn: _native.FencedTurn) -> None:
        self._turn = turn

    @contextlib.contextmanager
    def sending(self, statement: str) -> Iterator[None]:
        previous = being_sent.set(self._describe(statement))
        try:
            yield
        finally:
            being_sent.reset(previous)

    def decided(self, action: str, detail: str) -> None:
        if action == "begin":
            self._is_installing = detail == "install"
        elif action == "commit_install":
            self._expect_commit(f"installs {self._tokens}")
        elif action == "run_block":
            self.side.native.report_step("is admitted")
            self._is_in_block = True
        elif action == "commit":
            self._expect_commit("commits")
        elif action == "end" and detail == "stale":
            self.side.native.report_step("is rejected")

    def committed(self) -> None:
        if self.commit_step is not None:
            self.side.native.report_step(self.commit_step)
            self.commit_step = None

    def _expect_commit(self, step: str) -> None:
        self.commit_step = step
        committing.set(self)

    def _describe(self, text: str) -> OwnStatement:
        if self._is_in_block:
            return OwnStatement(text, Purpose.END_BLOCK, "the statement that ends the block")
        if "INSERT INTO tenure_" in text:
            return OwnStatement(text, Purpose.LOCK_FENCE, f"the statement that {self.task}")

        purpose = Purpose.LIMIT_WAIT if "tenure.own_lock_timeout" in text else Purpose.OTHER
        return OwnStatement(text, purpose, f"a statement of the transaction that {self.task}")
