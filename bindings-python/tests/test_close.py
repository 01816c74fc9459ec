"""Closing a store."""

import asyncio
import os
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import tenure
from support import eventually, is_free, output_of


def test_a_held_lease_is_lost_and_left_to_expire(redis_url, redis_store, name):
    lost = threading.Event()
    with tenure.connect(redis_url) as store:
        lock = store.lock(name, ttl=600, on_lost=lambda _: lost.set())
        lease = lock.acquire()
    assert lost.wait(60)
    with pytest.raises(tenure.LeaseLost, match="closed") as raised:
        lease.check()
    assert raised.value.reason == "closed"
    assert not is_free(redis_store, name)
    store.close()
    for use in (lock.acquire, lock.try_acquire, lock.locked, lambda: store.fence(name).admit(1)):
        with pytest.raises(tenure.Closed):
            use()


def test_a_block_whose_store_is_closed_raises_and_does_not_release(redis_url, redis_store, name):
    store = tenure.connect(redis_url)
    with pytest.raises(tenure.LeaseLost), store.lock(name, ttl=600):
        store.close()
    assert not is_free(redis_store, name)


def test_tasks_are_cancelled_and_waits_end(redis_url, name):
    async def work(lock, entered):
        async with lock:
            entered.set()
            await asyncio.Event().wait()

    async def observe(election, entered):
        async for _ in election.observe_async():
            entered.set()

    async def main():
        async with await tenure.connect_async(redis_url) as store:
            holding, seen = asyncio.Event(), asyncio.Event()
            election = store.election(name)
            leader = asyncio.create_task(work(election.campaign("here"), holding))
            await holding.wait()
            waiter = asyncio.create_task(work(store.lock(name), holding))
            observer = asyncio.create_task(observe(election, seen))
            await seen.wait()
        return await asyncio.gather(leader, waiter, observer, return_exceptions=True)

    errors = asyncio.run(asyncio.wait_for(main(), 60))
    assert [type(error) for error in errors] == [tenure.LeaseLost, tenure.Closed, tenure.Closed]


def test_the_connections_end_although_locks_remain(redis_url, redis_client, name):
    def connections():
        return {client["id"] for client in redis_client.client_list()}

    before = connections()
    store = tenure.connect(redis_url)
    locks = store.lock(name), store.rwlock(name).read, store.semaphore(name, 2)
    for lock in locks:
        with lock:
            pass
    opened = connections() - before
    assert opened
    store.close()
    eventually(lambda: not opened & connections())


def test_a_lazy_store_does_not_connect_to_close_or_afterwards(tmp_path):
    store = tenure.connect(tmp_path / "locks", lazy=True)
    store.close()
    with pytest.raises(tenure.Closed):
        store.lock("job").acquire()
    assert os.listdir(tmp_path) == []


def test_closing_ends_a_lazy_store_s_attempt_to_connect():
    with socket.create_server(("127.0.0.1", 0)) as silent, ThreadPoolExecutor() as pool:
        store = tenure.connect(f"redis://127.0.0.1:{silent.getsockname()[1]}", lazy=True)
        waiter = pool.submit(store.lock("job").acquire)
        with silent.accept()[0]:
            store.close()
            assert isinstance(waiter.exception(60), tenure.Closed)


def test_a_child_closes_only_its_own_connection(address, name):
    source = """
        import os
        lease = store.lock(name).acquire()
        if os.fork() == 0:
            store.lock(name + "-child").acquire().release()
            store.close()
            os._exit(0)
        print(os.wait()[1], lease.held, store.lock(name).try_acquire())
        store.close()
        if os.fork() == 0:
            try:
                store.lock(name + "-child").acquire()
            except tenure.Closed:
                os._exit(0)
            os._exit(1)
        print(os.wait()[1])
    """
    assert output_of(source, address, name) == ["0", "True", "None", "0"]
