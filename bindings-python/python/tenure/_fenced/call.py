"""One fenced call: it waits for its turn, and runs the dialect's steps on the client."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator, Callable, Iterator
from contextvars import ContextVar
from enum import Enum, auto
from typing import NamedTuple, Optional

from .. import _native
from .._arguments import decode
from .._errors import CommitUnknown, FenceTimeout, NotInitialised, StaleToken
from .._waiting import wait, wait_async
from .database import Address, Database, is_autocommit
from .observer import observing

_FAILURES: dict[str, type[Exception]] = {
    "stale": StaleToken,
    "timeout": FenceTimeout,
    "not_initialised": NotInitialised,
}

# SQLite's `BEGIN IMMEDIATE` waits by the application's timeout, which may be 0.
_PAUSE_AFTER_FAILED_BEGIN = 0.01

# The turns that this thread or task has taken, or inherited from the block that started it.
_turns: ContextVar[tuple[tuple[_native.FencedQueue, _native.FencedTurn], ...]] = ContextVar(
    "tenure_fenced_turns", default=()
)


Queues = dict[Address, _native.FencedQueue]


class Holder(NamedTuple):
    """What a call needs from its lease."""

    # The name and the token of each fence, sorted by name.
    claims: list[tuple[bytes, int]]
    ttl: float
    check: Callable[[], None]
    queues: Queues


class Options(NamedTuple):
    isolation: Optional[str]
    timeout: float
    idle_timeout: Optional[float]


class _Step(NamedTuple):
    """The dialect's next action. A failure's `values` are its kind and the index of its claim."""

    action: str
    text: str
    values: list[str]


class _Phase(Enum):
    CHECKING = auto()
    IN_BLOCK = auto()
    COMMITTING = auto()
    COMMITTED = auto()


class _RollBack(Exception):
    """Ends a transaction that the dialect repeats."""


class Call:
    def __init__(self, holder: Holder, database: Database, options: Options) -> None:
        self._holder = holder
        self._database = database
        self._options = options
        self._phase = _Phase.CHECKING
        self._observer = observing.get()(holder.claims)

    @contextlib.asynccontextmanager
    async def run(self) -> AsyncIterator[object]:
        self._holder.check()
        queue = self._holder.queues.setdefault(self._database.address, _native.FencedQueue())
        enclosing = [(its_queue, turn) for its_queue, turn in _turns.get() if not turn.has_ended]
        if any(its_queue is queue for its_queue, _ in enclosing):
            raise RuntimeError(self._about(_native.FencedCall.message("nested")))

        await self._observer.starting(queue, self._database.is_async)
        place = queue.join(self._options.timeout)
        turn = await self._wait_for_turn(place)
        try:
            self._observer.got_turn(turn)
            _turns.set((*enclosing, (queue, turn)))
            steps = self._steps(queue.has_installed)

            while self._phase is _Phase.CHECKING:
                self._holder.check()
                with contextlib.suppress(_RollBack), self._explaining_commit(steps):
                    async with contextlib.AsyncExitStack() as transaction:
                        is_admitted, handle = await self._check(steps, place, transaction)
                        if is_admitted:
                            self._begin_block(turn)
                            yield handle
                            await self._end_block(steps)
                    self._observer.committed()
        finally:
            turn.end()

        if self._phase is _Phase.IN_BLOCK:  # psycopg suppresses its own `Rollback`.
            raise RuntimeError(self._about("the block rolled the fenced transaction back"))

    async def _wait_for_turn(self, place: _native.FencedPlace) -> _native.FencedTurn:
        waiting = place.wait()
        try:
            while True:
                limit = min(place.remaining(), _native.FencedCall.WAIT_SLICE)
                if await self._wait(waiting, limit):
                    return waiting.result()

                self._holder.check()
                if place.remaining() == 0:
                    raise FenceTimeout(self._about(place.timeout_message()))
        finally:
            waiting.cancel()

    async def _wait(self, waiting: _native.Operation[_native.FencedTurn], limit: float) -> bool:
        if self._database.is_async:
            return await wait_async(waiting, limit)
        return wait(waiting, limit)

    def _steps(self, has_installed: bool) -> _native.FencedCall:
        return _native.FencedCall(
            self._database.server,
            self._holder.claims,
            self._options.isolation,
            self._options.idle_timeout,
            self._database.is_in_test_transaction,
            has_installed,
        )

    async def _check(
        self,
        steps: _native.FencedCall,
        place: _native.FencedPlace,
        transaction: contextlib.AsyncExitStack,
    ) -> tuple[bool, object]:
        """Begin a transaction, and return whether it is the block's, and what the block gets."""
        step = _Step(*steps.start(place.remaining()))
        if step.action == "fail":
            raise self._failure(step, None)

        try:
            handle = await self._database.begin(transaction, step.text)
        except Exception as error:
            code = self._database.error_code(error)
            if code is None or _Step(*steps.failed(code)).action != "roll_back_and_continue":
                raise
            await self._pause()
            raise _RollBack from None

        action = await self._exchange(steps, step)
        if action == "roll_back_and_continue":
            raise _RollBack
        return action == "run_block", handle

    def _begin_block(self, turn: _native.FencedTurn) -> None:
        def on_commit() -> None:
            self._phase = _Phase.COMMITTED
            self._observer.committed()
            turn.end()

        self._holder.check()
        self._database.before_block(on_commit)
        turn.begin_block()
        self._phase = _Phase.IN_BLOCK

    async def _end_block(self, steps: _native.FencedCall) -> None:
        async def verify() -> None:
            await self._exchange(steps, _Step(*steps.after_block()))
            self._phase = _Phase.COMMITTING

        await self._database.after_block(verify)

    async def _exchange(self, steps: _native.FencedCall, step: _Step) -> str:
        """Send statements, from `step` on, and return the first action that is something else."""
        first_error = None
        while step.action == "send":
            try:
                with self._observer.sending(step.text):
                    row = await self._database.execute(step.text, step.values)
            except Exception as error:
                code = self._database.error_code(error)
                if code is None:
                    raise
                first_error = first_error or error
                step = _Step(*steps.failed(code))
            else:
                autocommit = is_autocommit(self._database.driver_connection())
                step = _Step(*steps.answered([_text(cell) for cell in row], autocommit))

        self._observer.decided(step.action, step.values)
        if step.action == "fail":
            raise self._failure(step, first_error)
        return step.action

    @contextlib.contextmanager
    def _explaining_commit(self, steps: _native.FencedCall) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            if self._phase is not _Phase.COMMITTING or self._database.has_committed:
                raise
            code = "" if isinstance(error, OSError) else self._database.error_code(error)
            if code is None or not steps.leaves_commit_unknown(code):
                raise
            raise CommitUnknown(self._about(_native.FencedCall.COMMIT_UNKNOWN)) from error

    async def _pause(self) -> None:
        if self._database.is_async:
            await asyncio.sleep(_PAUSE_AFTER_FAILED_BEGIN)
        else:
            time.sleep(_PAUSE_AFTER_FAILED_BEGIN)  # noqa: ASYNC251 - there is no event loop

    def _failure(self, step: _Step, client_error: Exception | None) -> Exception:
        kind, claim = step.values
        if kind == "client" and client_error is not None:
            return client_error

        failure = _FAILURES.get(kind, RuntimeError)(self._about(step.text, int(claim)))
        failure.__cause__ = client_error
        return failure

    def _about(self, message: str, claim: int = 0) -> str:
        name, _ = self._holder.claims[claim]
        return f"lock {decode(name)!r}: {message}"


def _text(cell: object) -> str:
    """A connection whose encoding is `SQL_ASCII` returns text as bytes."""
    return cell.decode() if isinstance(cell, bytes) else str(cell)
