"""One table of cases for `lease.fenced`, on every client and on real databases."""

import asyncio
import threading
import time

import pytest

import tenure
from fenced_cases import (
    ON_MYSQL,
    ON_POSTGRES,
    ON_SERVERS,
    ON_SQLITE,
    SHORT,
    Paused,
    case,
    create_at_commit,
    deposit,
    refusal,
)


@case()
async def test_a_holder_that_is_paused_before_or_between_transactions_is_rejected(
    client, holder, name
):
    late, between, newest = holder(1), holder(2), holder(3)
    await deposit(client, between)
    await deposit(client, newest)

    for old in late, between:
        error = await refusal(client, old, tenure.StaleToken, f"token {old.token}: 3 is installed")
        assert "tokens went back" in str(error)
        assert "lock stores" in str(error)
    assert client.database.total(name) == 2


@case()
async def test_a_successor_waits_for_a_holder_that_is_paused_inside(client, holder, name):
    old, new = holder(1), holder(2)
    async with Paused(client, old):
        error = await refusal(client, new, tenure.FenceTimeout, "blocked by", timeout=SHORT)
        successor = client.start(deposit(client, new))

    await client.finish(successor)
    assert client.database.total(name) == 2
    assert client.server != "postgresql" or "backend" in str(error)


@case(ON_SERVERS)
async def test_a_wait_for_the_locked_table_ends(client, holder, name):
    installed, new = holder(1), holder(2)
    await deposit(client, installed)

    with client.database.locked_fence_table():
        for lease in installed, new:
            cause = "a lock on the table tenure_v1_fence"
            await refusal(client, lease, tenure.FenceTimeout, cause, timeout=SHORT)

    await deposit(client, new)
    assert client.database.total(name) == 2


@case()
async def test_a_loss_after_the_commit_undoes_nothing(client, memory, name):
    lease = memory.lock(name).acquire()
    await deposit(client, lease)
    memory.close()

    await refusal(client, lease, tenure.LeaseLost)
    assert client.database.total(name) == 1


@case(["psycopg", "django-mysql", "session-aiosqlite"])
async def test_a_wait_ends_after_two_ttls(client, holder):
    ttl = 3
    async with Paused(client, holder(1)):
        began = time.monotonic()
        await refusal(client, holder(2, ttl=ttl), tenure.FenceTimeout)
        assert time.monotonic() - began >= 2 * ttl


@case(ON_SERVERS)
@pytest.mark.parametrize("level", ["read committed", "repeatable read", "serializable"])
async def test_no_update_is_lost_at_any_isolation_level(client, holder, name, level):
    old, new = holder(1), holder(2)
    async with Paused(client, old, isolation_level=level):
        successor = client.start(deposit(client, new, isolation_level=level))
        await client.until(client.database.has_waiter)

    await client.finish(successor)
    assert client.database.total(name) == 2


@case(ON_POSTGRES)
async def test_a_check_that_conflicts_is_repeated_and_its_block_runs_once(client, holder, name):
    lease, levels = holder(1), []
    await deposit(client, lease)

    async def repeatable():
        async with client.fenced(lease, isolation_level="REPEATABLE_READ") as db:
            levels.append(await client.sql(db, "SHOW transaction_isolation"))
            await client.increment(db, name)

    async with Paused(client, holder(1)):
        conflicting = client.start(repeatable())
        await client.until(client.database.has_waiter)

    await client.finish(conflicting)
    assert (client.database.total(name), levels) == (3, ["repeatable read"])


@case()
async def test_an_open_transaction_is_refused_and_kept(client, holder, name):
    lease = holder(1)
    async with client.connection() as db, client.transaction(db):
        await client.increment(db, name)
        await refusal(client, lease, RuntimeError, "already open.*multi-lock", source=db)
    assert client.database.total(name) == 1


@case()
async def test_an_exception_rolls_back_and_the_token_stays_installed(client, holder, name):
    with pytest.raises(KeyError, match="the block's own"):
        async with client.fenced(holder(2)) as db:
            await client.increment(db, name)
            raise KeyError("the block's own")

    await refusal(client, holder(1), tenure.StaleToken)
    assert client.database.total(name) == 0


@case(ON_POSTGRES)
async def test_a_swallowed_error_is_no_success(client, holder, name):
    with pytest.raises(RuntimeError, match="rolled back"):
        async with client.fenced(holder(1)) as db:
            await client.increment(db, name)
            with pytest.raises(Exception, match="duplicate key"):
                await client.sql(db, f"INSERT INTO counters VALUES ('{name}', 0)")
    assert client.database.total(name) == 0


@case()
async def test_an_error_in_a_savepoint_does_no_harm(client, holder, name):
    async with client.fenced(holder(1)) as db:
        with pytest.raises(Exception, match=r"(?i)duplicate|unique"):
            async with client.savepoint(db):
                await client.sql(db, f"INSERT INTO counters VALUES ('{name}', 0)")
        await client.increment(db, name)
    assert client.database.total(name) == 1


@case()
async def test_a_block_that_ends_its_transaction_is_no_success(client, holder, name):
    with pytest.raises(RuntimeError, match="ended before its block"):
        async with client.fenced(holder(1)) as db:
            await client.increment(db, name)
            await client.sql(db, "ROLLBACK")
    assert client.database.total(name) == 0


