"""Cancels the task of an `async with` block when its lease is lost, or at its time limit."""

from __future__ import annotations

import asyncio
import sys
from typing import Any

from . import _native
from ._frames import Place, is_waiting_in
from ._waiting import watch_in_loop

# How often to look whether a task has returned into its async generator, in seconds.
_GENERATOR_INTERVAL = 0.01


class Canceller:
    """Cancels a task in the way that `asyncio.timeout` does.

    If the block is in an async `generator`, the task is cancelled only while it is inside that.
    Elsewhere, nothing would turn the `CancelledError` into `LeaseLost`.
    """

    def __init__(
        self, task: asyncio.Task[Any], lease: _native.Lease, generator: Place | None
    ) -> None:
        self.task: asyncio.Task[Any] | None = task
        self.generator = generator
        self.cancelled = False
        self.earlier_requests = task.cancelling() if sys.version_info >= (3, 11) else 0
        self.lost = lease.lost()
        self.unwatch = watch_in_loop(self.lost, task.get_loop(), self.notice)
        # If a signal handler's exception prevents the exit, the task must not keep that alive.
        task.add_done_callback(self.forget)

    def notice(self) -> None:
        if self.task is not None and self.lost.result() is not None:
            self.cancel()

    def cancel(self) -> None:
        if self.task is None:
            return
        if self.generator is None or is_waiting_in(self.task, self.generator):
            self.cancelled = self.task.cancel("the lease was lost")
        else:
            self.task.get_loop().call_later(_GENERATOR_INTERVAL, self.cancel)

    def forget(self, task: asyncio.Task[Any]) -> None:
        self.task = None
        self.unwatch()
        self.lost.cancel()  # The release would otherwise wake a thread for nothing.
        task.remove_done_callback(self.forget)

    def stop(self) -> bool:
        """Stop watching, and return whether the loss, and nothing else, has cancelled the task."""
        if (task := self.task) is None:
            return False
        self.forget(task)
        if self.cancelled and sys.version_info >= (3, 11):
            return task.uncancel() <= self.earlier_requests
        return self.cancelled


class TimeLimitCanceller(Canceller):
    """Cancels a task only when `limit` seconds have passed, which is its lease's `at_most`."""

    def __init__(
        self, task: asyncio.Task[Any], lease: _native.Lease, generator: Place | None, limit: float
    ) -> None:
        self.clock = task.get_loop().time
        self.end = self.clock() + limit
        self.timer: asyncio.TimerHandle | None = None
        super().__init__(task, lease, generator)

    def is_due(self) -> bool:
        """Return whether the limit has passed, even if the task has not yielded since."""
        return self.clock() >= self.end

    def notice(self) -> None:
        if self.task is None or (loss := self.lost.result()) is None:
            return
        if loss == _native.Lease.time_limit_loss():
            self.cancel()
        else:  # A lost lease does not report its limit.
            self.timer = self.task.get_loop().call_at(self.end, self.cancel)

    def forget(self, task: asyncio.Task[Any]) -> None:
        super().forget(task)
        if self.timer is not None:
            self.timer.cancel()
