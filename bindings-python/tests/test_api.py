"""The forms of use, bad input, errors and logging."""

import asyncio
import contextlib
import gc
import logging
import pickle
import re
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path

import psycopg
import pytest

import tenure
from support import PASSWORD, TIMEOUT, eventually, free_port, is_free, script


def test_a_decorator_holds_the_lock_for_each_call(memory, name):
    lock = memory.lock(name)

    @lock
    def plain(number):
        """Documentation."""
        return number, lock.lease.token, is_free(memory, name)

    @lock
    async def coroutine(number):
        await asyncio.sleep(0)
        return number, lock.lease.token, is_free(memory, name)

    assert (plain(7), asyncio.run(coroutine(number=8))) == ((7, 1, False), (8, 2, False))
    assert (plain.__name__, plain.__doc__) == ("plain", "Documentation.")
    assert is_free(memory, name)


def test_a_decorator_refuses_work_that_would_run_after_the_release(memory, name):
    def generator():
        yield

    with pytest.raises(TypeError, match="generator"):
        memory.lock(name)(generator)
    with pytest.raises(TypeError, match="coroutine"):
        memory.lock(name)(lambda: asyncio.sleep(0))()


def test_a_discarded_lease_stays_held(memory, name):
    memory.lock(name).acquire()
    gc.collect()
    assert memory.lock(name).try_acquire(timeout=0.1) is None


def test_a_lock_releases_only_the_lease_of_the_caller(memory, name):
    lock = memory.lock(name)
    lock.acquire()
    with ThreadPoolExecutor(1) as pool, pytest.raises(RuntimeError, match="does not hold"):
        pool.submit(lock.release).result()
    assert lock.release()
    with pytest.raises(RuntimeError, match="does not hold"):
        lock.release()


def test_a_release_inside_the_block_is_no_loss(memory, name):
    with memory.lock(name) as lease:
        lease.release()
        assert is_free(memory, name)


def test_each_block_releases_its_own_lease_in_any_order_and_thread(memory, name):
    shared = memory.rwlock(name).read

    def dependency():
        with shared as lease:
            yield lease

    first, second = dependency(), dependency()
    leases = next(first), next(second)
    with ThreadPoolExecutor(1) as pool:
        pool.submit(next, first, None).result()
        assert [lease.held for lease in leases] == [False, True]
        with contextlib.ExitStack() as stack:
            own = stack.enter_context(shared)
            other = pool.submit(contextlib.ExitStack().enter_context, shared).result()
    assert [lease.held for lease in (own, other, leases[1])] == [False, True, True]


def test_waiting_tasks_need_no_threads_and_do_not_block_the_loop(memory, name):
    async def main():
        lease = await memory.lock(name).acquire_async()
        threads = threading.active_count()
        waiters = [asyncio.create_task(memory.lock(name).acquire_async()) for _ in range(500)]
        await asyncio.sleep(0.05)
        assert threading.active_count() <= threads
        assert await memory.lock(name).try_acquire_async() is None
        for waiter in waiters:
            assert waiter.cancel()
        await asyncio.wait(waiters)
        assert await lease.release_async()

    asyncio.run(main())
    eventually(lambda: is_free(memory, name))


def test_a_grant_for_a_closed_loop_is_released(memory, name):
    async def start():
        waiter = memory.lock(name).acquire_async()
        waiter.send(None)
        return waiter

    with memory.lock(name) as lease:
        waiter = asyncio.run(start())

    def granted_to_the_waiter_too():
        with memory.lock(name, timeout=TIMEOUT) as mine:
            turns.append(mine.token)
            return mine.token > lease.token + len(turns)

    turns = []
    eventually(granted_to_the_waiter_too)
    waiter.close()


@pytest.mark.parametrize(
    ("options", "error", "text"),
    [
        ({"name": ""}, tenure.InvalidArgument, "at least one byte"),
        ({"name": 7}, TypeError, "name must be str or bytes"),
        ({"ttl": "30s"}, TypeError, "ttl must be a number of seconds"),
        ({"ttl": True}, TypeError, "ttl must be a number of seconds"),
        ({"ttl": 0}, tenure.InvalidArgument, "TTL of .* too short"),
        ({"ttl": 0.1}, tenure.InvalidArgument, "a longer TTL"),
        ({"ttl": float("inf")}, tenure.InvalidArgument, "TTL of .* too long"),
        ({"ttl": float("nan")}, tenure.InvalidArgument, "ttl must be zero or more"),
        ({"ttl": 5, "grace": 5}, tenure.InvalidArgument, "grace"),
        ({"timeout": timedelta(seconds=-1)}, tenure.InvalidArgument, "timeout must be zero or"),
        ({"timeout": 1, "blocking": False}, tenure.InvalidArgument, "cannot have a timeout"),
        ({"expire": 30}, TypeError, "'expire'; the options are ttl"),
        ({"on_lost": asyncio.sleep}, TypeError, "plain function"),
        ({"on_lost": lambda a, b: None}, TypeError, "one argument or none"),
        ({"once_per": 0.5}, tenure.InvalidArgument, "whole seconds"),
        ({"once_per": 60, "at_least": 60}, tenure.InvalidArgument, "exclude each other"),
        ({"once_per": 60, "due": 5}, TypeError, "due must be a datetime"),
        ({"label": 5}, TypeError, "label must be str"),
        ({"offset": 60}, tenure.InvalidArgument, "need once_per"),
        ({"period": 60}, TypeError, "pair of a start and an end"),
        ({"period": ("1", "2")}, TypeError, "datetimes or Unix seconds"),
        ({"period": (9, 9)}, tenure.InvalidArgument, "at least one second after it starts"),
        ({"period": (-1, 9)}, tenure.InvalidArgument, "before 1970"),
        ({"period": (1.7e12, 1.8e12)}, tenure.InvalidArgument, "after 9999"),
        ({"period": (1, 9), "once_per": 8}, tenure.InvalidArgument, "exclude each other"),
        ({"period": (1, 9), "offset": 1}, tenure.InvalidArgument, "need once_per"),
    ],
)
def test_bad_options_are_refused_by_name(memory, options, error, text):
    with pytest.raises(error, match=text):
        memory.lock(**{"name": "job", **options})


