"""Waits for the native module's operations, from threads, asyncio tasks and greenlets.

No thread of the native module ever calls Python. A waiting thread is parked without the GIL.
Every other wait goes through one dispatcher thread, which the native module wakes by a socket.
"""

from __future__ import annotations

import _socket
import asyncio
import contextlib
import itertools
import math
import os
import socket
import threading
import time
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, TypeVar

from . import _native
from ._threads import has_greenlets, is_gevent_worker, start_thread

if TYPE_CHECKING:
    from ._native import Operation

T = TypeVar("T")

# How long a wait in one of gevent's real threads keeps that thread's greenlets from running.
_WORKER_SLICE = 0.02
# How often a wait looks at a condition that cannot wake it, in seconds.
_CONDITION_SLICE = 0.25


def run(operation: Operation[T]) -> T:
    """Return the result of `operation`. An interrupted wait cancels it."""
    try:
        wait(operation)
        return operation.result()
    finally:
        operation.cancel()


async def run_async(operation: Operation[T]) -> T:
    """Like `run`, for a task.

    The result stays in the operation until the task has resumed, so a cancellation that races
    with a grant releases the lease.
    """
    try:
        await wait_async(operation)
        return operation.result()
    finally:
        operation.cancel()


def wait(operation: Operation[Any], timeout: float | None = None) -> bool:
    """Wait for `operation`, and return whether it has completed."""
    if not has_greenlets():
        return operation.wait(timeout, threading.get_ident() == _main_thread)
    if is_gevent_worker():
        return _wait_in_slices(operation, math.inf if timeout is None else timeout)
    # gevent has replaced threads with greenlets, and parking one would stop them all.
    done = threading.Event()
    unwatch = watch(operation, done.set)
    try:
        return done.wait(None if timeout is None else min(timeout, threading.TIMEOUT_MAX))
    finally:
        unwatch()


def _wait_in_slices(operation: Operation[Any], timeout: float) -> bool:
    deadline = time.monotonic() + timeout
    while not operation.wait(min(timeout, _WORKER_SLICE), False):
        if (timeout := deadline - time.monotonic()) <= 0:
            return False
        time.sleep(0.001)
    return True


async def wait_async(operation: Operation[Any], timeout: float | None = None) -> bool:
    """Like `wait`, for a task."""
    loop = asyncio.get_running_loop()
    outcome: asyncio.Future[bool] = loop.create_future()

    def settle(completed: bool = True) -> None:
        if not outcome.done():
            outcome.set_result(completed)

    unwatch = watch_in_loop(operation, loop, settle)
    timer = None if timeout is None else loop.call_later(timeout, settle, False)
    try:
        return await outcome
    finally:
        unwatch()
        if timer is not None:
            timer.cancel()


def wait_unless(
    operation: Operation[Any], timeout: float | None, is_over: Callable[[], bool]
) -> bool:
    """Like `wait`, but also return true soon after `is_over()` has become true."""
    for limit in _slices(timeout):
        if is_over() or wait(operation, limit):
            return True
    return is_over()


async def wait_unless_async(
    operation: Operation[Any], timeout: float | None, is_over: Callable[[], bool]
) -> bool:
    """Like `wait_unless`, for a task."""
    for limit in _slices(timeout):
        if is_over() or await wait_async(operation, limit):
            return True
    return is_over()


def _slices(timeout: float | None) -> Iterator[float]:
    """Yield the limits of at least one wait, until `timeout` has passed."""
    left = math.inf if timeout is None else timeout
    deadline = time.monotonic() + left
    yield min(left, _CONDITION_SLICE)
    while (left := deadline - time.monotonic()) > 0:
        yield min(left, _CONDITION_SLICE)


def watch(operation: Operation[Any], callback: Callable[[], None]) -> Callable[[], object]:
    """Call `callback`, which must not block, once `operation` has completed.

    Returns a function that ends the watch.
    """
    dispatcher = _dispatchers.get((os.getpid(), is_gevent_worker())) or _Dispatcher.start()
    key = next(dispatcher.keys)
    dispatcher.watches[key] = (operation, callback)
    dispatcher.advance(key)
    return lambda: dispatcher.watches.pop(key, None)


def watch_in_loop(
    operation: Operation[Any], loop: asyncio.AbstractEventLoop, callback: Callable[[], None]
) -> Callable[[], object]:
    """Like `watch`, with a callback that runs in `loop`."""

    def schedule() -> None:
        try:
            loop.call_soon_threadsafe(callback)
        except RuntimeError:  # The loop is closed, so nothing will take the result.
            operation.cancel()

    return watch(operation, schedule)


def _unpatched_pair() -> tuple[_socket.socket, _socket.socket]:
    """Return sockets of `_socket`, which gevent does not patch. Its own work in one thread only."""
    if hasattr(_socket, "socketpair"):
        return _socket.socketpair()
    # Windows has no such system call, and `socket` emulates it.
    one, other = socket.socketpair()
    return _socket.socket(fileno=one.detach()), _socket.socket(fileno=other.detach())


class _Dispatcher:
    """The watches of one process, and the thread that advances them."""

    def __init__(self) -> None:
        self.pid = os.getpid()
        self.keys = itertools.count()
        self.watches: dict[int, tuple[Operation[Any], Callable[[], None]]] = {}
        self.for_workers = is_gevent_worker()
        self.reader, writer = _unpatched_pair() if self.for_workers else socket.socketpair()
        self.reader.settimeout(None)  # whatever `socket.setdefaulttimeout` says
        writer.setblocking(False)
        self.mailbox = _native.Mailbox(writer.detach())

    @classmethod
    def start(cls) -> _Dispatcher:
        """Return this process's dispatcher. It takes no lock, which a fork could leave locked."""
        new = cls()
        start_thread("tenure-dispatcher", new.serve)
        # If another thread was first, closing the mailbox ends the thread that was just started.
        current = _dispatchers.setdefault((new.pid, new.for_workers), new)
        if current is not new:
            del new.mailbox
        return current

    def serve(self) -> None:
        with contextlib.closing(self.reader):
            while self.reader.recv(1, socket.MSG_PEEK):
                # A greenlet survives a fork. It must not consume its parent's wake-ups, and must
                # not end either, because `threading` has forgotten it.
                if os.getpid() != self.pid:
                    threading.Event().wait()
                self.reader.recv(64)
                for key in self.mailbox.take():
                    self.advance(key)

    def advance(self, key: int) -> None:
        watched = self.watches.get(key)
        if watched and watched[0].poll(self.mailbox, key) and self.watches.pop(key, None):
            watched[1]()


# By process ID and `is_gevent_worker`. A forked child leaves those of its ancestors alone.
_dispatchers: dict[tuple[int, bool], _Dispatcher] = {}

# The ID of the thread that runs signal handlers.
_main_thread = threading.main_thread().ident


def _become_main_thread() -> None:
    global _main_thread
    _main_thread = threading.get_ident()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_become_main_thread)
