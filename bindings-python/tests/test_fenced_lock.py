"""How `lock.fenced` takes, shares and releases its lock, and what cancels its block."""

import asyncio
import contextlib
import sys
import threading

import pytest

import tenure
import tenure.testing
from fenced_cases import (
    ASYNCHRONOUS,
    BOTH_KINDS,
    ON_POSTGRES,
    case,
    deposit,
    held_commits,
    lose,
    refusal,
    warnings_of,
)
from support import TIMEOUT, is_free

LIMIT = 0.5


def installed(client, name):
    return client.database.sql(f"SELECT token FROM tenure_v1_fence WHERE name = '{name}'")


def pending_cancellations():
    return asyncio.current_task().cancelling() if sys.version_info >= (3, 11) else 0


async def within_limit(attempt):
    """Call `attempt` with longer and longer limits, until its block begins in time."""
    limit = LIMIT
    while not await attempt(limit):
        limit *= 2
        assert limit < TIMEOUT


@case(BOTH_KINDS)
async def test_each_kind_of_lock_chooses_its_fences(client, memory, name, caplog):
    writer = memory.rwlock(name).write
    async with client.fenced(writer):
        assert installed(client, name) == writer.lease.token

    permits = memory.semaphore(name, 2)
    async with client.fenced(permits):
        assert installed(client, f"{name}~slot~{permits.lease.slot}") == permits.lease.token

    both = memory.multi_lock([f"{name}b", f"{name}a"])
    async with client.fenced(both):
        assert {each: installed(client, each) for each in both.lease.tokens} == both.lease.tokens

    assert not any(lock.locked() or lock.owned() for lock in (writer, permits, both))
    assert warnings_of(caplog) == []


@case(BOTH_KINDS)
async def test_refusals_come_before_the_acquire(client, memory, name):
    # An acquire would raise `Busy`.
    lock = memory.lock(name, blocking=False)
    with memory.lock(name).acquire(), memory.lock(f"{name}-other") as other:
        await refusal(client, lock, tenure.Busy)
        await refusal(client, memory.rwlock(name, blocking=False).read, TypeError, "reader")
        await refusal(client, lock, TypeError, "not str", source="postgres://")
        await refusal(client, lock, tenure.InvalidArgument, "SERIAL", isolation_level="none")
        await refusal(client, lock, tenure.InvalidArgument, "timeout", timeout=-1)
        await refusal(client, memory.lock(str), TypeError, "decorate")

        periods = {"once_per": 60}, {"at_least": 60}, {"period": (0, 4e9), "retry": False}
        for period in periods:
            for job in (
                memory.lock(name, blocking=False, **period),
                memory.multi_lock([name, other.name], blocking=False, **period),
            ):
                await refusal(client, job, tenure.InvalidArgument, "period")

        with pytest.raises(TypeError, match="async with" if client.is_async else "blocks"):
            if client.is_async:
                lock.fenced(client.source).__enter__()
            else:
                await lock.fenced(client.source).__aenter__()


@case(BOTH_KINDS)
async def test_a_block_serves_once_and_warns_if_it_is_unused(client, memory, name):
    lock = memory.lock(name)
    with pytest.warns(RuntimeWarning, match="fenced nothing"):
        lock.fenced(client.source)

    block = lock.fenced(client.source)
    async with client.entered(block):
        with pytest.raises(RuntimeError, match="has been used"):
            async with client.entered(block):
                pass
        assert lock.owned()
    assert is_free(memory, name)


@case([*BOTH_KINDS, "django-sqlite", "session-aiomysql"])
async def test_callers_that_share_a_lock_each_have_their_lease(client, memory, name):
    lock = memory.lock(name)

    async def pay():
        async with client.fenced(lock) as db:
            await client.increment(db, name)
            assert lock.lease.held
            return lock.lease.token

    calls = [client.start(pay()) for _ in range(6)]
    assert sorted([await client.finish(call) for call in calls]) == [1, 2, 3, 4, 5, 6]
    assert client.database.total(name) == 6


@case(BOTH_KINDS)
async def test_permits_of_one_lock_run_at_once(client, memory, name):
    permits, slots = memory.semaphore(name, 2), []

    async def work():
        async with client.fenced(permits):
            slots.append(permits.lease.slot)
            await client.until(lambda: len(slots) == 2)
            return permits.lease.slot

    calls = [client.start(work()) for _ in range(2)]
    assert sorted([await client.finish(call) for call in calls]) == [0, 1]


@case(BOTH_KINDS)
async def test_a_self_deadlock_is_refused_in_both_directions(client, memory, name):
    lock = memory.lock(name)
    async with client.fenced(lock) as db:
        with pytest.raises(RuntimeError, match="not re-entrant"):
            async with client.entered(lock):
                pass
        await refusal(client, lock, RuntimeError, "not re-entrant")
        await refusal(client, lock.lease, RuntimeError, "cannot be nested")
        await refusal(client, memory.lock(f"{name}-other"), RuntimeError, "multi-lock", source=db)

    async with client.entered(lock):
        await refusal(client, lock, RuntimeError, "not re-entrant")
    assert is_free(memory, name)
    assert is_free(memory, f"{name}-other")


