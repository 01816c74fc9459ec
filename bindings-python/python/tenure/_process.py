"""What each process needs once: its events passed to `logging`, and an orderly exit."""

from __future__ import annotations

import atexit
import contextlib
import logging
import os
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, TypeVar

from . import _native
from ._waiting import run, run_async, watch

if TYPE_CHECKING:
    from ._native import Operation

T = TypeVar("T")

logger = logging.getLogger("tenure")

# How long the exit waits for `on_lost` and `on_stopping` callbacks that are due, in seconds.
_CALLBACK_TIMEOUT = 2


def prepare() -> None:
    """Set this process up if it is new, and tell the native module what to log."""
    if os.getpid() not in _processes:
        new = _Process()
        if _processes.setdefault(os.getpid(), new) is new:
            new.start()
    _native.log_debug_events(logger.isEnabledFor(logging.DEBUG))


def request(operation: Operation[T]) -> T:
    """Like `run`, for an operation that may be the first of its process."""
    prepare()
    return run(operation)


async def request_async(operation: Operation[T]) -> T:
    """Like `request`, for a task."""
    prepare()
    return await run_async(operation)


def flush_events(timeout: float) -> None:
    """Log the queued events now, unless another thread is logging for more than `timeout`."""
    process = _processes.get(os.getpid())
    if process is not None:
        process.flush(timeout)


def expect_callback(is_due: Callable[[], object]) -> Callable[[], object]:
    """Delay the exit while `is_due()` is true, until the returned function is called."""
    prepare()
    callbacks, key = _processes[os.getpid()].callbacks, object()
    callbacks[key] = is_due
    return lambda: callbacks.pop(key, None)


@contextlib.contextmanager
def completing(record: Operation[Any]) -> Iterator[None]:
    """If the block's wait for a period's `record` is interrupted, make the exit wait for it."""
    try:
        yield
    except BaseException:
        prepare()
        records = _processes[os.getpid()].records
        records.add(record)
        watch(record, lambda: records.discard(record))
        raise


class _Process:
    """Tenure's thread must never wait for the GIL, so it queues its events for a Python thread."""

    def __init__(self) -> None:
        self.pid = os.getpid()
        self.events = _native.EventQueue()
        self.logging = threading.RLock()
        self.exiting = False
        self.callbacks: dict[object, Callable[[], object]] = {}
        self.records: set[Operation[Any]] = set()

    def start(self) -> None:
        self.events.subscribe()
        atexit.register(self.finish)
        # A child of `multiprocessing` leaves by `os._exit`, which skips `atexit`.
        if util := sys.modules.get("multiprocessing.util"):
            util.Finalize(None, self.finish, exitpriority=0)
        # No thread can start while the interpreter exits. Each release still flushes the events.
        with contextlib.suppress(RuntimeError):
            threading.Thread(target=self.serve, name="tenure-logging", daemon=True).start()

    def serve(self) -> None:
        while True:
            run(self.events.ready())
            with self.logging:
                # A daemon thread that writes to stderr during finalisation aborts the process.
                if self.exiting:
                    return
                self.flush(0)

    def flush(self, timeout: float) -> None:
        if not (self.logging.acquire(False) or self.logging.acquire(True, timeout)):
            return
        try:
            for level, message, fields in self.events.take():
                details = "".join(f" {key}={value}" for key, value in fields)
                logger.log(level, "%s%s", message, details, extra={"tenure": dict(fields)})
        finally:
            self.logging.release()

    def finish(self) -> None:
        """Complete begun records and releases, and due callbacks. Leases in use will expire."""
        if os.getpid() == self.pid:
            self.wait_for_records()
            deadline = time.monotonic() + _CALLBACK_TIMEOUT
            while time.monotonic() < deadline and self.has_due_callback():
                time.sleep(0.005)
            _native.finish_releases()
            self.exiting = True
            self.flush(2)

    def wait_for_records(self) -> None:
        """Wait until each record is written or its retries end, unless Ctrl-C comes first."""
        if not self.records:
            return
        try:
            logger.warning("the exit waits until a job's success is recorded; Ctrl-C gives up")
            while self.records:
                time.sleep(0.005)
        except KeyboardInterrupt:
            logger.warning("the period may not have been recorded, so the job may run again")

    def has_due_callback(self) -> bool:
        return any(is_due() for is_due in self.callbacks.copy().values())


# By process ID, because some servers fork without running Python's hooks.
_processes: dict[int, _Process] = {}
