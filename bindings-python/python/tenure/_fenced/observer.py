"""Lets `tenure.testing` follow the steps of a fenced call."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from contextvars import ContextVar

from .. import _native

Claims = list[tuple[bytes, int]]


class Observer:
    """Follows one call. This class ignores every step."""

    async def starting(self, queue: _native.FencedQueue, is_async: bool) -> None:
        """The call is about to join `queue`. This may suspend only if the client `is_async`."""

    def got_turn(self, turn: _native.FencedTurn) -> None:
        """The call has stopped waiting in its queue."""

    def sending(self, statement: str) -> AbstractContextManager[None]:
        """Return the context in which the call sends one of its own statements."""
        return nullcontext()

    def decided(self, action: str, detail: str) -> None:
        """The machine has chosen an action. Only a transaction's first statement is reported."""

    def committed(self) -> None:
        """A transaction has committed. This may be called more than once for it."""


# Returns the observer for a call with these claims.
observing: ContextVar[Callable[[Claims], Observer]] = ContextVar(
    "tenure_fenced_observing", default=lambda _: Observer()
)
