"""What a holder sees when it loses its lease."""

import asyncio
import contextlib
import logging
import queue
import sys
import threading

import pytest

import tenure
from support import TIMEOUT, eventually, is_free

needs_uncancel = pytest.mark.skipif(sys.version_info < (3, 11), reason="needs Task.uncancel")


def test_a_deleted_key_is_reported_everywhere(redis_store, redis_client, name, caplog):
    errors = queue.Queue()
    lock = redis_store.lock(name, ttl=12, on_lost=errors.put)
    with pytest.raises(tenure.LeaseLost, match="no longer has it") as left, lock as lease:
        redis_client.delete(name)
        assert errors.get(timeout=TIMEOUT).reason == "gone"
        assert (lease.held, lease.should_stop, lease.remaining) == (False, True, 0)
        with pytest.raises(tenure.LeaseLost):
            lease.check()
        record = eventually(lambda: [r for r in caplog.records if r.levelno == logging.ERROR])[0]
    assert left.value.reason == "gone"
    assert record.name == "tenure"
    assert record.tenure == {"lock": name, "token": str(lease.token), "cause": "gone"}


@pytest.mark.parametrize("form", ["lock", "period", "reader", "multi", "leader"])
def test_a_release_that_finds_the_lease_gone_is_a_loss(memory, name, form):
    def lock():
        return {
            "lock": lambda: memory.lock(name),
            "period": lambda: memory.lock(name, once_per=3600),
            "reader": lambda: memory.rwlock(name).read,
            "multi": lambda: memory.multi_lock([name, f"{name}-other"]),
            "leader": lambda: memory.election(name).campaign("here"),
        }[form]()

    def break_lock():
        assert memory.break_lock(name, memory.status(name).holders[0].token)

    lease = lock().acquire()
    break_lock()
    assert not lease.release()
    with pytest.raises(tenure.LeaseLost, match="no longer has it") as left, lock():
        break_lock()
    assert left.value.reason == "gone"


def test_a_release_that_finds_the_lease_gone_is_a_loss_in_asyncio(memory, name):
    async def main():
        lease = await memory.lock(name).acquire_async()
        memory.break_lock(name, lease.token)
        assert not await lease.release_async()
        with pytest.raises(tenure.LeaseLost, match="no longer has it"):
            async with memory.lock(name) as lease:
                memory.break_lock(name, lease.token)
        with pytest.raises(KeyError):
            async with memory.lock(name) as lease:
                memory.break_lock(name, lease.token)
                raise KeyError

    asyncio.run(main())


def test_a_stopped_server_gives_a_warning_and_then_a_loss(redis_server, redis_store, name):
    warnings, lost = queue.Queue(), threading.Event()
    lock = redis_store.lock(name, ttl=12, grace=0.9, on_stopping=warnings.put, on_lost=lost.set)
    # The server stays stopped until the block has been left.
    with contextlib.ExitStack() as server, pytest.raises(tenure.LeaseLost) as left, lock as lease:
        server.enter_context(redis_server.frozen())
        assert lease.wait_stopping(TIMEOUT)
        assert 0 <= warnings.get(timeout=TIMEOUT) <= 0.9
        assert lost.wait(TIMEOUT)
    assert left.value.reason == "expired"


def test_leaving_after_a_loss_does_not_wait_for_the_store(redis_server, redis_store, name):
    # A wait for the release would outlast the test's timeout.
    lock = redis_store.lock(name, ttl=3600, attempt_timeout=300, at_most=1, grace=0.1)
    with contextlib.ExitStack() as server, pytest.raises(tenure.LeaseLost), lock as lease:
        server.enter_context(redis_server.frozen())
        eventually(lambda: not lease.held)


def test_the_exception_of_the_block_is_not_hidden(memory, name):
    with pytest.raises(KeyError), memory.lock(name, at_most=0.2) as lease:
        eventually(lambda: not lease.held)
        raise KeyError


def test_callbacks_may_block_and_are_not_called_after_a_release(memory, name):
    called, finish = queue.Queue(), threading.Event()

    def block(error):
        called.put(error.reason)
        finish.wait(TIMEOUT)

    with memory.lock(name, on_lost=called.put, on_stopping=called.put) as lease:
        assert not lease.wait_stopping(0.01)
    lease = memory.lock(name, at_most=0.2, on_lost=block).acquire()
    assert called.get(timeout=TIMEOUT) == "time_limit"
    lease.on_lost(block)
    assert called.get(timeout=TIMEOUT / 2) == "time_limit"
    finish.set()
    assert called.empty()


def test_a_loss_cancels_an_async_block_and_only_the_block(memory, name):
    async def main():
        with pytest.raises(tenure.LeaseLost, match="time limit"):
            async with memory.lock(name, at_most=0.2) as lease:
                assert await lease.wait_stopping_async(TIMEOUT)
                await asyncio.sleep(TIMEOUT)
                pytest.fail("not cancelled")
        await asyncio.sleep(0.01)
        if sys.version_info >= (3, 11):
            assert asyncio.current_task().cancelling() == 0

    asyncio.run(main())


def test_a_loss_while_the_loop_is_blocked_cancels_nothing_after_the_block(memory, name):
    async def main():
        with pytest.raises(tenure.LeaseLost):
            async with memory.lock(name, at_most=0.2) as lease:
                eventually(lambda: not lease.held)
        await asyncio.sleep(0.05)

    asyncio.run(main())


def test_a_block_that_swallows_its_cancellation_still_raises(memory, name):
    async def main():
        async with memory.lock(name, at_most=0.2):
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.sleep(TIMEOUT)

    with pytest.raises(tenure.LeaseLost):
        asyncio.run(main())


def test_the_loss_of_an_outer_lock_passes_through_an_inner_block(memory):
    async def main():
        async with memory.lock("outer", at_most=0.2), memory.lock("inner"):
            await asyncio.sleep(TIMEOUT)

    with pytest.raises(tenure.LeaseLost, match="outer"):
        asyncio.run(main())
    eventually(lambda: is_free(memory, "inner"))


@needs_uncancel
def test_a_cancellation_from_outside_is_not_turned_into_a_loss(memory, name):
    async def main():
        async with memory.lock(name, at_most=0.2):
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.sleep(TIMEOUT)
            asyncio.current_task().cancel()
            await asyncio.sleep(TIMEOUT)

    with pytest.raises(asyncio.CancelledError):
        asyncio.run(main())
