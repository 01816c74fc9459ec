"""What `LeaseLost` says about the fenced transactions of its lease."""

import asyncio
import contextlib
import copy
import pickle
import queue
import sys

import pytest

import tenure
import tenure.testing
from fenced_cases import (
    ASYNCHRONOUS,
    BOTH_KINDS,
    ON_POSTGRES,
    ON_SERVERS,
    Paused,
    case,
    deposit,
    held_commits,
    lose,
    refusal,
)
from support import TIMEOUT

UNKNOWN = ", and the outcome of another is unknown"


def figures(error):
    return error.committed, error.commit_unknown, str(error).partition("; ")[2]


def checked(lease):
    with pytest.raises(tenure.LeaseLost) as raised:
        lease.check()
    return raised.value


def test_a_lease_without_fenced_transactions_says_nothing_of_them(memory, name):
    with pytest.raises(tenure.LeaseLost) as raised, memory.lock(name) as lease:
        lose(memory, lease)
    assert figures(raised.value) == (0, False, "")


@case()
async def test_the_exit_counts_only_what_has_committed(client, memory, name):
    with pytest.raises(tenure.LeaseLost) as raised, memory.lock(name) as lease:
        await deposit(client, lease)
        with contextlib.suppress(KeyError):
            async with client.fenced(lease) as db:
                await client.increment(db, name)
                raise KeyError

        async with client.fenced(lease) as db:
            lose(memory, lease)
            await client.increment(db, name)

    assert figures(raised.value) == (2, False, "2 fenced transactions committed")
    assert client.database.total(name) == 2


@case(BOTH_KINDS)
async def test_every_error_of_the_lease_has_the_figures(client, memory, name):
    reported = queue.Queue()
    lease = memory.lock(name, on_lost=reported.put).acquire()
    await deposit(client, lease)
    lose(memory, lease)

    errors = [checked(lease), await refusal(client, lease, tenure.LeaseLost)]
    errors.append(reported.get(timeout=TIMEOUT))
    lease.release()
    for method in lease.detach, lease.check_fence, lease.install_fence, lease.__enter__:
        with pytest.raises(tenure.LeaseLost) as raised:
            method()
        errors.append(raised.value)
    errors += [
        copy.copy(errors[0]),
        copy.deepcopy(errors[0]),
        pickle.loads(pickle.dumps(errors[0])),
    ]

    assert {figures(error) for error in errors} == {(1, False, "1 fenced transaction committed")}
    assert {(type(error), error.reason) for error in errors} == {(tenure.LeaseLost, "session_lost")}


@case(BOTH_KINDS)
async def test_an_error_is_brought_up_to_date_when_it_leaves_the_lock(client, memory, name):
    with pytest.raises(tenure.LeaseLost) as raised, memory.lock(name) as lease:
        async with client.fenced(lease) as db:
            lose(memory, lease)
            error = checked(lease)
            assert figures(error) == (0, False, "0 fenced transactions committed")
            await client.increment(db, name)
        raise error

    assert raised.value is error
    assert figures(error) == (1, False, "1 fenced transaction committed")


@pytest.mark.skipif(sys.version_info < (3, 11), reason="needs TaskGroup")
@case(["psycopg-async"])
async def test_an_error_from_a_task_of_the_block_is_brought_up_to_date(client, memory, name):
    async def check():
        lease.check()

    with pytest.raises(Exception, match="TaskGroup") as raised, memory.lock(name) as lease:
        async with client.fenced(lease), asyncio.TaskGroup() as group:
            lose(memory, lease)
            group.create_task(check())

    (error,) = raised.value.exceptions
    assert figures(error) == (0, False, "0 fenced transactions committed")


@case(BOTH_KINDS)
async def test_the_error_of_another_lease_keeps_its_own_figures(client, memory, name):
    other = memory.lock(f"{name}-other").acquire()
    lose(memory, other)
    with pytest.raises(tenure.LeaseLost) as raised, memory.lock(name) as lease:
        await deposit(client, lease)
        other.check()
    assert figures(raised.value) == (0, False, "")


@case(BOTH_KINDS)
async def test_a_block_that_is_open_elsewhere_is_unknown(client, memory, name):
    lease = memory.lock(name).acquire()
    async with Paused(client, lease):
        with pytest.raises(tenure.LeaseLost) as raised, lease:
            lose(memory, lease)

    assert figures(raised.value) == (0, True, "0 fenced transactions committed" + UNKNOWN)
    assert figures(checked(lease)) == (1, False, "1 fenced transaction committed")
    assert client.database.total(name) == 1


@case(ON_SERVERS)
async def test_a_commit_without_a_reply_stays_unknown(client, relay, memory, name):
    with pytest.raises(tenure.LeaseLost) as raised, memory.lock(name) as lease:
        with pytest.raises(tenure.CommitUnknown):
            async with client.fenced(lease) as db:
                await client.increment(db, name)
                relay.cut_reply(lambda _: client.database.total(name) == 1)
        await deposit(client, lease)
        lose(memory, lease)

    assert figures(raised.value) == (1, True, "1 fenced transaction committed" + UNKNOWN)
    assert figures(pickle.loads(pickle.dumps(raised.value))) == figures(raised.value)
    assert client.database.total(name) == 2


@case(ASYNCHRONOUS)
async def test_a_loss_that_cancels_an_open_block_rolls_it_back(client, memory, name):
    with pytest.raises(tenure.LeaseLost) as raised:
        async with memory.lock(name) as lease, client.fenced(lease) as db:
            await client.increment(db, name)
            lose(memory, lease)
            await asyncio.sleep(TIMEOUT)

    assert figures(raised.value) == (0, False, "0 fenced transactions committed")
    assert client.database.total(name) == 0


@case([name for name in ASYNCHRONOUS if name in ON_POSTGRES])
async def test_a_loss_that_cancels_a_commit_makes_it_unknown(client, memory, name):
    async def pay(wait_at_commit):
        async with memory.lock(name) as lease, client.fenced(lease) as db:
            await client.sql(db, wait_at_commit)

    with held_commits(client.database) as wait_at_commit:
        call = client.start(pay(wait_at_commit))
        await client.until(client.database.has_waiter)
        tenure.testing.lose(memory, name)
        with pytest.raises(tenure.LeaseLost) as raised:
            await call

    assert figures(raised.value) == (0, True, "0 fenced transactions committed" + UNKNOWN)
