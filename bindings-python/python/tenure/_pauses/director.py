"""Carries out the actions of an exploration."""

from __future__ import annotations

import asyncio
import logging
import traceback
from collections.abc import Callable
from typing import NamedTuple, Optional

from .. import _native
from .._arguments import Duration, seconds
from .._errors import InvalidArgument
from .._process import flush_events, logger
from .._waiting import wait
from .outcome import ExplorationError, Outcome, Report, describe_error
from .runners import Runner, Work
from .side import Side

_MAX_LIMIT = 2**32 - 1

# How long to wait for the log's last events, in seconds.
_FLUSH_TIMEOUT = 1


class Callbacks(NamedTuple):
    setup: Callable[[], object]
    work: Work
    check: Callable[[Outcome, Outcome], object]
    rival: Work
    is_blocked: Optional[Callable[[], object]]

    @classmethod
    def of(
        cls,
        setup: Callable[[], object],
        work: Work,
        check: Callable[[Outcome, Outcome], object],
        rival: Work | None,
        is_blocked: Callable[[], object] | None,
    ) -> Callbacks:
        callbacks = cls(setup, work, check, work if rival is None else rival, is_blocked)

        for name, function in callbacks._asdict().items():
            is_left_out = name == "is_blocked" and function is None
            if not (callable(function) or is_left_out):
                raise TypeError(f"{name} must be a function, not {type(function).__name__}")
        return callbacks


def new_explorer(
    callbacks: Callbacks,
    blocked_after: Duration | None,
    replay: str | None,
    max_schedules: int | None,
    timeout: Duration | None,
) -> _native.Explorer:
    if max_schedules is not None and not 0 < max_schedules <= _MAX_LIMIT:
        raise InvalidArgument(f"max_schedules must be from 1 to {_MAX_LIMIT}, not {max_schedules}")

    return _native.Explorer(
        replay,
        max_schedules,
        seconds("timeout", timeout),
        seconds("blocked_after", blocked_after),
        callbacks.is_blocked is not None,
    )


class Director:
    def __init__(self, explorer: _native.Explorer, callbacks: Callbacks, runner: Runner) -> None:
        self._explorer = explorer
        self._callbacks = callbacks
        self._runner = runner
        self._sides: list[Side] = []
        self._check_error: BaseException | None = None
        self._is_stopped = False

    def run(self) -> Report:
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

            flush_events(_FLUSH_TIMEOUT)
            logger.removeFilter(log_filter)

    def stop(self) -> None:
        """Make `run` end soon. Any thread may call this."""
        self._is_stopped = True

    def _perform(self, action: _native.ExplorerAction) -> None:
        if action.kind == "setup":
            self._sides = [Side(native) for native in self._explorer.new_participants()]
            self._runner.call(self._callbacks.setup)
        elif action.kind == "start":
            work = self._callbacks.rival if action.side else self._callbacks.work
            self._runner.start(action.side, self._sides[action.side], work)
        elif action.kind == "resume":
            self._sides[action.side].resume()
        elif action.kind == "expire":
            self._sides[0].native.expire()
        elif action.kind == "reveal_loss":
            self._runner.reveal_loss(self._sides[0])
        elif action.kind == "wait":
            self._wait(action.seconds)
        elif action.kind == "ask_if_blocked" and self._callbacks.is_blocked is not None:
            self._explorer.answered(_to_answer(self._runner.call(self._callbacks.is_blocked)))
        elif action.kind == "check":
            self._check()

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
        return fields.get("cause") != "session_lost"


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
