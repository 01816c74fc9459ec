"""Once per period, and who holds a lock."""

import asyncio
import os
import socket
from datetime import datetime, timedelta, timezone

import pytest

import tenure
from support import eventually, is_free

# No period of this length ends while a test runs.
CENTURY = timedelta(days=36500)


def runs(lock):
    try:
        with lock:
            return True
    except tenure.AlreadyDone:
        return False


def test_a_job_is_retried_until_it_has_succeeded_once(store, name):
    job = store.lock(name, once_per=CENTURY)
    with pytest.raises(KeyError), job:
        raise KeyError
    job.acquire().release()
    assert [runs(job), runs(job)] == [True, False]
    assert is_free(store, name)


def test_an_async_job_records_its_success(memory, name):
    @memory.lock(name, once_per=CENTURY)
    async def job():
        return "ran"

    assert asyncio.run(job()) == "ran"
    with pytest.raises(tenure.AlreadyDone):
        asyncio.run(job())


def test_a_job_that_lost_its_lease_is_not_done(memory, name):
    with pytest.raises(tenure.LeaseLost), memory.lock(name, once_per=CENTURY, at_most=1) as lease:
        eventually(lambda: not lease.held)
    assert runs(memory.lock(name, once_per=CENTURY))


def test_the_due_time_and_the_offset_choose_the_period(memory, name):
    def run_at(day, hour):
        due = datetime(2020, 1, day, hour, tzinfo=timezone.utc)
        return runs(memory.lock(name, once_per=86400, offset=timedelta(hours=6), due=due))

    assert [run_at(1, 7), run_at(2, 5), run_at(2, 7)] == [True, False, True]


@pytest.mark.parametrize("options", [{"at_least": 3600}, {"once_per": CENTURY, "retry": False}])
def test_a_failed_run_can_count(memory, name, options):
    job = memory.lock(name, **options)
    with pytest.raises(KeyError), job:
        raise KeyError
    assert not runs(job)


def test_status_names_a_holder_that_opted_in(store, name):
    assert not store.status(name).held
    with store.lock(name, label="nightly backup") as lease:
        eventually(lambda: store.status(name).holders[0].label)
        (holder,) = asyncio.run(store.status_async(name)).holders
    assert (holder.token, holder.label) == (lease.token, "nightly backup")
    assert (holder.host, holder.pid) == (socket.gethostname(), os.getpid())
    assert abs(datetime.now(timezone.utc) - holder.since) < timedelta(minutes=5)


def test_list_yields_the_held_locks_with_a_prefix(store, name):
    async def names():
        return {status.name async for status in store.list_async(name + ":")}

    with store.multi_lock([name + ":a", name + ":b", name]):
        expected = {name + ":a", name + ":b"}
        assert {status.name for status in store.list(name + ":")} == expected
        assert asyncio.run(names()) == expected


def test_break_frees_only_the_grant_with_that_token(redis_store, name):
    lease = redis_store.lock(name).acquire()
    assert not redis_store.break_lock(name, lease.token + 1)
    assert not is_free(redis_store, name)
    assert asyncio.run(redis_store.break_lock_async(name, lease.token))
    assert is_free(redis_store, name)
    lease.release()


def test_application_data_is_named_and_not_broken(redis_store, redis_client, name):
    redis_client.set(name, "ab" * 16 + ":7")
    assert not redis_store.break_lock(name, 7)
    assert redis_client.exists(name)
    (warning,) = redis_store.status(name).warnings
    assert f'the key "{name}" never expires' in warning
