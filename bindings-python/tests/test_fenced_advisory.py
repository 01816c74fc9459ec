"""`fenced` beside the other holders of its name's advisory lock: a transaction, or a session."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

import tenure
from databases import Database
from fenced_cases import ON_POSTGRES, SHORT, Paused, case, deposit, refusal
from pauses_bank import NAME, READ, WRITE
from support import TIMEOUT, eventually
from tenure.testing import ExplorationError

WAITERS = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted"


@pytest.fixture
def other(databases: dict[str, Database]) -> Iterator[psycopg.Connection]:
    with psycopg.connect(databases["postgres"].url) as connection:
        yield connection


@pytest.fixture
def db(postgres: Database) -> Iterator[psycopg.Connection]:
    with psycopg.connect(postgres.url, autocommit=True) as connection:
        yield connection


@pytest.fixture
def advisory(postgres: Database) -> Iterator[tenure.Store]:
    _, address = postgres.url.split("://")
    with tenure.connect(f"postgres+advisory://{address}") as store:
        yield store


@case(ON_POSTGRES)
async def test_it_and_a_transactions_lock_exclude_each_other(client, holder, name, other) -> None:
    lease = holder(1)
    async with Paused(client, lease):
        with pytest.raises(tenure.Busy):
            tenure.lock_transaction(other, name, blocking=False)

    tenure.lock_transaction(other, name)
    cause = f"advisory lock.* backend {other.info.backend_pid} "
    await refusal(client, lease, tenure.FenceTimeout, cause, timeout=SHORT)

    waiting = client.start(deposit(client, lease))
    await client.until(lambda: client.database.sql(WAITERS) > 0)
    other.execute("UPDATE counters SET total = 10 WHERE name = %s", [name])
    other.commit()
    await client.finish(waiting)
    assert client.database.total(name) == 11


def test_a_transactions_lock_of_the_same_name_works_in_the_block(memory, name, db) -> None:
    with memory.lock(name).fenced(db):
        tenure.lock_transaction(db, name, blocking=False)


def test_the_prefix_of_a_store_is_no_part_of_the_name(redis_url, name, db, other) -> None:
    with (
        tenure.connect(f"{redis_url}&prefix=shop:") as store,
        store.lock(name).fenced(db),
        pytest.raises(tenure.Busy),
    ):
        tenure.lock_transaction(other, name, blocking=False)


def test_no_lease_of_the_advisory_store_waits_for_its_own_session(advisory, name, db) -> None:
    kinds = [
        advisory.lock(name),
        advisory.rwlock(f"{name} writer").write,
        advisory.semaphore(f"{name} permit", 2),
        advisory.multi_lock([f"{name} a", f"{name} b"]),
    ]
    for lock in kinds:
        with lock.fenced(db, timeout=SHORT):
            pass

    with advisory.lock(name) as lease, tenure.fenced(name, lease.token, db, timeout=SHORT):
        pass
    campaign = advisory.election(f"{name} leader").campaign("me")
    with campaign as leader, leader.fenced(db, timeout=SHORT):
        pass


def test_a_late_token_gives_way_to_the_advisory_holders_call(advisory, name, postgres) -> None:
    def write(token: int) -> None:
        with psycopg.connect(postgres.url) as db, tenure.fenced(name, token, db):
            db.execute("UPDATE counters SET total = total + 1 WHERE name = %s", [name])

    with advisory.lock(name) as old:
        late_token = old.token

    with advisory.lock(name) as lease, ThreadPoolExecutor() as threads:
        late = threads.submit(write, late_token)
        eventually(lambda: postgres.sql(WAITERS) > 0)
        write(lease.token)
        assert isinstance(late.exception(TIMEOUT), tenure.StaleToken)
    assert postgres.total(name) == 1


def test_no_pause_loses_a_deposit_beside_a_transactions_lock(bank_on) -> None:
    bank = bank_on()

    def with_fence(store: tenure.Store) -> None:
        with store.lock(NAME).fenced(bank.engine) as db:
            db.execute(WRITE, {"balance": db.scalar(READ) + 10})

    def with_lock(store: tenure.Store, key: str = NAME) -> None:
        with store.lock(NAME), bank.engine.begin() as db:
            tenure.lock_transaction(db, key)
            db.execute(WRITE, {"balance": db.scalar(READ) + 10})

    assert bank.explore(with_fence, rival=with_lock).blocked > 0
    with pytest.raises(ExplorationError, match="the balance is 10"):
        bank.explore(with_fence, rival=lambda store: with_lock(store, "another name"))