@pytest.mark.parametrize("token", [0, -1, 2**63, 2**70])
def test_a_token_out_of_range_is_refused(memory, token):
    with pytest.raises(tenure.InvalidArgument, match="token must be from 1"):
        memory.fence("job").admit(token)


def test_only_redis_refuses_the_names_of_tenures_own_keys(redis_store, memory):
    reserved = "__tenure:x"
    for attempt in (
        redis_store.lock(reserved).acquire,
        redis_store.multi_lock(["a", reserved]).acquire,
        redis_store.election(reserved).campaign("").acquire,
        redis_store.election(reserved).leader,
    ):
        with pytest.raises(tenure.InvalidArgument, match="are reserved"):
            attempt()
    assert is_free(memory, reserved)


def test_each_documented_error_kind_has_an_exception():
    page = (Path(__file__).parents[2] / "docs/guide/errors.md").read_text()
    documented = set(re.findall(r"^\| `[A-Z]\w+` \| `([a-z_]+)` \|", page, re.MULTILINE))
    exported = [getattr(tenure, name) for name in tenure.__all__]
    kinds = {each.kind for each in exported if hasattr(each, "kind")}
    assert kinds == documented | {"already_done", "commit_unknown", "fence_timeout"}


def test_a_failed_connect_says_why_and_hides_the_password(redis_server, redis_client):
    tls, plain = f"127.0.0.1:{redis_server.tls_port}", f"127.0.0.1:{redis_server.port}"
    redis_client.config_set("maxmemory", "1gb", "maxmemory-policy", "allkeys-lru")
    try:
        for address, expected in [
            (f"rediss://:{PASSWORD}@{tls}", tenure.TlsError),
            (f"redis://:not-{PASSWORD}@{plain}", tenure.AuthenticationError),
            (f"redis://{plain}", tenure.AuthenticationError),
            (f"redis://:{PASSWORD}@127.0.0.1:{free_port()}", tenure.Unreachable),
            (f"nonsense://:{PASSWORD}@{plain}", tenure.InvalidAddress),
            (redis_server.url, tenure.UnsafeSettings),
        ]:
            with pytest.raises(expected) as raised:
                tenure.connect(address)
            assert PASSWORD not in str(raised.value)
    finally:
        redis_client.config_set("maxmemory", "0", "maxmemory-policy", "noeviction")


def test_init_prepares_a_database(postgres_url):
    with psycopg.connect(postgres_url, autocommit=True) as db:
        db.execute("CREATE DATABASE fresh")
    url = postgres_url.rpartition("/")[0] + "/fresh"
    with pytest.raises(tenure.NotInitialised):
        tenure.connect(url)
    asyncio.run(tenure.init_async(url))
    assert asyncio.run(tenure.connect_async(url)).guarantees.fencing == "durable"
    assert "tenure_v1_fence" in tenure.schema("postgres")


def test_an_error_keeps_its_details_in_another_process(postgres_url, memory):
    with pytest.raises(tenure.InvalidAddress) as missing:
        tenure.connect(postgres_url.rpartition("/")[0] + "/missing")
    with pytest.raises(tenure.LeaseLost) as lost, memory.lock("job") as lease:
        lease.release()
        lease.check()
    copies = pickle.loads(pickle.dumps([missing.value, lost.value]))
    assert (copies[0].code, copies[1].reason) == ("3D000", "released")
    assert str(copies[0]) == str(missing.value)


def test_the_guarantees_are_those_of_the_store(redis_store, tmp_path):
    redis, folder = redis_store.guarantees, tenure.connect(tmp_path / "locks").guarantees
    assert (redis.fencing, redis.tenancy, redis.fairness) == ("lost_with_data", "term", "none")
    assert (folder.tenancy, folder.failover) == ("session", "impossible")


def test_debug_events_are_logged_only_on_request(memory, name, caplog):
    def messages():
        with memory.lock(name):
            pass
        return [record.getMessage() for record in caplog.records if name in record.getMessage()]

    assert messages() == []
    caplog.set_level(logging.DEBUG, "tenure")
    eventually(lambda: f"lease acquired lock={name} token=2" in messages())


def test_a_warning_of_the_self_check_reaches_standard_error_once(redis_url, name):
    with script("tenure.connect(sys.argv[1])", redis_url, name) as process:
        _, errors = process.communicate(timeout=TIMEOUT)
    warnings = tenure.connect(redis_url).guarantees.findings
    assert warnings, "the test server has no persistence"
    assert [errors.count(warning) for warning in warnings] == [1] * len(warnings), errors
