"""Runs the asynchronous calls on one client in order, because their statements share settings."""

from __future__ import annotations

import asyncio
import contextlib
from collections import deque
from collections.abc import Iterator


class _Queue:
    def __init__(self) -> None:
        # Each call's future is done at its turn. The first call is running.
        self.calls: deque[asyncio.Future[None]] = deque()
        # Done while the running call waits for another session.
        self.blocked = _new_future()


# The key is the `id` of a client that has calls.
_queues: dict[int, _Queue] = {}


class Turn:
    """The place of one call."""

    def __init__(self, queue: _Queue, start: asyncio.Future[None]) -> None:
        self._queue = queue
        self._start = start

    async def wait(self, limit: float | None) -> bool:
        """Return whether the turn has come.

        The limit applies only behind a call that waits, so that tries of free locks all succeed.
        """
        if not self._start.done():
            await asyncio.wait([self._start], timeout=limit)
        if not self._start.done():
            events = [self._start, self._queue.blocked]
            await asyncio.wait(events, return_when=asyncio.FIRST_COMPLETED)
        return self._start.done()

    def report_blocked(self) -> None:
        """Tell the later calls that this one waits for another session."""
        _finish(self._queue.blocked)


@contextlib.contextmanager
def turn_on(client: object) -> Iterator[Turn]:
    """Keep a place behind the earlier calls on `client`."""
    queue = _queues.setdefault(id(client), _Queue())
    start = _new_future()
    queue.calls.append(start)
    _finish(queue.calls[0])
    try:
        yield Turn(queue, start)
    finally:
        queue.calls.remove(start)
        if start.done() and queue.blocked.done():
            queue.blocked = _new_future()

        if queue.calls:
            _finish(queue.calls[0])
        else:
            del _queues[id(client)]


def _new_future() -> asyncio.Future[None]:
    return asyncio.get_running_loop().create_future()


def _finish(future: asyncio.Future[None]) -> None:
    if not future.done():
        future.set_result(None)
