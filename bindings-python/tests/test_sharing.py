"""Reader-writer locks, semaphores and multi-locks."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest

import tenure
from support import TIMEOUT, eventually, is_free


def test_readers_share_a_lock_and_exclude_writers(store, name):
    lock = store.rwlock(name, blocking=False)
    with lock.read as first, lock.read as second:
        assert first.read_token < second.read_token
        assert not hasattr(first, "token")
        assert lock.write.try_acquire() is None
        assert not is_free(store, name)
    with lock.write as writer:
        assert writer.token > second.read_token
        assert lock.read.try_acquire() is None


@pytest.mark.parametrize("url", ["redis_url", "postgres_url"])
def test_a_read_fence_rejects_a_deposed_writer_and_a_deposed_reader(request, url, name):
    store = tenure.connect(request.getfixturevalue(url))
    lock, fence = store.rwlock(name), store.fence(name)
    with lock.write as old_writer:
        old_writer.install_fence()
    with lock.read as first, lock.read as second:
        second.install_fence()
        fence.install_read(first.read_token)
        first.check_fence()
        with pytest.raises(tenure.StaleToken):
            fence.admit(old_writer.token)
    with lock.write as writer:
        writer.install_fence()
    with pytest.raises(tenure.StaleToken):
        fence.admit_read(second.read_token)


def test_a_semaphore_admits_its_limit(store, name):
    semaphore = store.semaphore(name, 2)
    with semaphore as first, semaphore as second:
        assert {first.slot, second.slot} == {0, 1}
        assert first.read_token != second.read_token
        assert semaphore.try_acquire() is None
        assert not is_free(store, name)
    assert is_free(store, name)


def test_tasks_wait_for_permits(memory, name):
    semaphore, inside = memory.semaphore(name, 3), set()

    async def work():
        async with semaphore as permit:
            assert permit.slot not in inside
            inside.add(permit.slot)
            await asyncio.sleep(0.005)
            inside.remove(permit.slot)
            return permit.slot, permit.token

    async def main():
        return await asyncio.gather(*(work() for _ in range(12)))

    permits = asyncio.run(main())
    assert len(set(permits)) == 12
    assert {slot for slot, _ in permits} == {0, 1, 2}


def test_a_store_without_a_shared_mode_needs_slots_only(redlock_url, name):
    store = tenure.connect(redlock_url)
    assert store.guarantees.sharing == "none"
    with pytest.raises(tenure.Unsupported):
        store.rwlock(name)
    with pytest.raises(tenure.Unsupported, match="slots_only"):
        store.semaphore(name, 1)
    semaphore = store.semaphore(name, 1, slots_only=True)
    with semaphore as permit:
        assert permit.read_token is None
        assert semaphore.try_acquire() is None
        assert is_free(store, name)


@pytest.mark.parametrize("limit", [0, -1, 129, 2**70])
def test_a_limit_out_of_range_is_refused(memory, limit):
    with pytest.raises(tenure.InvalidArgument, match="128"):
        memory.semaphore("exports", limit)


def test_multi_locks_in_opposite_orders_do_not_deadlock(store, name):
    names = [name + "-b", name + "-a"]

    def transfer(turn):
        with store.multi_lock(names[:: 1 if turn % 2 else -1], timeout=TIMEOUT) as leases:
            assert list(leases.tokens) == sorted(names)
            return leases.tokens[names[0]]

    with ThreadPoolExecutor(4) as pool:
        assert len(set(pool.map(transfer, range(12)))) == 12


def test_a_multi_lock_takes_all_or_nothing(memory):
    with memory.lock("b"):
        assert memory.multi_lock(["a", "b"]).try_acquire() is None
        eventually(lambda: is_free(memory, "a"))
    with pytest.raises(TypeError, match="list of names"):
        memory.multi_lock("ab")
    for names in ([], ["a", "a"]):
        with pytest.raises(tenure.InvalidArgument):
            memory.multi_lock(names)


def test_the_loss_of_one_member_cancels_the_block(redis_store, redis_client, name):
    async def main():
        async with redis_store.multi_lock([name, name + "-b"], ttl=12):
            redis_client.delete(name + "-b")
            await asyncio.sleep(TIMEOUT)

    with pytest.raises(tenure.LeaseLost):
        asyncio.run(main())
