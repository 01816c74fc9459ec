"""The record that a lease writes about its holder after its first renewal."""

from __future__ import annotations

import contextlib
import os
import socket
import time
import uuid
from collections.abc import Iterator
from datetime import datetime, timedelta, timezone
from typing import Any

import psycopg
import pytest
import redis

import tenure
from support import PASSWORD, TIMEOUT, Redis, eventually, output_of, script

# A lease is first renewed after 2 s, and survives a stall of 3 s.
TTL = 6
MAX_RECORDED = 64

# Holds many leases through three renewals. It releases them after a line of input.
HOLD_MANY = """
    async def main():
        locks = [store.lock(f"{name}:{n}", ttl=9) for n in range(2000)]
        leases = await asyncio.gather(*(lock.acquire_async() for lock in locks))
        await asyncio.sleep(10)
        print("holding", flush=True)
        await asyncio.to_thread(input)
        await asyncio.gather(*(lease.release_async() for lease in leases))
    asyncio.run(main())
"""


class OwnRedis:
    """A server that no other test writes to."""

    def __init__(self, server: Redis, prefix: str) -> None:
        self.url = f"redis://:{PASSWORD}@127.0.0.1:{server.port}?prefix={prefix}"
        self.client = redis.Redis("127.0.0.1", server.port, password=PASSWORD)

    def records(self) -> int:
        return len(self.client.keys("*__tenure:1:holder:*"))


class OwnPostgres:
    """A database that no other test writes to."""

    def __init__(self, url: str) -> None:
        self.url = url

    def run(self, statement: str) -> Any:
        with psycopg.connect(self.url, autocommit=True) as connection:
            cursor = connection.execute(statement)
            return cursor.fetchall()[0][0] if cursor.description else None

    def records(self) -> int:
        return int(self.run("SELECT count(*) FROM tenure_v1_holder"))


@pytest.fixture
def own_redis(tmp_path: Any) -> Iterator[OwnRedis]:
    server = Redis(tmp_path)
    own = OwnRedis(server, "shop:")
    with own.client:
        yield own
    server.stop()


@pytest.fixture
def own_postgres(postgres_url: str) -> Iterator[OwnPostgres]:
    database = f"records_{uuid.uuid4().hex}"
    server = OwnPostgres(postgres_url)
    server.run(f"CREATE DATABASE {database}")
    own = OwnPostgres(f"{postgres_url.rpartition('/')[0]}/{database}")
    tenure.init(own.url)
    yield own
    server.run(f"DROP DATABASE {database} WITH (FORCE)")


@pytest.fixture(params=["redis", "postgres"])
def server(request: pytest.FixtureRequest) -> Any:
    return request.getfixturevalue(f"own_{request.param}")


def pids(store: tenure.Store, name: str) -> list[int | None]:
    return [holder.pid for holder in store.status(name).holders]


def await_renewals(lease: tenure.Lease, count: int) -> None:
    for _ in range(count):
        before = time.monotonic() + lease.remaining
        eventually(lambda: time.monotonic() + lease.remaining > before + 1)  # noqa: B023 - awaited


def test_a_renewed_lease_names_its_holder_and_its_grant(server: Any) -> None:
    with tenure.connect(server.url) as store:
        before = datetime.now(timezone.utc) - timedelta(milliseconds=50)
        with store.lock("long", ttl=TTL) as lease, store.lock("short", ttl=3600):
            after = datetime.now(timezone.utc) + timedelta(seconds=1)
            with store.lock("anonymous", ttl=TTL, identify=False) as anonymous:
                eventually(lambda: pids(store, "long") == [os.getpid()])
                await_renewals(anonymous, 2)
                assert server.records() == 1

            (holder,) = store.status("long").holders
            assert (holder.host, holder.token) == (socket.gethostname(), lease.token)
            assert before <= holder.since <= after
        eventually(lambda: server.records() == 0)


def test_readers_permits_and_leaders_are_recorded(server: Any) -> None:
    with tenure.connect(server.url) as store, contextlib.ExitStack() as held:
        for _ in range(2):
            held.enter_context(store.rwlock("read", ttl=TTL).read.acquire())
        held.enter_context(store.semaphore("permit", 1, ttl=TTL))
        held.enter_context(store.election("leader", ttl=TTL).campaign("me"))

        eventually(lambda: pids(store, "read") == [os.getpid()] * 2)
        for name in "permit", "permit~slot~0", "leader":
            eventually(lambda name=name: pids(store, name) == [os.getpid()])
    assert server.records() == 0


