"""What an acquire returns."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import sys
from collections.abc import Callable, Iterator
from datetime import datetime
from types import FrameType
from typing import TYPE_CHECKING, Any, Optional, cast

from . import _native
from ._arguments import Callback, Duration, Name, callback, decode, encode, seconds
from ._blocks import BlockManager
from ._cancelling import Canceller
from ._errors import LeaseLost, Unsupported, lease_lost
from ._fenced import FencedBlock, Holder, LeaseState, TimeLimit, Transaction, warn_after_commit
from ._frames import can_await_while_closing, current_task, iterated_generator
from ._keeping import Use
from ._native import Block
from ._process import completing, expect_callback, flush_events, log, report_failure
from ._quoting import quoted
from ._target import Prepared
from ._threads import start_thread
from ._ticket import Ticket
from ._time import utc
from ._waiting import run, run_async, wait, wait_async, wait_unless, wait_unless_async, watch

if TYPE_CHECKING:
    from typing_extensions import Self

    from ._native import Operation

    _Release = Operation[tuple[bool, tuple[str, str] | None]]

# How long a release waits for a slow log handler on another thread, in seconds.
_FLUSH_TIMEOUT = 0.1


class BaseLease(BlockManager):
    """What every kind of lease can do. Any thread or task may call its methods.

    A lease is renewed in the background, without the GIL, until it is released or lost. Garbage
    collection never releases it. It is a context manager for one block, which releases it.
    """

    # It is set by the first call of `fenced`.
    _fenced: Optional[LeaseState] = None
    # Whether anything but fenced transactions may depend on the lease, and so must learn of a loss.
    _is_relied_on = False
    # The exception that was being handled when a helper, such as an `ExitStack`, entered the block.
    _handled_at_entry: Optional[BaseException] = None

    def __init__(self, native: _native.Lease, target: Prepared, use: Use) -> None:
        self._native = native
        self._wanted = target.wanted
        # Whether the lock has a period that is recorded after the job.
        self._records_success = target.native.records_success
        # Why the lease had been lost at the time of its release.
        self._loss: tuple[str, str] | None = None
        # It is `None` once the lease has ended.
        self._use: Use | None = use
        # Whether it ended inside a transaction, which releases it.
        self._is_kept = False
        self._block: Block | None = None
        self._canceller: Canceller | None = None

    @property
    def name(self) -> str:
        """The name of the lock. That of a multi-lock is the first of its names in sorted order."""
        return decode(self._native.tokens[0][0])

    @property
    def held(self) -> bool:
        """Whether the lease is valid. This reads the clock, and sends no request."""
        self._is_relied_on = True
        return self._is_held

    @property
    def should_stop(self) -> bool:
        """Whether the grace period has begun, or the lease has ended."""
        self._is_relied_on = True
        return self._is_kept or self._native.should_stop() or self._released

    @property
    def remaining(self) -> Optional[float]:
        """The seconds until the deadline: 0 once the lease has ended, `None` for a session lock."""
        remaining = self._native.remaining()
        return remaining if self.held else 0.0

    def check(self) -> None:
        """Raise `LeaseLost` unless the lease is valid."""
        self._is_relied_on = True
        if (error := self._error_if_ended()) is not None:
            raise error

    def on_lost(self, function: Callback[LeaseLost]) -> None:
        """Call `function` with the `LeaseLost` error, on a new thread, if the lease is lost.

        Here and in `on_stopping`, the function is called once, and may take no argument, as
        `_thread.interrupt_main` does. An exception from it goes to `threading.excepthook`.
        """
        self._is_relied_on = True
        call = callback("on_lost", function)
        _call_after(self._native.lost(), lambda loss: call(self._error(loss)), self._native.loss)

    def on_stopping(self, function: Callback[float]) -> None:
        """Call `function` with the seconds left, on a new thread, if the work has to stop.

        That is at the start of the grace period, or at a loss without one.
        """
        self._is_relied_on = True
        call = callback("on_stopping", function)
        _call_after(self._native.stopping(), call, self._native.should_stop)

    def wait_stopping(self, timeout: Optional[Duration] = None) -> bool:
        """Wait until `should_stop`, and return it. Use this as the sleep of a loop."""
        self._is_relied_on = True
        limit = seconds("timeout", timeout)
        if self._can_be_kept:
            return wait_unless(self._native.stopping(), limit, lambda: self._is_kept)
        return wait(self._native.stopping(), limit)

    async def wait_stopping_async(self, timeout: Optional[Duration] = None) -> bool:
        """Like `wait_stopping`, for asyncio."""
        self._is_relied_on = True
        limit = seconds("timeout", timeout)
        if self._can_be_kept:
            return await wait_unless_async(self._native.stopping(), limit, lambda: self._is_kept)
        return await wait_async(self._native.stopping(), limit)

    def fenced(
        self,
        database: object,
        *,
        isolation_level: Optional[str] = None,
        timeout: Optional[Duration] = None,
        idle_timeout: Optional[Duration] = None,
    ) -> FencedBlock:
        """Return a transaction that commits only if no later holder of the lock has written.

        This is for several transactions under one lease, which stays held. For a single one, use
        `Lock.fenced`, which has the same arguments and outcomes.

        A `with` block around the lease only logs a loss if it has ended normally, all its calls
        have committed, it has used nothing else of the lease but its name and token, and the lock
        has no period and no `at_most`. Otherwise it raises `LeaseLost`, as `async with` always
        does, so read that error's `committed` and `commit_unknown` before you repeat the work.
        """
        holder = self._fence_holder()
        return FencedBlock(holder, Transaction(database, isolation_level, timeout, idle_timeout))

    def install_fence(self) -> None:
        """Make this lock's fence in the store reject earlier holders, or raise `StaleToken`.

        That protects only data in the lock's own store. For a database, use `fenced`.
        """
        with self._explaining_loss():
            run(self._native.fence(install=True))

    async def install_fence_async(self) -> None:
        """Like `install_fence`, for asyncio."""
        with self._explaining_loss():
            await run_async(self._native.fence(install=True))

    def check_fence(self) -> None:
        """Raise `StaleToken` if this lock's fence in the store has seen a later holder."""
        with self._explaining_loss():
            run(self._native.fence(install=False))

    async def check_fence_async(self) -> None:
        """Like `check_fence`, for asyncio."""
        with self._explaining_loss():
            await run_async(self._native.fence(install=False))

    def release(self) -> bool:
        """End the lease, and return whether the store confirmed that.

        The result is false after a loss, also if only the store knew of it. This waits for at most
        the lock's `attempt_timeout`, and not at all after a known loss. The release then goes on in
        the background. A second call does nothing.

        If a transaction of Django keeps the lease, the result is whether the lease is still valid.
        """
        if self._leave_to_transactions():
            return True
        release = self._release_now()
        answered = release is not None and wait(release, self._native.attempt_timeout)
        flush_events(_FLUSH_TIMEOUT)
        return release is not None and answered and self._finish_release(release)

    async def release_async(self) -> bool:
        """Like `release`, for asyncio. The release goes on if the task is cancelled."""
        if self._leave_to_transactions():
            return True
        release = self._release_now()
        answered = release is not None and await wait_async(release, self._native.attempt_timeout)
        flush_events(0)
        return release is not None and answered and self._finish_release(release)

    def detach(self) -> Ticket:
        """Stop holding and renewing the lease, and leave it in the store for another process.

        It lasts until one TTL after its grant or its last renewal, unless it is extended with the
        ticket. Nothing here releases it afterwards, not even the end of its block.

        After an error the lease is unchanged. `Unreachable` means that its last renewal failed or
        was not answered, and `Unsupported` that it is not a plain exclusive lock on a store with
        tickets. A call that is interrupted or cancelled leaves the lease unchanged or releases it.
        """
        with self._detaching() as operation:
            return Ticket(run(operation))

    async def detach_async(self) -> Ticket:
        """Like `detach`, for asyncio."""
        with self._detaching() as operation:
            return Ticket(await run_async(operation))

    if TYPE_CHECKING:

        def __enter__(self) -> Self: ...
        async def __aenter__(self) -> Self: ...

    @property
    def _released(self) -> bool:
        return self._is_kept or self._native.released

    @property
    def _is_held(self) -> bool:
        return self._native.loss() is None and not self._released

    @property
    def _can_be_kept(self) -> bool:
        use = self._use
        return self._is_kept or (use is not None and use.can_be_kept())

    def _claims(self) -> list[tuple[bytes, int]]:
        """Return the name and the token of each fence for writes, sorted by name."""
        return self._native.tokens

    def _fence_holder(self, time_limit: TimeLimit | None = None) -> Holder:
        claims = self._claims()
        # Unlike an assignment, this is atomic.
        state: LeaseState = vars(self).setdefault("_fenced", LeaseState())
        ttl = self._native.ttl
        state.tally.record_call()
        return Holder(claims, state.queue, ttl, self._error_if_ended, state.tally, time_limit)

    def _error_if_ended(self) -> LeaseLost | None:
        loss = self._native.loss()
        if self._released:
            loss = self._loss or ("released", "the lease has been released or detached")
        return None if loss is None else self._error(loss)

    def _enter(self, block: Block, frame: FrameType | None, *, cancels: bool = False) -> Self:
        if self._block is not None and not self._released:
            raise RuntimeError("the lease already belongs to a block, which will release it")
        if self._is_kept:  # The block's guard would release it.
            self.check()
        try:
            block.fill(self._native)
            if (error := self._error_if_ended()) is not None:
                raise error
            self._open(block, frame, cancels=cancels)
        except BaseException:
            self._begin_release()
            raise
        return self

    async def _enter_async(self, block: Block, frame: FrameType | None) -> Self:
        return self._enter(block, frame, cancels=True)

    def _open(self, block: Block, frame: FrameType | None, *, cancels: bool) -> None:
        """Make this the lease of `block`, which `frame` is entering."""
        self._block = block
        if frame is not None:
            block.enclose(frame, self._wanted)
        if not block.is_statement and self._native.period is not None:
            self._handled_at_entry = sys.exc_info()[1]
        if cancels and (task := current_task()):
            self._canceller = Canceller(task, self._native, iterated_generator(frame))

    def _exit(
        self, block: Block, kind: type[BaseException] | None, error: BaseException | None
    ) -> None:
        try:
            if self._native.period is not None:
                self._note_block_ending(kind, error)
            if self._records_success and (job := cast(JobLease, self))._has_succeeded(kind, error):
                return job.done()
            is_harmless = kind is None and self._has_only_fenced()
            self.release()
            if is_harmless and self._loss is not None:
                warn_after_commit(self.name, self._loss[1])
            else:
                self._report_loss(error)
        except BaseException:
            self._begin_release()  # A signal handler may have raised before the release.
            raise

    async def _exit_async(
        self, block: Block, kind: type[BaseException] | None, error: BaseException | None
    ) -> None:
        try:
            canceller, self._canceller = self._canceller, None
            cancelled_by_loss = canceller is not None and canceller.stop()
            if self._native.period is not None:
                self._note_block_ending(kind, error)
            if isinstance(error, GeneratorExit) and not can_await_while_closing(error):
                self._begin_release()
                return self._report_loss(error)
            if self._records_success and (job := cast(JobLease, self))._has_succeeded(kind, error):
                return await job.done_async()
            await self.release_async()
            ours = cancelled_by_loss and isinstance(error, asyncio.CancelledError)
            self._report_loss(None if ours else error)
        except BaseException:
            self._begin_release()
            raise

    def _note_block_ending(
        self, kind: type[BaseException] | None, error: BaseException | None
    ) -> None:
        """Report how a job's block has ended, unless its record or a plain release shows that."""
        if kind is None:
            if not self._records_success and self._unreported_error() is None:
                self._native.note_job_ending(has_returned=True)
            return

        is_failed_exit = isinstance(error, SystemExit) and error.code not in (0, None)
        if not issubclass(kind, Exception) and not is_failed_exit:
            self._native.note_job_ending(has_returned=False)

    def _unreported_error(self) -> BaseException | None:
        """Return the exception that a `finally: stack.close()` has not passed on to the block."""
        is_statement = self._block is not None and self._block.is_statement
        handled = None if is_statement else sys.exc_info()[1]
        return None if handled is self._handled_at_entry else handled

    @contextlib.contextmanager
    def _detaching(self) -> Iterator[Operation[str]]:
        self.check()
        if self._use is not None and self._use.is_kept:
            raise Unsupported(
                f"lock {quoted(self.name)}: this transaction keeps the lease for an earlier block, "
                "so it cannot be detached: acquire and detach it after the commit, as in on_commit"
            )

        try:
            with self._explaining_loss():
                yield self._native.detach()
        finally:
            if self._native.released:
                self._native.release()  # It sends nothing, and lets go of the connection.

    @contextlib.contextmanager
    def _explaining_loss(self) -> Iterator[None]:
        """Replace the native module's `LeaseLost`, which has no reason and no figures."""
        self._is_relied_on = True
        if self._is_kept:  # The native module would still accept the call.
            self.check()
        try:
            yield
        except LeaseLost as error:
            self.check()
            if self._fenced is not None:
                self._fenced.tally.annotate(error)
            raise

    def _has_only_fenced(self) -> bool:
        """Return whether all that the lease was used for is fenced transactions that committed."""
        if self._fenced is None or not self._fenced.tally.has_only_commits:
            return False
        use = self._use
        return not self._is_relied_on and use is not None and not use.serves_transaction()

    def _report_loss(self, error: BaseException | None) -> None:
        """Raise the loss of a released lease, unless that would hide the block's own `error`."""
        if self._fenced is not None:
            self._fenced.tally.update(error)
        if self._loss is None:
            return
        loss = self._error(self._loss)
        # A generator's `close` swallows its `GeneratorExit`.
        if error is None or isinstance(error, GeneratorExit):
            raise loss
        if sys.version_info >= (3, 11) and not isinstance(error, type(loss)):
            error.add_note(str(loss))

    def _report_doubtful_loss(self, error: BaseException | None) -> None:
        """A loss must reach its block, so it reaches each exit that it could belong to."""
        self._loss = self._loss or self._native.loss()
        self._report_loss(error)

    def _finish_release(self, release: _Release) -> bool:
        """Record the loss that a completed release revealed, and return whether it is confirmed."""
        confirmed, self._loss = release.result()
        return confirmed

    def _begin_release(self) -> _Release | None:
        """End the lease at once, and return what to wait for, if anything."""
        return None if self._leave_to_transactions() else self._release_now()

    def _release_now(self) -> _Release | None:
        release = self._end(self._native.release)
        return release if self._loss is None else None

    def _end(self, begin: Callable[[], _Release | None]) -> _Release | None:
        """Return the result of `begin`, which ends the lease, unless it is already released."""
        if self._released:
            return None
        use, self._use = self._use, None
        self._loss = self._native.loss()
        if self._loss is not None and use is not None and use.can_be_kept():
            use.forbid_commits(self._error(self._loss))
        return begin()

    def _leave_to_transactions(self, *, is_success: bool = False) -> bool:
        """End a valid lease without a release if a transaction relies on it, and say so."""
        use = self._use
        if use is None or not use.can_be_kept() or not self._is_held:
            return False

        kept = use.keep(self._native, self._error, is_success=is_success)
        if kept is None:
            return False
        self._is_kept = True
        self._use = None
        if self._block is not None:
            self._block.hand_over(kept.guards)
        return True

    def _error(self, loss: tuple[str, str]) -> LeaseLost:
        reason, message = loss
        error = lease_lost(reason, f"lock {quoted(self.name)}: {message}")
        if self._fenced is not None:
            self._fenced.tally.annotate(error)
        return error

    def __repr__(self) -> str:
        state = "held" if self._is_held else "ended"
        tokens = ", ".join(f"{decode(name)!r} token {token}" for name, token in self._native.tokens)
        return f"<tenure.{type(self).__name__} {tokens}, {state}>"


