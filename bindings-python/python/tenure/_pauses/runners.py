"""Runs the two sides and the user's other functions, on threads or in an event loop."""

from __future__ import annotations

import asyncio
import inspect
import queue
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable
from concurrent.futures import Future
from contextvars import copy_context
from typing import Any

from .._process import request
from .._store import Store
from .._waiting import watch
from .side import Side

Work = Callable[[Store], object]

# How long to wait for a side that was abandoned in the middle of a statement, in seconds.
_JOIN_TIMEOUT = 2


class Runner(ABC):
    """Only the director's thread calls its methods."""

    @abstractmethod
    def start(self, index: int, side: Side, work: Work) -> None:
        """Start the function of the first side (0) or of the rival (1)."""

    @abstractmethod
    def call(self, function: Callable[..., object], *arguments: object) -> object:
        """Return the result of one of the user's other functions."""

    @abstractmethod
    def reveal_loss(self, side: Side) -> None:
        """Tell `side` of its loss, and wait until that has taken effect."""

    def cancel(self) -> None:  # noqa: B027
        """Interrupt the sides that are still running, if that is possible."""


class Threads(Runner):
    """Each side keeps its thread for all schedules, and so its thread's database connections.

    Each thread calls `on_end` last.
    """

    def __init__(self, on_end: Callable[[], None] | None) -> None:
        self._on_end = on_end
        self._queues: list[queue.SimpleQueue[tuple[Side, Work] | None]] = []
        self._threads: list[threading.Thread] = []

    def __enter__(self) -> Threads:  # noqa: PYI034 - `Self` needs Python 3.11
        for name in "tenure-testing-A", "tenure-testing-B":
            self._queues.append(queue.SimpleQueue())
            thread = threading.Thread(
                target=_serve, args=[self._queues[-1], self._on_end], name=name, daemon=True
            )
            thread.start()
            self._threads.append(thread)
        return self

    def __exit__(self, *exception: object) -> None:
        for jobs in self._queues:
            jobs.put(None)
        for thread in self._threads:
            thread.join(_JOIN_TIMEOUT)

    def start(self, index: int, side: Side, work: Work) -> None:
        self._queues[index].put((side, work))

    def call(self, function: Callable[..., object], *arguments: object) -> object:
        return _not_awaitable(function(*arguments))

    def reveal_loss(self, side: Side) -> None:
        request(side.native.reveal_loss())


def _serve(
    jobs: queue.SimpleQueue[tuple[Side, Work] | None], on_end: Callable[[], None] | None
) -> None:
    while (job := jobs.get()) is not None:
        copy_context().run(_run_on_thread, *job)

    if on_end is not None:
        on_end()


def _run_on_thread(side: Side, work: Work) -> None:
    side.enter()
    try:
        value = _not_awaitable(work(side.store))
    except BaseException as error:  # noqa: BLE001 - `pytest.fail` raises no `Exception`
        side.raised(error)
    else:
        side.returned(value)


def _not_awaitable(result: object) -> object:
    if inspect.iscoroutine(result):
        result.close()
    if inspect.isawaitable(result):
        raise TypeError("an async function needs `await explore_pauses_async(...)`")
    return result


class Tasks(Runner):
    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._tasks: dict[int, Future[None]] = {}

    def start(self, index: int, side: Side, work: Work) -> None:
        self._tasks[index] = asyncio.run_coroutine_threadsafe(_run_as_task(side, work), self._loop)

    def call(self, function: Callable[..., object], *arguments: object) -> object:
        call = _result_of(function, *arguments)
        return asyncio.run_coroutine_threadsafe(call, self._loop).result()

    def reveal_loss(self, side: Side) -> None:
        # The dispatcher first passes the loss on, so the loop cancels the task before it resumes.
        delivered = threading.Event()
        watch(side.native.reveal_loss(), delivered.set)
        delivered.wait()

    def cancel(self) -> None:
        for task in self._tasks.values():
            task.cancel()


async def _run_as_task(side: Side, work: Work) -> None:
    side.enter()
    side.shared_thread = threading.get_ident()
    try:
        value = await _result_of(work, side.store)
    except BaseException as error:  # noqa: BLE001
        side.raised(error)
    else:
        side.returned(value)


async def _result_of(function: Callable[..., Any], *arguments: object) -> object:
    result = function(*arguments)
    return await result if inspect.isawaitable(result) else result