def test_the_record_ends_with_a_ticket_a_loss_and_the_process(server: Any) -> None:
    with tenure.connect(server.url) as store:
        detached = store.lock("detached", ttl=TTL).acquire()
        broken = store.lock("broken", ttl=TTL).acquire()
        eventually(lambda: server.records() == 2)
        detached.detach()
        assert store.break_lock("broken", broken.token)
        eventually(lambda: server.records() == 0)

    source = f"""
        with store.lock(name, ttl={TTL}):
            while not store.status(name).holders[0].pid:
                time.sleep(0.01)
    """
    output_of(source, server.url, "exits")
    assert server.records() == 0


def test_a_lease_gets_a_place_that_has_become_free(server: Any) -> None:
    with tenure.connect(server.url) as store:
        first = [store.lock(f"first:{n}", ttl=TTL).acquire() for n in range(MAX_RECORDED)]
        eventually(lambda: server.records() == MAX_RECORDED)
        with store.lock("late", ttl=TTL) as late:
            await_renewals(late, 2)
            assert pids(store, "late") == [None]
            first.pop().release()
            eventually(lambda: pids(store, "late") == [os.getpid()])


def test_2000_leases_have_64_records_and_leave_none(server: Any) -> None:
    with script(HOLD_MANY, server.url, "many") as process:
        assert process.stdout.readline() == "holding\n"
        eventually(lambda: server.records() == MAX_RECORDED)
        with tenure.connect(server.url) as store:
            named = [it for it in store.list() if it.holders[0].pid == process.pid]
        assert len(named) == MAX_RECORDED
        process.communicate("\n", timeout=TIMEOUT)
    assert (process.returncode, server.records()) == (0, 0)


def test_the_records_of_2000_leases_share_requests(own_redis: OwnRedis) -> None:
    own_redis.client.config_set("slowlog-max-len", 100_000)
    own_redis.client.config_set("slowlog-log-slower-than", 0)
    with script(HOLD_MANY, own_redis.url, "many") as process:
        process.communicate("\n", timeout=TIMEOUT)

    log = own_redis.client.execute_command("SLOWLOG", "GET", "100000")
    commands = [entry[3] for entry in log if any(b":holder:" in word for word in entry[3])]
    assert sum(words[0] == b"SET" for words in commands) == MAX_RECORDED
    # On a slow machine, fewer leases are renewed at the same moment.
    assert 0 < sum(words[0].startswith(b"EVAL") for words in commands) <= 2 * MAX_RECORDED
    assert any(words[0] == b"EVAL" and words[2] != b"1" for words in commands)


def test_a_locked_table_costs_only_the_record(own_postgres: OwnPostgres) -> None:
    with tenure.connect(own_postgres.url) as store, psycopg.connect(own_postgres.url) as migration:
        migration.execute("LOCK TABLE tenure_v1_holder")
        # If each record waited for the table, these would together outlast the TTL.
        leases = [store.lock(f"lock:{n}", ttl=TTL).acquire() for n in range(MAX_RECORDED)]
        await_renewals(leases[-1], 3)
        assert all(lease.held for lease in leases)

        migration.rollback()
        eventually(lambda: own_postgres.records() == MAX_RECORDED)


def test_a_long_wait_does_not_wait_for_the_locked_table(own_postgres: OwnPostgres) -> None:
    url = own_postgres.url
    with tenure.connect(url) as store, store.lock("lock") as lease, psycopg.connect(url) as other:
        other.execute("LOCK TABLE tenure_v1_holder")
        with script("store.lock(name, ttl=6).acquire()", url, "lock") as waiter:
            warning = next(line for line in waiter.stderr if "still waiting" in line)
        other.rollback()
    assert f"token {lease.token}" in warning


@pytest.mark.parametrize("obstacle", ["table", "permission"])
def test_a_missing_table_or_permission_is_silent(
    own_postgres: OwnPostgres, obstacle: str, caplog: pytest.LogCaptureFixture
) -> None:
    url = own_postgres.url
    if obstacle == "table":
        own_postgres.run("DROP TABLE tenure_v1_holder")
    else:
        role = f"limited_{uuid.uuid4().hex}"
        own_postgres.run(f"CREATE ROLE {role}; GRANT ALL ON tenure_v1_lease TO {role}")
        url += f"?options=-c%20role%3D{role}"

    with tenure.connect(url) as store, store.lock("lock", ttl=TTL) as lease:
        caplog.clear()
        await_renewals(lease, 2)
        assert pids(store, "lock") == [None]
    assert caplog.messages == []


def test_the_next_holder_deletes_the_record_of_a_crashed_one(own_postgres: OwnPostgres) -> None:
    with script("store.lock(name, ttl=3).acquire(); input()", own_postgres.url, "lock"):
        eventually(lambda: own_postgres.records() == 1)

    with tenure.connect(own_postgres.url) as store, store.lock("lock", ttl=TTL):
        eventually(lambda: pids(store, "lock") == [os.getpid()])
        assert own_postgres.records() == 1
