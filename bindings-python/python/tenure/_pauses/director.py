"""Carries out the actions of an exploration."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import logging
import threading
import traceback

from .. import _native
from .._fenced.observer import observing
from .._process import flush_events, logger
from .._store import Store
from .._waiting import wait
from .arguments import Callbacks
from .database import Database
from .outcome import ExplorationError, Report, describe_error
from .runners import Runner
from .side import Side, current_side
from .steps import Calls

# How long to wait for the log's last events, in seconds.
_FLUSH_TIMEOUT = 1

# A lock's own `fenced` logs this instead of raising it.
_LOSS_AFTER_COMMIT = "has committed, but the lease was lost"


class Director:
    def __init__(
        self,
        explorer: _native.Explorer,
        callbacks: Callbacks,
        database: Database | None,
        runner: Runner,
    ) -> None:
        self._explorer = explorer
        self._callbacks = callbacks
        self._database = database
        self._runner = runner
        self._sides: list[Side] = []
        self._calls = Calls(None)
        self._check_error: BaseException | None = None
        self._is_stopped = False
        self._ended = threading.Event()

    def run(self) -> Report:
        __tracebackhide__ = True
        with self._database.opened() if self._database else contextlib.nullcontext():
            return self._explore()

    def stop(self) -> None:
        """Make `run` end soon. Any thread may call this."""
        self._is_stopped = True

    def _explore(self) -> Report:
        __tracebackhide__ = True
        log_filter = _WithoutPlannedLosses()
        logger.addFilter(log_filter)

        try:
            while not self._is_stopped:
                action = self._explorer.next_action()
                if action.kind == "pass":
                    return Report(action.schedules, action.blocked)
                if action.kind == "fail":
                    raise self._failure(action)
                self._perform(action)
            raise asyncio.CancelledError
        finally:
            for side in self._sides:
                side.abandon()
            self._runner.cancel()
            self._ended.set()

            flush_events(_FLUSH_TIMEOUT)
            logger.removeFilter(log_filter)

    def _perform(self, action: _native.ExplorerAction) -> None:
        if action.kind == "setup":
            self._set_up()
        elif action.kind == "start":
            self._start(action.side)
        elif action.kind == "resume":
            self._sides[action.side].resume()
        elif action.kind == "expire":
            self._sides[0].native.expire()
        elif action.kind == "reveal_loss":
            self._runner.reveal_loss(self._sides[0])
        elif action.kind == "wait":
            self._wait(action.seconds)
        elif action.kind == "ask_if_blocked":
            self._explorer.answered(self._is_blocked())
        elif action.kind == "check":
            self._check()

    def _set_up(self) -> None:
        participants = self._explorer.new_participants()
        self._sides = [Side(native, self._use_fences, self._ended) for native in participants]
        self._calls = Calls(self._database.before_fenced_call if self._database else None)

        self._runner.call(self._callbacks.setup)
        if self._database:
            self._database.begin_schedule(self._sides)

    def _start(self, index: int) -> None:
        side = self._sides[index]
        work = self._callbacks.rival if index else self._callbacks.work

        def run(store: Store) -> object:
            observing.set(functools.partial(self._calls.observe, side))
            with self._database.running_side() if self._database else contextlib.nullcontext():
                return work(store)

        self._runner.start(index, side, run)

    def _use_fences(self, names: list[bytes]) -> None:
        if self._database:
            self._database.use_fences(names)

    def _is_blocked(self) -> bool:
        is_blocked = self._callbacks.is_blocked
        if is_blocked is not None and _to_answer(self._runner.call(is_blocked)):
            return True
        return self._calls.has_waiter() or bool(self._database and self._database.is_blocked())

    def _wait(self, limit: float) -> None:
        reported = self._explorer.reported()
        try:
            wait(reported, limit)
        finally:
            reported.cancel()

    def _check(self) -> None:
        outcomes = [side.outcome for side in self._sides]
        try:
            result = self._runner.call(self._callbacks.check, *outcomes)
        except (KeyboardInterrupt, SystemExit):
            raise
        except BaseException as error:  # noqa: BLE001 - `pytest.fail` raises no `Exception`
            self._check_error = error
            self._explorer.check_failed(_describe_assertion(error))
            return

        if result is not None and not result:
            self._explorer.check_failed(f"it returned {result!r}")

    def _failure(self, action: _native.ExplorerAction) -> ExplorationError:
        failure = ExplorationError(action.message)
        failure.replay = action.replay

        errors = [self._check_error, *(side.unexpected_error for side in self._sides)]
        failure.__cause__ = next((error for error in errors if error is not None), None)
        return failure


class _WithoutPlannedLosses(logging.Filter):
    """Half of all schedules would log an error, which would bury a failure's timeline."""

    def filter(self, record: logging.LogRecord) -> bool:
        fields: dict[str, str] = getattr(record, "tenure", {})
        if fields.get("cause") == "session_lost":
            return False
        return current_side.get() is None or _LOSS_AFTER_COMMIT not in record.getMessage()


def _to_answer(result: object) -> bool:
    """A row is true whatever it holds, and would make every schedule count as blocked."""
    if not isinstance(result, int):
        raise TypeError(f"is_blocked must return a bool, not {type(result).__name__}")
    return bool(result)


def _describe_assertion(error: BaseException) -> str:
    """Outside of pytest, a bare `assert` has no message, so its line stands in."""
    if str(error):
        return describe_error(error)
    line = traceback.extract_tb(error.__traceback__)[-1].line
    return describe_error(error) + (f": {line}" if line else "")
