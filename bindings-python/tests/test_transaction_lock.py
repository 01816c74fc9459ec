"""`lock_transaction` on each client of PostgreSQL."""

import asyncio
import contextlib
import time

import psycopg
import pytest

import tenure
from fenced_cases import ASYNCHRONOUS, BOTH_KINDS, ON_MYSQL, ON_POSTGRES, ON_SQLITE, case
from fenced_clients import CLIENTS, Psycopg, SqlAlchemy

UPDATES = 20
OWN_TIMEOUTS = (
    "SELECT set_config('lock_timeout', '50ms', true), set_config('statement_timeout', '1s', true)"
)
TIMEOUTS = "SELECT current_setting('lock_timeout') || ' ' || current_setting('statement_timeout')"

DIRECT = [name for name in ON_POSTGRES if CLIENTS[name][0] == "postgres"]
CANCELLABLE = [name for name in ON_POSTGRES if name in ASYNCHRONOUS]
WITH_POOLS = [name for name in ON_POSTGRES if not name.startswith("django")]


async def lock(client, db, key, **options):
    if client.is_async:
        await tenure.lock_transaction_async(db, key, **options)
    else:
        tenure.lock_transaction(db, key, **options)


@contextlib.asynccontextmanager
async def transaction(client):
    async with client.connection() as db, client.transaction(db):
        yield db


@contextlib.contextmanager
def holding(database, key):
    with psycopg.connect(database.url) as holder:
        tenure.lock_transaction(holder, key)
        yield holder


async def commit_for_waiter(client, holder):
    await client.until(client.database.has_waiter)
    holder.commit()


def assert_all_updates_are_kept(client, name):
    async def increment():
        async with transaction(client) as db:
            await lock(client, db, name)
            total = await client.total(db, name)
            await client.sql(db, "SELECT 1 FROM pg_sleep(0.01)")
            await client.sql(db, f"UPDATE counters SET total = {total + 1} WHERE name = '{name}'")

    async def increment_concurrently():
        for job in [client.start(increment()) for _ in range(UPDATES)]:
            await client.finish(job)

    client.run(increment_concurrently)
    assert client.database.total(name) == UPDATES


@pytest.mark.parametrize("client", DIRECT, indirect=True)
def test_concurrent_updates_are_all_kept(client, name):
    assert_all_updates_are_kept(client, name)


@pytest.mark.parametrize("kind", DIRECT)
def test_concurrent_updates_are_all_kept_through_pgbouncer(databases, postgres, kind, name):
    _, create = CLIENTS[kind]
    assert_all_updates_are_kept(create(databases["pgbouncer"]), name)


@case(ON_POSTGRES)
async def test_a_free_lock_changes_no_setting(client, name):
    async with transaction(client) as db:
        await lock(client, db, name)
        tried = "SELECT coalesce(current_setting('tenure.xact_tried', true), '')"
        assert await client.sql(db, tried) == ""


@case(ON_POSTGRES)
async def test_shared_holders_overlap_and_exclude_an_exclusive_one(client, name):
    with holding(client.database, name) as other:
        async with transaction(client) as db:
            with pytest.raises(tenure.Busy):
                await lock(client, db, name, shared=True, blocking=False)

            commit = client.start(commit_for_waiter(client, other))
            await lock(client, db, name, shared=True)
            await client.finish(commit)

            with pytest.raises(tenure.Busy):
                tenure.lock_transaction(other, name, blocking=False)
            tenure.lock_transaction(other, name, shared=True, blocking=False)


def test_a_shared_holder_and_a_fenced_transaction_exclude_each_other(postgres, name):
    with psycopg.connect(postgres.url) as reader, psycopg.connect(postgres.url) as writer:
        with tenure.fenced(name, 1, writer), pytest.raises(tenure.Busy):
            tenure.lock_transaction(reader, name, shared=True, blocking=False)

        tenure.lock_transaction(reader, name, shared=True)
        blocked = pytest.raises(tenure.FenceTimeout, match=f"backend {reader.info.backend_pid} ")
        with blocked, tenure.fenced(name, 1, writer, timeout=0.2):
            pytest.fail("the block has run")


def test_shared_must_be_a_bool():
    with pytest.raises(TypeError, match="shared must be a bool, not str"):
        tenure.lock_transaction(None, 7, shared="exclusive")


def test_a_driver_that_hides_its_transaction_must_show_it(postgres, name, monkeypatch):
    monkeypatch.setattr("tenure._transaction_lock.is_in_transaction", lambda _: None)
    with psycopg.connect(postgres.url, autocommit=True) as connection:
        with pytest.raises(RuntimeError, match="no transaction"):
            tenure.lock_transaction(connection, name)
        with connection.transaction():
            tenure.lock_transaction(connection, name)


@case(ON_POSTGRES)
async def test_a_wait_leaves_the_transaction_and_its_timeouts_as_they_were(client, name):
    with holding(client.database, name) as holder:
        async with transaction(client) as db:
            await client.sql(db, OWN_TIMEOUTS)
            await client.increment(db, name)
            with pytest.raises(tenure.Busy, match=name):
                await lock(client, db, name, blocking=False)

            started = time.monotonic()
            with pytest.raises(tenure.Busy):
                await lock(client, db, name, timeout=1.2)
            assert time.monotonic() - started >= 1.2, "it outlasts the session's own timeouts"
            assert await client.sql(db, TIMEOUTS) == "50ms 1s"

            commit = client.start(commit_for_waiter(client, holder))
            await lock(client, db, name)
            await client.finish(commit)
            assert await client.sql(db, TIMEOUTS) == "50ms 1s"
    assert client.database.total(name) == 1


