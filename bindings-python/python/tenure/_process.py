"""What each process needs once: its events passed to `logging`, and an orderly exit."""

from __future__ import annotations

import atexit
import contextlib
import logging
import os
import sys
import threading
import time
import traceback
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from . import _native
from ._threads import start_thread
from ._waiting import run, run_async, watch

if TYPE_CHECKING:
    from ._native import Operation

T = TypeVar("T")

logger = logging.getLogger("tenure")
request_logger = logging.getLogger("tenure.request")

# How long the exit waits for `on_lost` and `on_stopping` callbacks that are due, in seconds.
_CALLBACK_TIMEOUT = 2
# How long a fork waits for a log handler, which may itself be waiting for the forking thread.
_FORK_TIMEOUT = 5


def prepare() -> None:
    """Set this process up if it is new, and tell the native module what to log."""
    if os.getpid() not in _processes:
        new = _Process()
        if _processes.setdefault(os.getpid(), new) is new:
            new.start()
    _native.log_debug_events(
        logger.isEnabledFor(logging.DEBUG), request_logger.isEnabledFor(logging.DEBUG)
    )


def request(operation: Operation[T]) -> T:
    """Like `run`, for an operation that may be the first of its process."""
    prepare()
    return run(operation)


async def request_async(operation: Operation[T]) -> T:
    """Like `request`, for a task."""
    prepare()
    return await run_async(operation)


def log(
    level: int, message: str, fields: Mapping[str, object], to: logging.Logger = logger
) -> None:
    """Log a message. A filter or a handler that raises loses only this one."""
    try:
        to.log(level, "%s", message, extra={"tenure": fields})
    except Exception:  # noqa: BLE001 - it comes from the application
        report_failure()


def report_failure() -> None:
    """Print the exception of a callback, filter or handler, as `logging` does for its own."""
    if logging.raiseExceptions and sys.stderr:
        with contextlib.suppress(Exception):
            traceback.print_exc()


def flush_events(timeout: float) -> None:
    """Log the queued events now, unless another thread is logging for more than `timeout`."""
    if _native.has_unlogged_events() and (process := _processes.get(os.getpid())):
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
        self.unlogged: deque[tuple[int, str, list[tuple[str, str]], bool]] = deque()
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
            start_thread("tenure-logging", self.serve)

    def serve(self) -> None:
        while True:
            run(self.events.ready())
            with self.logging:
                # A daemon thread that writes to stderr during finalisation aborts the process.
                if self.exiting:
                    return
                self.unlogged.extend(self.events.take())
                while self.unlogged:
                    try:
                        self.log_next()
                    except BaseException:  # noqa: BLE001 - such as a handler's `sys.exit()`
                        report_failure()
                self.events.mark_logged()

    def flush(self, timeout: float) -> None:
        # The lock is taken inside `try`, because a signal handler can raise right afterwards.
        try:
            if self.logging.acquire(False) or self.logging.acquire(True, timeout):
                self.unlogged.extend(self.events.take())
                while self.unlogged:
                    self.log_next()
                self.events.mark_logged()
        finally:
            try:  # noqa: SIM105 - `suppress` would run Python code, and so signal handlers, first
                self.logging.release()
            except RuntimeError:
                pass

    def log_next(self) -> None:
        level, message, fields, ends_request = self.unlogged.popleft()
        details = "".join(f" {key}={value}" for key, value in fields)
        if ends_request:
            values = {key: int(value) if key.endswith("_ms") else value for key, value in fields}
            log(level, message + details, values, request_logger)
        else:
            log(level, message + details, dict(fields))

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
            message = "the exit waits until a job's success is recorded; Ctrl-C gives up"
            log(logging.WARNING, message, {})
            while self.records:
                time.sleep(0.005)
        except KeyboardInterrupt:
            message = "the period may not have been recorded, so the job may run again"
            log(logging.WARNING, message, {})

    def has_due_callback(self) -> bool:
        return any(is_due() for is_due in self.callbacks.copy().values())


def _pause_logging() -> None:
    """Keep a child from inheriting the lock of a stream that the logging thread is writing to."""
    if process := _processes.get(os.getpid()):
        process.logging.acquire(True, _FORK_TIMEOUT)


def _resume_logging() -> None:
    if process := _processes.get(os.getpid()):
        with contextlib.suppress(RuntimeError):  # The pause timed out.
            process.logging.release()


# By process ID, because some servers fork without running Python's hooks.
_processes: dict[int, _Process] = {}

# This runs before the hook of `logging`, which takes a lock that a handler may need.
if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_pause_logging, after_in_parent=_resume_logging)