@case()
async def test_the_lock_is_released_after_every_ending(client, memory, holder, name):
    lock = memory.lock(name, blocking=False)
    for kind in KeyError, asyncio.CancelledError, KeyboardInterrupt:
        with pytest.raises(kind):
            async with client.fenced(lock) as db:
                await client.increment(db, name)
                raise kind

    await deposit(client, holder(9))
    await refusal(client, lock, tenure.StaleToken)
    assert client.database.total(name) == 1
    assert is_free(memory, name)


@case(ON_POSTGRES)
async def test_the_lock_is_held_until_the_commit_has_ended(client, memory, name):
    async def pay(wait_at_commit):
        async with client.fenced(memory.lock(name)) as db:
            await client.sql(db, wait_at_commit)

    with held_commits(client.database) as wait_at_commit:
        call = client.start(pay(wait_at_commit))
        await client.until(client.database.has_waiter)
        assert not is_free(memory, name)

    await client.finish(call)
    assert is_free(memory, name)


@case(BOTH_KINDS)
async def test_an_exit_stack_can_hold_the_block(client, memory, name):
    lock = memory.lock(name)
    async with contextlib.AsyncExitStack() as stack:
        block = lock.fenced(client.source)
        db = (
            await stack.enter_async_context(block)
            if client.is_async
            else stack.enter_context(block)
        )
        await client.increment(db, lock.lease.name)

    assert client.database.total(name) == 1
    assert is_free(memory, name)


async def overrun(client, store, name, before_waiting=lambda lease: None, ignored=()):
    """Run a block that waits for longer than its `at_most`, and check that it has no effect."""

    async def attempt(limit):
        lock, has_begun = store.lock(name, at_most=limit), False
        with pytest.raises(tenure.LeaseLost, match=r"at_most.*; 0 fenced") as raised:
            async with client.fenced(lock) as db:
                await client.increment(db, name)
                before_waiting(lock.lease)
                has_begun = True
                with contextlib.suppress(*ignored):
                    await asyncio.sleep(TIMEOUT)
                    pytest.fail("the block was not cancelled")

        assert (raised.value.reason, raised.value.commit_unknown) == ("time_limit", False)
        return has_begun

    await within_limit(attempt)
    assert (client.database.total(name), pending_cancellations()) == (0, 0)
    await client.until(lambda: is_free(store, name))


@case(ASYNCHRONOUS)
async def test_at_most_cancels_an_asynchronous_block(client, memory, name):
    await overrun(client, memory, name)


@case(["session-asyncpg"])
async def test_at_most_cancels_a_block_that_has_lost_its_lease_earlier(client, memory, name):
    await overrun(client, memory, name, lambda lease: tenure.testing.lose(memory, name))


@case(["session-asyncpg"])
async def test_a_block_that_ignores_its_cancellation_commits_nothing(client, memory, name):
    await overrun(client, memory, name, ignored=[asyncio.CancelledError])


@case(["psycopg-async", "session-asyncpg"])
async def test_at_most_cancels_a_wait_for_a_connection(client, memory, name):
    async with client.connection() as first, client.connection() as second:
        for db in first, second:
            await client.sql(db, "SELECT 1")
        error = await refusal(client, memory.lock(name, at_most=LIMIT), tenure.LeaseLost)
    assert (error.reason, pending_cancellations()) == ("time_limit", 0)


@case(["psycopg"])
async def test_a_blocking_block_commits_after_at_most(client, memory, name, caplog):
    async def attempt(limit):
        lock = memory.lock(name, at_most=limit)
        with contextlib.suppress(tenure.LeaseLost):
            async with client.fenced(lock) as db:
                await client.until(lambda: not lock.lease.held)
                await client.increment(db, name)
            return True
        return False

    await within_limit(attempt)
    assert client.database.total(name) == 1
    (warning,) = warnings_of(caplog)
    assert "at_most" in warning


@case([name for name in ASYNCHRONOUS if name in ON_POSTGRES])
async def test_at_most_never_interrupts_a_commit(client, memory, name):
    async def pay(lock, wait_at_commit):
        with contextlib.suppress(tenure.LeaseLost):
            async with client.fenced(lock) as db:
                await client.increment(db, name)
                await client.sql(db, wait_at_commit)
            await asyncio.sleep(0.01)
            assert pending_cancellations() == 0
            return True
        return False

    async def attempt(limit):
        has_passed = threading.Event()
        lock = memory.lock(name, at_most=limit, on_lost=lambda _: has_passed.set())
        with held_commits(client.database) as wait_at_commit:
            call = client.start(pay(lock, wait_at_commit))
            await client.until(has_passed.is_set)
            await client.until(lambda: call.done() or client.database.has_waiter())
            was_committing = client.database.has_waiter()
            await asyncio.sleep(0.05)

        assert await call == was_committing
        return was_committing

    await within_limit(attempt)
    assert client.database.total(name) == 1


@case(ASYNCHRONOUS)
async def test_the_callers_cancellation_passes_through(client, memory, name):
    lock = memory.lock(name, at_most=600)

    async def pay():
        async with client.fenced(lock) as db:
            await client.increment(db, name)
            lose(memory, lock.lease)
            asyncio.current_task().cancel()
            await asyncio.sleep(TIMEOUT)

    with pytest.raises(asyncio.CancelledError):
        await client.start(pay())
    assert client.database.total(name) == 0
