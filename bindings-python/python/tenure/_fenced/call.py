"""One fenced call: it waits for its turn, and runs the dialect's steps on the client."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack
from typing import NamedTuple, Optional

from .. import _native
from .._arguments import decode
from .._errors import FenceTimeout, InvalidArgument, NotInitialised, PermissionDenied, StaleToken
from .._quoting import quoted
from .._waiting import wait, wait_async
from .commit import Commit
from .database import Database, is_autocommit
from .holder import Holder
from .nesting import Fences, is_nested, note_turn
from .observer import observing

_FAILURES: dict[str, type[Exception]] = {
    "stale": StaleToken,
    "timeout": FenceTimeout,
    "invalid_argument": InvalidArgument,
    "not_initialised": NotInitialised,
    "permission": PermissionDenied,
}

# SQLite's `BEGIN IMMEDIATE` waits by the application's timeout, which may be 0.
_PAUSE_AFTER_FAILED_BEGIN = 0.01


class Options(NamedTuple):
    isolation: Optional[str]
    timeout: float
    idle_timeout: Optional[float]


class _Step(NamedTuple):
    """The dialect's next action. A failure's `values` are its kind and the index of its claim."""

    action: str
    text: str
    values: list[str]


class _RollBack(Exception):
    """Ends a transaction that the dialect repeats."""


class Call:
    def __init__(self, holder: Holder, database: Database, options: Options) -> None:
        self._holder = holder
        self._database = database
        self._options = options
        self._has_run_block = False
        self._observer = observing.get()(holder.claims)

    @contextlib.asynccontextmanager
    async def run(self) -> AsyncIterator[object]:
        self._holder.check()
        names = frozenset(name for name, _ in self._holder.claims)
        fences = Fences(self._database.address, names, self._holder.tally)
        if is_nested(fences):
            raise RuntimeError(self._about(_native.FencedCall.message("nested")))

        queue = self._holder.queue_for(self._database.address)
        await self._observer.starting(queue, self._database.is_async)
        place = queue.join(self._options.timeout)
        turn = await self._wait_for_turn(place)
        try:
            self._observer.got_turn(turn)
            note_turn(fences, turn)
            steps = self._steps(queue.has_installed)
            commit = self._commit(steps)

            while not self._has_run_block:
                self._holder.check()
                with contextlib.suppress(_RollBack), self._reporting(commit):
                    async with AsyncExitStack() as connection, AsyncExitStack() as transaction:
                        is_admitted, handle = await self._check(
                            steps, place, connection, transaction
                        )
                        if is_admitted:
                            await self._begin_block(turn, commit)
                            yield handle
                            await self._end_block(steps, transaction, commit)
        finally:
            turn.end()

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

    def _commit(self, steps: _native.FencedCall) -> Commit:
        def is_refusal(error: Exception) -> bool:
            code = self._database.error_code(error)
            return code is not None and not steps.leaves_commit_unknown(code)

        name, _ = self._holder.claims[0]
        return Commit(decode(name), is_refusal, self._count)

    def _count(self, commit: Commit) -> None:
        if self._holder.tally is not None:
            self._holder.tally.close(commit)

    @contextlib.contextmanager
    def _reporting(self, commit: Commit) -> Iterator[None]:
        """Tell the caller and the lease what has become of a transaction."""
        try:
            with commit.explaining():
                yield
        except BaseException as error:
            self._count(commit)
            if self._holder.tally is not None:
                self._holder.tally.update(error)
            raise
        self._count(commit)

        if self._has_run_block and not commit.has_succeeded:
            # psycopg suppresses its own `Rollback`.
            raise RuntimeError(self._about("the block rolled the fenced transaction back"))
        self._observer.committed()

    async def _check(
        self,
        steps: _native.FencedCall,
        place: _native.FencedPlace,
        connection: AsyncExitStack,
        transaction: AsyncExitStack,
    ) -> tuple[bool, object]:
        """Begin a transaction, and return whether it is the block's, and what the block gets."""
        step = _Step(*steps.start(place))
        if step.action == "fail":
            raise self._failure(step, None)

        try:
            await self._database.connect(connection)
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

    async def _begin_block(self, turn: _native.FencedTurn, commit: Commit) -> None:
        def before_hooks() -> None:
            self._observer.committed()
            turn.end()

        self._holder.check()
        await self._database.before_block(before_hooks)

        # In this order, a loss either prevents the block, or is reported with the block as open.
        if self._holder.tally is not None:
            self._holder.tally.open(commit)
        self._holder.check()

        turn.begin_block()
        self._has_run_block = True

    async def _end_block(
        self, steps: _native.FencedCall, transaction: AsyncExitStack, commit: Commit
    ) -> None:
        async def verify() -> None:
            await self._exchange(steps, _Step(*steps.after_block()))

        await self._database.commit(transaction, verify, commit)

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
        return f"lock {quoted(decode(name))}: {message}"


def _text(cell: object) -> str:
    """A connection whose encoding is `SQL_ASCII` returns text as bytes."""
    return cell.decode() if isinstance(cell, bytes) else str(cell)