class JobLease(BaseLease):
    """A lease that can have a period."""

    @property
    def period(self) -> Optional[tuple[datetime, datetime]]:
        """The start and the end of the job's period in UTC, or `None` if the lock has none."""
        bounds = self._native.period
        return None if bounds is None else (utc(bounds[0]), utc(bounds[1]))

    def done(self) -> None:
        """Record the success of a job with `once_per` or `period`, and release the lease.

        A `with` block does this when it ends without an exception. Raises `LeaseLost` if the
        lease was lost. A job that was told to stop is not recorded, and a warning is logged.

        A record that fails is retried for the longer of 30 s and one TTL, and its error is then
        raised. If the wait is interrupted, that goes on in the background, with the lock held.

        If a transaction of Django keeps the lease, the record follows its commit, and a failure of
        the record is only logged.
        """
        try:
            if record := self._begin_record():
                with completing(record):
                    wait(record)
                self._finish_record(record)
        finally:
            self.release()
        self._raise_if_gone()

    async def done_async(self) -> None:
        """Like `done`, for asyncio."""
        try:
            if record := self._begin_record():
                with completing(record):
                    await wait_async(record)
                self._finish_record(record)
        finally:
            await self.release_async()
        self._raise_if_gone()

    def _has_succeeded(self, kind: type[BaseException] | None, error: BaseException | None) -> bool:
        """Return whether the job of a block that is being left is done, and explain a doubt."""
        if self._released:
            return False
        if kind is not None:
            self._warn_if_clean_exit(error)
            return False

        if (handled := self._unreported_error()) is not None:
            self._warn_unrecorded(
                f"its block was closed while {type(handled).__name__} was being handled; "
                "if the job has succeeded, call lease.done() first"
            )
            return False
        return True

    def _raise_if_gone(self) -> None:
        if self._loss is not None and self._loss[0] == "gone":
            raise self._error(self._loss)

    def _begin_record(self) -> _Release | None:
        """Begin the record and the release that follows it, if there is a success to record."""
        if not self._records_success or self._released:
            if not self._released:
                self._native.note_job_ending(has_returned=True)
            self.check()
            return None

        # `should_stop` also resumes the job of a reused lease, whose earlier run has ended.
        if self._native.should_stop() or self._native.end_job():
            self.check()
            self._warn_unrecorded("the job was told to stop")
            return None
        if self._use is not None and self._use.is_rolled_back():
            self._warn_unrecorded("the connection of its transaction was closed")
            return None

        if self._leave_to_transactions(is_success=True):
            return None
        return self._end(self._native.finish)

    def _finish_record(self, record: _Release) -> None:
        self._finish_release(record)
        self._loss = self._loss or self._native.loss()

    def _warn_if_clean_exit(self, error: BaseException | None) -> None:
        """Explain why a block that looks successful is not recorded."""
        if isinstance(error, SystemExit) and error.code in (0, None):
            self._warn_unrecorded(
                "its block ended with SystemExit, which a signal handler also raises; "
                "if the job has succeeded, call lease.done() before sys.exit()"
            )

    def _warn_unrecorded(self, cause: str) -> None:
        message = f"the period was not recorded, so the job may run again: {cause}"
        log(logging.WARNING, f"lock {quoted(self.name)}: {message}", {"lock": self.name})


