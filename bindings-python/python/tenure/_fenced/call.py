"""One fenced call: it carries out the machine's actions on the client."""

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
from .._native import FencedAction
from .._quoting import quoted
from .._waiting import wait, wait_async
from .commit import Commit
from .database import Database, is_autocommit
from .holder import Holder
from .nesting import enter_block, open_blocks
from .observer import observing

_FAILURES: dict[str, type[Exception]] = {
    "stale": StaleToken,
    "timeout": FenceTimeout,
    "invalid_argument": InvalidArgument,
    "not_initialised": NotInitialised,
    "permission": PermissionDenied,
}


class Options(NamedTuple):
    server: str
    # Two calls have the same number only if they use the same database.
    database: int
    isolation: Optional[str]
    timeout: Optional[float]
    idle_timeout: Optional[float]
    is_in_test_transaction: bool


class _RollBack(Exception):
    """Ends a transaction that the machine repeats."""


class Call:
    def __init__(self, holder: Holder, database: Database, options: Options) -> None:
        self._holder = holder
        self._database = database
        self._machine = _native.FencedCall(holder, options, open_blocks())
        self._has_run_block = False
        self._observer = observing.get()(holder.claims)

    @contextlib.asynccontextmanager
    async def run(self) -> AsyncIterator[object]:
        turn = await self._wait_for_turn()
        try:
            self._observer.got_turn(turn)
            name, _ = self._holder.claims[0]
            commit = Commit(decode(name), self._is_refusal, self._count)

            while not self._has_run_block:
                begin = self._done()
                with contextlib.suppress(_RollBack), self._reporting(commit):
                    async with AsyncExitStack() as connection, AsyncExitStack() as transaction:
                        handle = await self._begin(begin, connection, transaction)
                        if await self._exchange(self._done()) == "run_block":
                            await self._begin_block(turn, commit)
                            yield handle
                            await self._end_block(transaction, commit)
        finally:
            turn.end()

    async def _wait_for_turn(self) -> _native.FencedTurn:
        action = self._done()
        queue = self._machine.queue
        await self._observer.starting(queue, self._database.is_async)

        waiting = queue.wait()
        try:
            while not await self._wait(waiting, action.seconds):
                action = self._follow(self._machine.failed(self._holder.state(), ""))
            return waiting.result()
        finally:
            waiting.cancel()

    async def _wait(self, waiting: _native.Operation[_native.FencedTurn], limit: float) -> bool:
        if self._database.is_async:
            return await wait_async(waiting, limit)
        return wait(waiting, limit)

    def _is_refusal(self, error: Exception) -> bool:
        """Answer the commit with `error`, and return whether it has certainly had no effect."""
        code = self._database.error_code(error) or ""
        return self._machine.failed(self._holder.state(), code).detail != "commit_unknown"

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
            name, _ = self._holder.claims[0]
            raise RuntimeError(_about(name, "the block rolled the fenced transaction back"))
        self._observer.committed()

    async def _begin(
        self, action: FencedAction, connection: AsyncExitStack, transaction: AsyncExitStack
    ) -> object:
        """Begin a transaction, and return what the block gets if it is the block's."""
        try:
            await self._database.connect(connection)
            return await self._database.begin(transaction, action.text)
        except Exception as error:
            code = self._database.error_code(error)
            if code is None:
                raise
            pause = self._machine.failed(self._holder.state(), code)
            first_error = error

        await self._pause(self._follow(pause, first_error).seconds)
        raise _RollBack

    async def _begin_block(self, turn: _native.FencedTurn, commit: Commit) -> None:
        def before_hooks() -> None:
            self._observer.committed()
            turn.end()

        enter_block(self._machine.open_block(), turn)
        await self._database.before_block(before_hooks)

        # In this order, a loss either prevents the block, or is reported with the block as open.
        if self._holder.tally is not None:
            self._holder.tally.open(commit)
        if (state := self._holder.state()) != "held":
            self._follow(self._machine.cancelled(state))
        self._has_run_block = True

    async def _end_block(self, transaction: AsyncExitStack, commit: Commit) -> None:
        action = self._done()

        async def verify() -> None:
            await self._exchange(action)

        await self._database.commit(transaction, verify, commit)

    async def _exchange(self, action: FencedAction) -> str:
        """Send statements, from `action` on, and return the first kind that is something else."""
        first_error = None
        while action.kind == "send":
            try:
                with self._observer.sending(action.text):
                    row = await self._database.execute(action.text, action.values)
            except Exception as error:
                code = self._database.error_code(error)
                if code is None:
                    raise
                first_error = first_error or error
                action = self._machine.failed(self._holder.state(), code)
            else:
                autocommit = is_autocommit(self._database.driver_connection())
                action = self._machine.answered([_text(cell) for cell in row], autocommit)

        if self._follow(action, first_error).kind == "roll_back":
            raise _RollBack
        return action.kind

    async def _pause(self, seconds: float) -> None:
        if self._database.is_async:
            await asyncio.sleep(seconds)
        else:
            time.sleep(seconds)  # noqa: ASYNC251 - there is no event loop

    def _done(self) -> FencedAction:
        return self._follow(self._machine.done(self._holder.state()))

    def _follow(self, action: FencedAction, client_error: Exception | None = None) -> FencedAction:
        """Return `action`, or raise the error with which it ends the call."""
        self._observer.decided(action.kind, action.detail)
        if action.kind != "end":
            return action

        if action.detail == "client" and client_error is not None:
            raise client_error
        failure = _FAILURES.get(action.detail, RuntimeError)(_about(action.lock, action.text))
        raise (self._holder.error(action.detail) or failure) from client_error


def _about(name: bytes, message: str) -> str:
    return f"lock {quoted(decode(name))}: {message}"


def _text(cell: object) -> str:
    """A connection whose encoding is `SQL_ASCII` returns text as bytes."""
    return cell.decode() if isinstance(cell, bytes) else str(cell)
