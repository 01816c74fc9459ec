"""The order of waiters, and time limits. Every language has these cases."""

import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import tenure
from support import TIMEOUT, eventually, is_free, script


def holds_off_readers(store, name):
    reader = store.rwlock(name).read.try_acquire()
    if reader:
        reader.release()
    return reader is None


def enter(lock):
    with lock as lease:
        return lease


@pytest.mark.parametrize("form", ["lock", "multi", "period", "write"])
def test_readers_do_not_starve_a_writer(store, name, form):
    writer = {
        "lock": lambda: store.lock(name, timeout=TIMEOUT),
        "multi": lambda: store.multi_lock([f"a-{name}", name], timeout=TIMEOUT),
        "period": lambda: store.lock(name, once_per=3600, timeout=TIMEOUT),
        "write": lambda: store.rwlock(name, timeout=TIMEOUT).write,
    }[form]()
    with ThreadPoolExecutor(1) as pool, store.rwlock(name).read:
        writing = pool.submit(enter, writer)
        eventually(lambda: holds_off_readers(store, name))
        assert not writing.done()
    assert writing.result()
    eventually(lambda: not holds_off_readers(store, name))


@pytest.mark.parametrize("timeout", [None, TIMEOUT])
def test_readers_do_not_starve_a_writer_that_waits_in_the_server(postgres_url, name, timeout):
    store = tenure.connect(postgres_url.replace("postgres:", "postgres+advisory:"))
    assert is_free(store, name)
    enter(store.lock(name, timeout=timeout))
    with ThreadPoolExecutor(1) as pool, store.rwlock(name).read:
        writing = pool.submit(enter, store.lock(name, timeout=timeout))
        eventually(lambda: store.status(f"{name}~turnstile").held)
        assert holds_off_readers(store, name)
    assert writing.result()


def test_status_shows_a_waiting_writer(store, name):
    with ThreadPoolExecutor(1) as pool, store.rwlock(name).read:
        assert store.status(name).waiting_writer is None
        writing = pool.submit(enter, store.lock(name, label="migration"))
        eventually(lambda: getattr(store.status(name).waiting_writer, "label", "") == "migration")
    assert writing.result()


def test_a_paused_writer_is_not_starved(redis_url, redis_store, name):
    source = "store.lock(name, ttl=12).acquire().release()"
    reader = redis_store.rwlock(name).read.acquire()
    with script(source, redis_url, name) as writer:
        eventually(lambda: holds_off_readers(redis_store, name))
        writer.send_signal(signal.SIGSTOP)
        eventually(lambda: not holds_off_readers(redis_store, name))
        writer.send_signal(signal.SIGCONT)
        eventually(lambda: holds_off_readers(redis_store, name))
        reader.release()
        assert writer.wait(TIMEOUT) == 0


def test_no_turnstile_without_readers(store, name):
    with store.lock(name), ThreadPoolExecutor(2) as pool:
        waiters = [store.lock(name, timeout=2), store.multi_lock([name, f"a-{name}"], timeout=2)]
        waits = [pool.submit(enter, waiter) for waiter in waiters]
        while not all(wait.done() for wait in waits):
            assert not store.status(f"{name}~turnstile").held
            time.sleep(0.02)
    assert all(isinstance(wait.exception(), tenure.Busy) for wait in waits)


def test_a_newcomer_does_not_overtake_waiters(folder_url, name):
    """Where waiters poll, a release does not wake them, so only the queue protects them."""
    store = tenure.connect(folder_url)
    semaphore = store.semaphore(name, 1)
    permit = semaphore.acquire()
    source = "store.semaphore(name, 1, ttl=600).acquire().release()"
    with script(source, folder_url, name) as waiter:
        eventually(lambda: store.status(f"{name}~queue~1").held)
        # Stopped, the waiter cannot win the slot by being faster.
        waiter.send_signal(signal.SIGSTOP)
        permit.release()
        assert semaphore.try_acquire(timeout=2) is None
        waiter.send_signal(signal.SIGCONT)
        assert waiter.wait(TIMEOUT) == 0
    semaphore.acquire(timeout=TIMEOUT).release()


def test_at_most_starts_at_the_last_grant(memory):
    both = memory.multi_lock(["a", "b"], at_most=4, timeout=TIMEOUT)
    with ThreadPoolExecutor(1) as pool, memory.lock("b"):
        waiting = pool.submit(both.acquire)
        (first,) = eventually(lambda: memory.status("a").holders)
        time.sleep(5)
        freed = time.monotonic()
    lease = waiting.result()
    assert lease.tokens["a"] == first.token
    eventually(lambda: not lease.held)
    assert time.monotonic() - freed >= 4
    lease.release()


def assert_warns_after(seconds, lock):
    """A slow machine can only make the time from before the acquire to the warning longer."""
    began = time.monotonic()
    lease = lock.acquire()
    due = time.monotonic() + seconds
    assert lease.wait_stopping(seconds - 0.5) is False or time.monotonic() >= began + seconds
    time.sleep(max(0, due + 0.01 - time.monotonic()))
    assert lease.should_stop
    lease.release()


def test_at_most_warns_one_grace_before(memory, name):
    assert_warns_after(4, memory.lock(name, at_most=7))  # The default grace is 3 s.
    assert_warns_after(1, memory.lock(name, at_most=7, ttl=60, grace=6))


def test_at_most_within_the_grace(memory, name):
    with pytest.raises(tenure.InvalidArgument, match="grace"):
        memory.lock(name, at_most=2, grace=2)
    assert_warns_after(1, memory.lock(name, at_most=2))  # The default is shortened to half.
