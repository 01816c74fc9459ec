"""Requests inside a transaction of Django: reuse, refusals, timeouts and the limit on names."""

import math
import threading

import pytest

import tenure
from django_bank import in_thread, on_each_database, threads
from support import TIMEOUT, eventually, output_of


@on_each_database
def test_one_name_twice_is_one_grant(till, name):
    with till.atomic():
        first = till.locked_deposit()
        with tenure.connect(f"memory://{name}").lock(name, ttl=60) as second:
            assert (second.token, second.held, first.held) == (first.token, True, False)
            assert not first.release()
        assert till.is_held()
    assert not till.is_held()


def test_a_kept_lease_serves_one_block_at_a_time(till):
    lock = till.lock(ttl=600)
    with till.atomic():
        till.locked_deposit()
        with lock:
            assert lock.try_acquire(timeout=600) is None
            with pytest.raises(tenure.Busy, match="not re-entrant"):
                lock.acquire()
            with pytest.raises(RuntimeError, match="not re-entrant"), lock:
                pytest.fail("entered twice")
        assert till.is_held()


def test_another_threads_transaction_does_not_reuse_the_lease(till):
    def other():
        with till.atomic():
            return till.lock().try_acquire()

    with till.atomic():
        till.locked_deposit()
        assert in_thread(other) is None


def test_a_reused_leadership_publishes_its_new_value(till, name):
    election = till.store.election(name)
    with till.atomic():
        election.campaign("first")(till.read)()
        with election.campaign("second"):
            assert any(leader.value == b"second" for leader in election.observe())


@pytest.mark.parametrize("kind", ["reader", "permit", "multi", "leader", "period"])
def test_another_request_that_the_kept_lease_blocks_fails_at_once(till, name, kind):
    # A wait would outlast the test's timeout.
    lock = {
        "reader": till.store.rwlock(name, ttl=600).read,
        "permit": till.store.semaphore(name, 2, ttl=600),
        "multi": till.store.multi_lock(["another", name], ttl=600),
        "leader": till.store.election(name, ttl=600).campaign("here"),
        "period": till.lock(once_per=3600, ttl=600),
    }[kind]
    with till.atomic():
        till.locked_deposit()
        with pytest.raises(tenure.Busy, match="this transaction keeps") as refused, lock:
            pytest.fail("entered beside the kept lease")
        assert refused.value.name == name
        assert lock.try_acquire(timeout=600) is None
    assert till.committed() == 10


def test_requests_that_the_kept_lease_does_not_block_are_granted(till, name):
    with till.atomic():
        lease = till.locked_deposit()
        with till.store.semaphore(name, 2, slots_only=True) as permit:
            assert permit.held
        with tenure.connect(f"memory://{name}-other").lock(name):
            pass
        assert till.store.status(name).holders[0].token == lease.token


def test_a_transactions_lock_that_the_kept_lease_blocks_fails_at_once(till, name):
    _, address = till.database.url.split("://")
    with tenure.connect(f"postgres+advisory://{address}") as store, till.atomic():
        store.lock(name)(till.deposit)()
        with pytest.raises(tenure.Busy, match="this transaction keeps") as refused:
            tenure.lock_transaction(till.connection, name)
        assert refused.value.name == name
    assert till.committed() == 10


def test_a_transactions_lock_waits_beside_a_kept_lease_of_another_store(till, name, folder_url):
    def rival():
        with till.atomic():
            tenure.lock_transaction(till.connection, name)
            has_lock.set()
            eventually(till.database.has_waiter)

    has_lock = threading.Event()
    with threads() as start, till.atomic():
        tenure.connect(folder_url).lock(name)(till.read)()
        holder = start(rival)
        assert has_lock.wait(TIMEOUT)
        tenure.lock_transaction(till.connection, name)
    holder.result()


def test_a_greenlet_does_not_reuse_anothers_lease_if_gevent_patches_late(redis_url, name):
    source = """
        import gevent.monkey
        gevent.monkey.patch_all(ssl=False)
        import django.conf, django.db
        database = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
        django.conf.settings.configure(DATABASES={"default": database})
        django.setup()

        with django.db.transaction.atomic():
            with store.lock(name):
                django.db.connection.cursor().execute("SELECT 1")
            print(gevent.spawn(store.lock(name).try_acquire).get())
            print(store.lock(name).acquire().release())
        print(store.status(name).held)
    """
    assert output_of(source, redis_url, name) == ["None", "True", "False"]


def test_opposite_orders_end_with_an_error_that_names_the_kept_lease(till):
    both_keep_one = threading.Barrier(2, timeout=TIMEOUT)

    def work(first, second, ttl):
        with till.atomic():
            with till.store.lock(first, ttl=600):
                till.read()
            both_keep_one.wait()
            with till.store.lock(second, ttl=ttl):
                till.deposit()

    with threads() as start:
        impatient, patient = start(work, "a", "b", 1), start(work, "b", "a", 600)
    with pytest.raises(tenure.Busy, match="timeout is one TTL; this transaction keeps 'a' until"):
        impatient.result()
    patient.result()
    assert (till.committed(), list(till.store.list())) == (10, [])


@pytest.mark.parametrize("kind", ["exclusive", "reader"])
def test_a_wait_under_a_row_lock_ends_although_nothing_is_kept(till, name, kind):
    has_lease = threading.Event()

    def holder():
        with till.atomic(), till.lock(ttl=600):
            has_lease.set()
            till.deposit()

    sides = till.store.rwlock(name, ttl=1)
    with threads() as start, till.atomic():
        till.sql("SELECT total FROM counters WHERE name = %s FOR UPDATE", name)
        blocked = start(holder)
        assert has_lease.wait(TIMEOUT)
        with pytest.raises(tenure.Busy, match="default timeout is one TTL"):
            (sides.read if kind == "reader" else sides.write).acquire()
    blocked.result()


@pytest.mark.parametrize("timeout", [TIMEOUT, math.inf])
def test_a_timeout_replaces_the_default(till, timeout):
    holder = till.lock(ttl=600).acquire()
    threading.Timer(1.3, holder.release).start()
    with till.atomic():
        till.lock(ttl=1, timeout=timeout).acquire().release()


def keep_names(till, store, count):
    for number in range(count):
        with store.lock(f"name-{number}"):
            till.sql("SELECT 1")


def test_a_transaction_keeps_at_most_256_session_locks(till, folder_url):
    store = tenure.connect(folder_url)
    with till.atomic():
        keep_names(till, store, 255)
        with pytest.raises(tenure.Overloaded, match="at most 256"):
            store.multi_lock(["one", "two"]).acquire()

        store.lock("one")(till.read)()
        with pytest.raises(tenure.Overloaded, match="at most 256"):
            store.lock("two").try_acquire()

        # None of these adds a session lock to those that are kept.
        for lock in store.lock("one"), store.rwlock("two").read, till.lock():
            lock(till.read)()
    with till.atomic():
        store.lock("two")(till.read)()
    assert list(store.list()) == []


def test_leases_with_a_ttl_have_no_limit_and_an_error_lists_only_some(till):
    with till.lock(), till.atomic():
        keep_names(till, till.store, 300)
        with pytest.raises(tenure.Busy, match=r"keeps 'name-0', .* and 280 more"):
            till.lock().acquire(blocking=False)
    assert list(till.store.list()) == []