@case(CANCELLABLE)
async def test_a_cancellation_leaves_the_transaction_usable(client, name):
    with holding(client.database, name):
        async with transaction(client) as db:
            await client.sql(db, OWN_TIMEOUTS)
            await client.increment(db, name)
            waiter = client.start(lock(client, db, name))
            await client.until(client.database.has_waiter)

            # The cancel scopes of AnyIO also cancel again and again.
            while not waiter.done():
                waiter.cancel()
                await asyncio.sleep(0.001)
            assert waiter.cancelled()
            assert await client.sql(db, TIMEOUTS) == "50ms 1s"
    assert client.database.total(name) == 1


@case(CANCELLABLE)
async def test_concurrent_calls_on_one_transaction_run_in_order(client, name):
    granted = []

    async def lock_and_note(db, key):
        await lock(client, db, key)
        granted.append(key)

    keys = [name, f"{name}-2", f"{name}-free"]
    with holding(client.database, name) as holder:
        tenure.lock_transaction(holder, keys[1])
        async with transaction(client) as db:
            await client.sql(db, OWN_TIMEOUTS)
            calls = [lock_and_note(db, key) for key in keys]
            await asyncio.gather(*calls, commit_for_waiter(client, holder))
            assert granted == keys
            assert await client.sql(db, TIMEOUTS) == "50ms 1s"


@case(CANCELLABLE)
async def test_a_call_behind_a_waiting_one_can_give_up(client, name):
    with holding(client.database, name) as holder:
        async with transaction(client) as db:
            await asyncio.gather(*(lock(client, db, key, blocking=False) for key in (1, 2, 3)))

            options = [{"blocking": False}, {"timeout": 0.05}, {}, {}]
            first = asyncio.create_task(lock(client, db, name))
            tried, timed, cancelled, last = (
                asyncio.create_task(lock(client, db, 4, **it)) for it in options
            )
            try:
                for call in tried, timed:
                    with pytest.raises(tenure.Busy, match="an earlier call"):
                        await call
                cancelled.cancel()
                await asyncio.wait([cancelled])
                assert cancelled.cancelled()
                assert not last.done()
            finally:
                holder.commit()
                await asyncio.gather(first, last)


@case(BOTH_KINDS)
async def test_a_deadlock_gives_one_side_the_error_of_its_client(client, name):
    holders = []

    async def lock_both(first, second):
        try:
            async with transaction(client) as db:
                await client.sql(db, "SET LOCAL statement_timeout = '900ms'")
                await lock(client, db, (first, 1))
                holders.append(first)
                await client.until(lambda: len(holders) == 2)
                await lock(client, db, (second, 1))
        except psycopg.errors.DeadlockDetected:
            return "deadlock"
        return "committed"

    jobs = [client.start(lock_both(1, 2)), client.start(lock_both(2, 1))]
    assert sorted([await client.finish(job) for job in jobs]) == ["committed", "deadlock"]


@pytest.mark.parametrize("level", ["REPEATABLE READ", "SERIALIZABLE"])
@case(ON_POSTGRES)
async def test_an_older_snapshot_is_refused_also_for_a_try(client, level):
    async with transaction(client) as db:
        await client.sql(db, f"SET TRANSACTION ISOLATION LEVEL {level}")
        for blocking in True, False:
            with pytest.raises(RuntimeError, match=f"at {level}, .* use READ COMMITTED"):
                await lock(client, db, 7, blocking=blocking)
        assert client.database.sql("SELECT pg_try_advisory_xact_lock(7)")


@case(WITH_POOLS)
async def test_a_pool_an_engine_and_a_factory_are_refused(client, name):
    with pytest.raises(TypeError, match="a pool has no transaction"):
        await lock(client, client.source, name)


@contextlib.asynccontextmanager
async def in_autocommit(client):
    if isinstance(client, SqlAlchemy):
        client.engine.update_execution_options(isolation_level="AUTOCOMMIT")

    async with client.connection() as db:
        if isinstance(client, Psycopg) and client.is_async:
            await db.set_autocommit(True)
        elif isinstance(client, Psycopg):
            db.autocommit = True
        yield db


@case(ON_POSTGRES)
async def test_a_connection_without_a_transaction_is_refused(client, name):
    async with in_autocommit(client) as db:
        with pytest.raises(RuntimeError, match="no transaction is open"):
            await lock(client, db, name)
        with holding(client.database, name), pytest.raises(RuntimeError, match="no transaction"):
            await lock(client, db, name, blocking=False)


@case(WITH_POOLS)
async def test_a_transaction_that_begins_implicitly_keeps_the_lock(client, name):
    async with client.connection() as db:
        await lock(client, db, 7)
        assert not client.database.sql("SELECT pg_try_advisory_xact_lock(7)")
    assert client.database.sql("SELECT pg_try_advisory_xact_lock(7)")


@case(ON_MYSQL + ON_SQLITE)
async def test_another_database_is_refused_by_name(client, name):
    async with transaction(client) as db:
        with pytest.raises(tenure.Unsupported, match=f"needs PostgreSQL, not {client.server}"):
            await lock(client, db, name)


@case(BOTH_KINDS)
async def test_the_function_for_the_other_kind_of_client_is_refused(client, name):
    async with transaction(client) as db:
        if client.is_async:
            with pytest.raises(TypeError, match="await lock_transaction_async"):
                tenure.lock_transaction(db, name)
        else:
            with pytest.raises(TypeError, match="this client blocks"):
                await tenure.lock_transaction_async(db, name)