class Lease(JobLease):
    """An exclusive lease."""

    @property
    def token(self) -> int:
        """The fencing token. Send it with every write."""
        return self._native.tokens[0][1]


class Leadership(Lease):
    """The lease of an election's leader. Releasing it resigns."""

    def proclaim(self, value: Name) -> None:
        """Publish a new value. This returns at once, and the value is written in the background."""
        self.check()
        self._native.proclaim(encode("value", value))


class ReadLease(BaseLease):
    """A reader's lease. It has no `token`, because a reader must not write."""

    @property
    def read_token(self) -> int:
        """The reader's own token, for `Fence.install_read` and `Fence.admit_read`."""
        return self._native.tokens[0][1]

    def _claims(self) -> list[tuple[bytes, int]]:
        raise TypeError(f"lock {quoted(self.name)}: {_native.FencedCall.READER}")


class Permit(BaseLease):
    """One slot of a semaphore."""

    @property
    def slot(self) -> int:
        """The number of the slot, from 0 to the limit minus 1."""
        return self._native.slot

    @property
    def token(self) -> int:
        """The fencing token, which is comparable only with those of the same slot."""
        return self._native.tokens[0][1]

    @property
    def read_token(self) -> Optional[int]:
        """The token against exclusive holders of the name, or `None` with `slots_only`."""
        return self._native.read_token

    def _claims(self) -> list[tuple[bytes, int]]:
        name, token = self._native.tokens[0]
        return [(_native.slot_name(name, self.slot), token)]


class MultiLease(JobLease):
    """The leases of a multi-lock. It is valid only while all of them are."""

    @property
    def tokens(self) -> dict[str, int]:
        """The fencing token of each lock, in the order in which fences must be checked."""
        return {decode(name): token for name, token in self._native.tokens}


def _call_after(
    event: Operation[Any], function: Callable[[Any], object], is_due: Callable[[], object]
) -> None:
    """Pass the result of `event`, if it has one, to `function`, which may block.

    The interpreter's exit waits for the call if `is_due()` is true by then.
    """
    finished = expect_callback(is_due)

    def call(result: object) -> None:
        try:
            function(result)
        finally:
            finished()

    def start() -> None:
        if (result := event.result()) is None:
            finished()
            return
        try:
            start_thread("tenure-callback", lambda: call(result))
        except RuntimeError:  # The interpreter is exiting, or has too many threads.
            try:
                call(result)
            except BaseException:  # noqa: BLE001 - it would end the dispatcher thread
                report_failure()

    watch(event, start)
