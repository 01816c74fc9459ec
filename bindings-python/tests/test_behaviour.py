"""The core cases of the behaviour suite, on each store."""

import asyncio
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest

import tenure
from support import TIMEOUT, eventually, is_free, script


def test_a_free_lock_is_granted_and_released(store, name):
    with store.lock(name, ttl=timedelta(seconds=60)) as lease:
        lease.check()
        assert (lease.name, lease.held, lease.should_stop) == (name, True, False)
        if store.guarantees.tenancy == "term":
            assert 0 < lease.remaining <= 60
        else:
            assert lease.remaining is None
    assert (lease.held, lease.should_stop, lease.remaining) == (False, True, 0)
    with pytest.raises(tenure.LeaseLost) as ended:
        lease.check()
    assert ended.value.reason == "released"
    assert is_free(store, name)


def test_a_held_lock_is_busy_for_everybody_else(store, address, name):
    with store.lock(name):
        for client in (store, tenure.connect(address)):
            with pytest.raises(tenure.Busy, match=name), client.lock(name, blocking=False):
                pytest.fail("two holders")
        assert is_free(store, name + "-other")


def test_a_waiter_stops_waiting_at_its_timeout(store, name):
    with store.lock(name):
        started = time.monotonic()
        with pytest.raises(tenure.Busy), store.lock(name, timeout=0.2):
            pytest.fail("two holders")
        assert time.monotonic() - started > 0.15


def test_threads_that_share_one_lock_take_turns_with_rising_tokens(store, name):
    lock, inside, tokens = store.lock(name), threading.Lock(), []

    def work(_):
        with lock as lease:
            assert inside.acquire(blocking=False)
            assert lock.lease is lease
            tokens.append(lease.token)
            time.sleep(0.001)
            inside.release()

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(work, range(40)))
    assert len(tokens) == 40
    assert tokens == sorted(set(tokens))


def test_tasks_that_share_one_lock_take_turns_with_rising_tokens(store, name):
    lock, tokens = store.lock(name), []

    async def work():
        async with lock as lease:
            tokens.append(lease.token)
            await asyncio.sleep(0.001)
            assert tokens[-1] == lock.lease.token

    async def main():
        await asyncio.gather(*(work() for _ in range(20)))

    asyncio.run(main())
    assert len(tokens) == 20
    assert tokens == sorted(set(tokens))


def test_a_task_that_is_cancelled_at_any_point_leaks_no_lease(store, name):
    async def work():
        async with store.lock(name):
            await asyncio.sleep(0)

    async def main():
        for steps in range(30):
            task = asyncio.create_task(work())
            for _ in range(steps % 10):
                await asyncio.sleep(0)
                # Blocks the loop, so that the grant arrives before the task can take it.
                time.sleep(0.001 * (steps // 10))
            task.cancel()
            await asyncio.wait([task])
            # The finished task, whose traceback refers to its frames, is still alive.
            async with store.lock(name, timeout=TIMEOUT):
                pass

    asyncio.run(main())


def test_an_exception_in_the_block_releases_the_lock(store, name):
    with pytest.raises(KeyError), store.lock(name):
        raise KeyError
    assert is_free(store, name)


def test_a_holder_that_is_killed_is_followed(store, address, name):
    source = "print(store.lock(name, ttl=12).acquire().token); input()"
    with script(source, address, name) as holder:
        token = int(holder.stdout.readline())
    with store.lock(name, timeout=TIMEOUT) as lease:
        assert lease.token > token


def test_a_second_release_leaves_the_successor_alone(store, name):
    first = store.lock(name).acquire()
    assert first.release()
    with store.lock(name):
        assert not first.release()
        assert not is_free(store, name)


def test_names_are_any_bytes(store, name):
    names = [name + end for end in ("/a b", "é", "É", "'; --", "\0", "\udcff")]
    leases = [store.lock(each).acquire(blocking=False) for each in names]
    assert [lease.name for lease in leases] == names
    assert not is_free(store, name.encode() + b"\xff")
    assert all(lease.release() for lease in leases)


def test_a_fence_rejects_an_earlier_holder(store, name):
    fence = store.fence(name)
    with store.lock(name) as old:
        old.install_fence()
        fence.admit(old.token)
    with store.lock(name) as new:
        asyncio.run(new.install_fence_async())
        with pytest.raises(tenure.StaleToken):
            fence.admit(old.token)
        new.check_fence()
        fence.install(new.token + 1)
        with pytest.raises(tenure.StaleToken):
            new.check_fence()


def test_everybody_sees_who_leads_and_a_candidate_takes_over(store, name):
    election = store.election(name)
    assert election.leader() is None
    with ThreadPoolExecutor(1) as pool:
        with election.campaign("first") as first:
            assert next(filter(None, election.observe())) == tenure.Leader(first.token, b"first")
            with pytest.raises(tenure.Busy):
                election.campaign("impatient").acquire(blocking=False)
            candidate = pool.submit(election.campaign(b"\xff").acquire)
            first.proclaim("moved")
            eventually(lambda: election.leader() == tenure.Leader(first.token, b"moved"))
        second = candidate.result(TIMEOUT)

    async def observe():
        async for leader in election.observe_async():
            if leader and leader.token == second.token:
                return leader, await election.leader_async()

    assert asyncio.run(observe()) == (tenure.Leader(second.token, b"\xff"),) * 2
    second.release()