@case(ON_MYSQL)
async def test_writes_after_a_swallowed_deadlock_are_not_committed(client, holder, name):
    others = [f"{name}-{number}" for number in range(10)]
    for other in others:
        client.database.add_counter(other)
    has_locked = threading.Event()

    async def rival():
        # InnoDB rolls back the transaction that has changed fewer rows.
        async with client.connection() as db, client.transaction(db):
            for other in others:
                await client.increment(db, other)
            has_locked.set()
            await client.increment(db, name)

    with pytest.raises(RuntimeError, match="ended before its block"):
        async with client.fenced(holder(1)) as db:
            await client.increment(db, name)
            started = client.start(rival())
            await client.until(has_locked.is_set)
            with pytest.raises(Exception, match="Deadlock"):
                await client.increment(db, others[0])

            await client.finish(started)
            await client.increment(db, name)
    assert client.database.total(name) == 1


@case()
async def test_sixty_calls_leave_the_rest_of_the_pool_free(client, holder, name):
    lease = holder(1)

    async def read():
        async with client.connection() as db:
            return await client.total(db, name)

    async with Paused(client, lease):
        calls = [client.start(deposit(client, lease)) for _ in range(60)]
        assert await client.finish(client.start(read())) == 0

    for call in calls:
        await client.finish(call)
    assert client.database.total(name) == 61


@case()
async def test_a_nested_call_is_refused_at_once(client, holder, name):
    lease = holder(1)
    async with client.fenced(lease) as db:
        await refusal(client, lease, RuntimeError, "cannot be nested")

        # A task inherits the block's context, and a thread does not.
        kind = RuntimeError if client.is_async else tenure.FenceTimeout
        await client.finish(client.start(refusal(client, lease, kind, "nested", timeout=SHORT)))
        await client.increment(db, name)

    await deposit(client, lease)
    assert client.database.total(name) == 2


@case()
async def test_a_cancellation_rolls_back_and_frees_the_queue(client, holder, name):
    lease = holder(1)

    async def cancelled():
        async with client.fenced(lease) as db:
            await client.increment(db, name)
            if not client.is_async:
                raise KeyboardInterrupt
            asyncio.current_task().cancel()
            await asyncio.sleep(60)

    with pytest.raises(asyncio.CancelledError if client.is_async else KeyboardInterrupt):
        await client.finish(client.start(cancelled()))

    await deposit(client, lease)
    assert client.database.total(name) == 1


@case(["psycopg-async", "session-asyncpg", "session-aiomysql"])
async def test_a_cancelled_wait_leaves_nothing_behind(client, holder, name):
    new = holder(2)
    async with Paused(client, holder(1)):
        in_database, in_queue = (client.start(deposit(client, new)) for _ in range(2))
        await client.until(client.database.has_waiter)
        for call in in_queue, in_database:
            call.cancel()
            with pytest.raises(asyncio.CancelledError):
                await call

    await deposit(client, new)
    assert client.database.total(name) == 2


@case()
async def test_the_block_keeps_the_timeout_of_its_session(client, holder):
    query = {
        "postgresql": "SHOW lock_timeout",
        "mysql": "SELECT concat(@@innodb_lock_wait_timeout, ' ', @@lock_wait_timeout)",
        "sqlite": "PRAGMA busy_timeout",
    }[client.server]
    async with client.fenced(holder(1)) as db:
        assert await client.sql(db, query) == client.database.sql(query)


@case(ON_POSTGRES)
async def test_an_idle_timeout_lets_the_successor_in(client, holder, name):
    old = holder(1)
    await deposit(client, old)

    ended = "idle-in-transaction|closed|lost|conn crashed|network error"
    with pytest.raises(Exception, match=ended) as raised:
        async with Paused(client, old, idle_timeout=1):
            await deposit(client, holder(2))

    assert not isinstance(raised.value, tenure.CommitUnknown)
    assert client.database.total(name) == 2
    await deposit(client, holder(3))


@case(ON_MYSQL + ON_SQLITE)
async def test_an_idle_timeout_needs_postgres(client, holder):
    await refusal(client, holder(1), tenure.Unsupported, "PostgreSQL", idle_timeout=1)


@case(ON_POSTGRES)
async def test_a_failed_commit_says_whether_it_may_have_taken_effect(client, holder):
    create_at_commit(client.database)
    lease = holder(1)

    async def commit_with(statement):
        async with client.fenced(lease) as db:
            await client.sql(db, f"INSERT INTO at_commit VALUES ('{statement}')")

    with pytest.raises(Exception, match="division by zero") as raised:
        await commit_with("SELECT 1 / 0")
    assert not isinstance(raised.value, tenure.TenureError)

    with pytest.raises(tenure.CommitUnknown):
        await commit_with("SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(60)")

    async def commit_with_state(state):
        await commit_with(f"DO $$ BEGIN RAISE ''no'' USING ERRCODE = ''{state}''; END $$")

    with pytest.raises(Exception, match="no") as raised:
        await commit_with_state("AB123")
    assert not isinstance(raised.value, tenure.TenureError)

    for state in "53100", "58030", "XX000":
        with pytest.raises(tenure.CommitUnknown):
            await commit_with_state(state)
