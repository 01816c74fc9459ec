"""An exclusive lease that ends inside a transaction of Django is kept until that ends."""

import asyncio
import contextlib
import gc
import threading
import unittest
from unittest import mock

import django.db
import django.test
import pytest
from django.core.handlers.base import BaseHandler
from django.db import transaction

import tenure
from django_bank import Till, in_thread, on_each_database, threads
from support import TIMEOUT, eventually, guide_example, output_of
from tenure.testing import ExplorationError, explore_pauses


@on_each_database
def test_the_next_holder_sees_the_commit(till):
    def next_holder():
        with till.atomic():
            till.locked_deposit(timeout=TIMEOUT)

    with threads() as start, till.atomic():
        till.locked_deposit()
        assert in_thread(till.lock().try_acquire) is None
        waiter = start(next_holder)
    waiter.result()
    assert (till.committed(), till.is_held()) == (20, False)


def test_atomic_requests_lose_no_deposit(till):
    def view():
        till.locked_deposit(timeout=TIMEOUT)
        assert till.is_held()

    with mock.patch.dict(till.connection.settings_dict, ATOMIC_REQUESTS=True):
        atomic_view = BaseHandler().make_view_atomic(view)
    with threads() as start:
        clients = [start(lambda: [atomic_view() for _ in range(5)]) for _ in range(4)]
    assert [len(client.result()) for client in clients] == [5] * 4
    assert till.committed() == 200


def by_decorator(lock, work):
    lock(work)()


def by_release(lock, work):
    lease = lock.acquire()
    work()
    assert [lease.release(), lease.release()] == [True, False]


def by_the_locks_release(lock, work):
    assert lock.try_acquire()
    work()
    assert lock.release()


def by_release_in_the_block(lock, work):
    with lock as lease:
        work()
        lease.release()


def by_release_in_another_thread(lock, work):
    lease = lock.acquire()
    work()
    assert in_thread(lease.release)


def by_release_async(lock, work):
    lease = lock.acquire()
    work()
    assert asyncio.run(lease.release_async())


def by_the_leases_block(lock, work):
    with lock.acquire(blocking=False):
        work()


def by_exit_stack(lock, work):
    with contextlib.ExitStack() as stack:
        stack.enter_context(lock)
        work()


def by_exception(lock, work):
    with contextlib.suppress(KeyError), lock:
        work()
        raise KeyError


@pytest.mark.parametrize(
    "use",
    [
        by_decorator,
        by_release,
        by_the_locks_release,
        by_release_in_the_block,
        by_release_in_another_thread,
        by_release_async,
        by_the_leases_block,
        by_exit_stack,
        by_exception,
    ],
)
def test_every_way_of_ending_keeps_the_lease_and_reuses_it(till, use):
    lock = till.lock()
    with till.atomic():
        for _ in range(2):
            use(lock, till.deposit)
            gc.collect(0)
            assert (till.is_held(), lock.owned()) == (True, False)
    assert (till.committed(), till.is_held()) == (20, False)


@pytest.mark.parametrize("kind", ["writer", "multi", "leader", "limited", "named by its call"])
def test_every_exclusive_lock_is_kept_and_reused(till, name, kind):
    lock = {
        "writer": till.store.rwlock(name).write,
        "multi": till.store.multi_lock([name, "other"]),
        "leader": till.store.election(name).campaign("here"),
        "limited": till.lock(at_most=600),
        "named by its call": till.store.lock(lambda: name),
    }[kind]
    with till.atomic():
        for _ in range(2):
            lock(till.deposit)()
            assert till.is_held()
    assert (till.committed(), list(till.store.list())) == (20, [])


def test_an_async_block_is_kept_where_django_allows_its_statements(till, monkeypatch):
    async def main():
        with contextlib.closing(till.connection), till.atomic():
            for _ in range(2):
                async with till.lock():
                    till.deposit()
                assert till.is_held()

    monkeypatch.setenv("DJANGO_ALLOW_ASYNC_UNSAFE", "1")
    asyncio.run(main())
    assert (till.committed(), till.is_held()) == (20, False)


def test_a_reader_and_a_permit_are_not_kept(till, name):
    with till.atomic():
        for lock in till.store.rwlock(name).read, till.store.semaphore(name, 2):
            with lock:
                till.read()
            assert not lock.locked()
        with till.store.rwlock(name).write:
            till.deposit()


@on_each_database
def test_a_lease_without_a_statement_is_not_kept(till):
    with till.atomic():
        till.deposit()
        with till.lock():
            pass
        assert not till.is_held()


@pytest.mark.parametrize("statement", ["read", "function", "copy"])
def test_any_statement_keeps_the_lease(till, statement):
    with till.atomic(), till.connection.cursor() as earlier_cursor:
        with till.lock():
            if statement == "read":
                earlier_cursor.execute("SELECT 1")
            elif statement == "function":
                earlier_cursor.callproc("now")
            else:
                with till.connection.cursor().copy("COPY counters FROM STDIN"):
                    pass
        assert till.is_held()


def test_a_lease_from_before_the_transaction_and_its_connection_is_kept(till):
    def work():
        lease = till.lock().acquire()
        with till.atomic():
            till.deposit()
            lease.release()
            assert till.is_held()

    in_thread(work)
    assert not till.is_held()


def test_a_lease_from_another_thread_is_kept(till):
    def work(lease):
        with till.atomic():
            with lease:
                till.deposit()
            assert till.is_held()

    in_thread(work, till.lock().acquire())
    assert not till.is_held()


def test_a_lease_around_a_transaction_ends_with_its_block(till):
    with till.lock() as lease:
        with till.atomic():
            till.deposit()
        assert lease.held
    assert not till.is_held()


def test_a_kept_lease_has_ended_for_its_holder(till):
    with threads() as start, till.atomic():
        with till.lock() as lease:
            till.deposit()
            waiter = start(lease.wait_stopping)
        assert waiter.result(TIMEOUT)
        assert (lease.held, lease.should_stop, lease.remaining) == (False, True, 0)
        for call in lease.check, lease.install_fence, lease.detach:
            with pytest.raises(tenure.LeaseLost, match="released"):
                call()
        with pytest.raises(tenure.LeaseLost, match="released"), lease:
            pytest.fail("entered with a lease that has ended")
        assert till.is_held()
    assert till.committed() == 10


@on_each_database
@pytest.mark.parametrize("cause", ["exception", "set_rollback"])
def test_a_rollback_releases(till, cause):
    with contextlib.suppress(KeyError), till.atomic():
        till.locked_deposit()
        assert till.is_held()
        if cause == "exception":
            raise KeyError
        transaction.set_rollback(True, till.alias)
    assert (till.committed(), till.is_held()) == (0, False)


@on_each_database
@pytest.mark.parametrize("is_rolled_back", [False, True])
def test_the_end_of_a_savepoint_releases_nothing(till, is_rolled_back):
    with till.atomic():
        with till.atomic():
            till.locked_deposit()
            transaction.set_rollback(is_rolled_back, till.alias)
        assert till.is_held()
    assert (till.committed(), till.is_held()) == (0 if is_rolled_back else 10, False)


@on_each_database
@pytest.mark.parametrize("is_in_block", [False, True])
def test_a_closed_connection_releases(till, is_in_block):
    with till.atomic():
        with till.lock():
            till.deposit()
            if is_in_block:
                till.connection.close()
        till.connection.close()
        assert not till.is_held()
    assert till.committed() == 0


def test_a_commit_that_the_server_refuses_releases(till):
    with pytest.raises(django.db.IntegrityError), till.atomic(), till.lock():
        till.sql("CREATE TEMPORARY TABLE seats (id integer UNIQUE INITIALLY DEFERRED)")
        till.sql("INSERT INTO seats VALUES (1), (1)")
    assert not till.is_held()


def test_a_connection_that_the_server_has_ended_releases(till):
    with pytest.raises(django.db.Error), till.atomic():
        with till.lock():
            backend = till.sql("SELECT pg_backend_pid()")
        till.database.sql(f"SELECT pg_terminate_backend({backend}, {TIMEOUT * 1000})")
    assert not till.is_held()


@pytest.mark.parametrize("till", ["sqlite"], indirect=True)
def test_a_transaction_that_outlasts_a_failed_commit_keeps_its_lease(till):
    till.sql("CREATE TEMPORARY TABLE shows (id integer PRIMARY KEY)")
    till.sql("CREATE TEMPORARY TABLE seats (show REFERENCES shows DEFERRABLE INITIALLY DEFERRED)")
    till.connection.set_autocommit(False)
    with till.lock():
        till.sql("INSERT INTO seats VALUES (1)")
    with pytest.raises(django.db.IntegrityError):
        till.connection.commit()
    assert till.is_held()

    till.sql("INSERT INTO shows VALUES (1)")
    till.connection.commit()
    assert not till.is_held()


def test_a_commit_or_rollback_that_django_refuses_releases_nothing(till):
    with till.atomic():
        till.locked_deposit()
        connection = till.connection
        for end in connection.commit, connection.rollback:
            with pytest.raises(transaction.TransactionManagementError):
                end()
        with pytest.raises(django.db.DatabaseError, match="same thread"):
            in_thread(connection.close)
        assert till.is_held()


@pytest.mark.parametrize("till", ["sqlite"], indirect=True)
@pytest.mark.filterwarnings("ignore::ResourceWarning")
def test_a_thread_that_ends_inside_its_transaction_releases(till):
    def work():
        till.connection.set_autocommit(False)
        by_release(till.lock(), till.read)

    thread = threading.Thread(target=work)
    thread.start()
    thread.join()
    gc.collect()
    eventually(lambda: not till.is_held())


@on_each_database
@pytest.mark.parametrize("ending", ["commit", "rollback", "close"])
def test_a_transaction_without_autocommit_keeps_the_lease(till, ending):
    with till.lock():
        till.connection.set_autocommit(False)
        till.deposit()
    with till.atomic():
        till.locked_deposit()
    assert till.is_held()

    getattr(till.connection, ending)()
    assert not till.is_held()
    assert till.committed() == (20 if ending == "commit" else 0)


@on_each_database
def test_a_block_that_commits_its_own_work_is_not_kept(till):
    till.connection.set_autocommit(False)
    till.locked_deposit()
    with till.lock() as reused:
        till.deposit()
        till.connection.commit()
        assert reused.held
    assert (till.committed(), till.is_held()) == (20, False)


@pytest.mark.parametrize("till", ["mysql", "sqlite"], indirect=True)
def test_a_commit_by_turning_autocommit_on_releases(till):
    till.connection.set_autocommit(False)
    till.locked_deposit()
    till.connection.set_autocommit(True)
    assert (till.committed(), till.is_held()) == (10, False)


@on_each_database
def test_the_lease_is_released_before_any_hook(till):
    def failing_hook():
        assert in_thread(lambda: till.lock().acquire(blocking=False).release())
        raise KeyError

    with pytest.raises(KeyError), till.atomic():
        transaction.on_commit(failing_hook, till.alias)
        till.locked_deposit()


@pytest.mark.parametrize("uses_outer", [False, True])
def test_a_lease_is_kept_by_each_database_that_it_used(till, databases, name, uses_outer):
    inner = Till(databases["mysql"], name)
    with till.atomic():
        till.read()
        with inner.atomic():
            with till.lock():
                inner.deposit()
                if uses_outer:
                    till.deposit()
            assert till.is_held()
        assert till.is_held() == uses_outer
    assert not till.is_held()


@on_each_database
def test_djangos_test_case_keeps_nothing(till):
    class Case(django.test.TestCase):
        databases = frozenset([till.alias])

        def test_with_and_without_atomic(self):
            for scope in contextlib.nullcontext(), till.atomic():
                with self.captureOnCommitCallbacks(using=till.alias) as hooks, scope:
                    till.locked_deposit()
                    self.assertFalse(till.is_held())
                self.assertEqual(hooks, [])

    result = unittest.defaultTestLoader.loadTestsFromTestCase(Case).run(unittest.TestResult())
    assert (result.testsRun, result.errors, result.failures) == (1, [], [])


@on_each_database
def test_a_fenced_transaction_keeps_a_lease_of_its_block(till):
    with till.store.lock(f"{till.name}-outer").fenced(till.connection):
        till.locked_deposit()
        assert till.is_held()
    assert (till.committed(), list(till.store.list())) == (10, [])


def test_a_tickets_release_waits_for_the_commit(till):
    ticket = till.lock().acquire().detach()
    with till.atomic():
        till.deposit()
        assert [till.store.release(ticket), till.store.release(ticket)] == [True, False]
        assert till.is_held()
    assert not till.is_held()
    with till.atomic():
        assert not till.store.release(ticket)


def test_a_ticket_is_released_at_once_after_a_commit_without_autocommit(till):
    ticket = till.lock().acquire().detach()
    till.connection.set_autocommit(False)
    till.deposit()
    till.connection.commit()
    assert till.store.release(ticket)
    assert not till.is_held()


def test_only_a_lease_that_no_earlier_block_relies_on_can_be_detached(till):
    with till.atomic(), till.lock() as lease:
        till.deposit()
        ticket = lease.detach()
    assert till.store.release(ticket)

    with till.atomic():
        till.locked_deposit()
        with till.lock() as lease, pytest.raises(tenure.Unsupported, match="on_commit"):
            lease.detach()
    assert (till.committed(), till.is_held()) == (20, False)


def test_django_is_not_imported_and_may_be_imported_under_a_lease(folder_url, name):
    source = """
        with store.lock(name):
            pass
        lease = store.lock(name).acquire()
        print("django" in sys.modules)

        import django.db
        with store.lock("without settings"):
            pass
        database = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
        django.conf.settings.configure(DATABASES={"default": database})
        django.setup()
        with django.db.transaction.atomic():
            django.db.connection.cursor().execute("SELECT 1")
            lease.release()
            django.db.connection.close()  # It does nothing for a database in memory.
            print(store.status(name).held)
        print(store.status(name).held)
    """
    assert output_of(source, folder_url, name) == ["False", "True", "False"]


def test_a_forked_child_neither_reuses_nor_releases_a_kept_lease(redis_url, name):
    prelude = """
import django.conf, django.db
database = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
django.conf.settings.configure(DATABASES={"default": database})
django.setup()
"""
    source = """
        with django.db.transaction.atomic():
            with store.lock(name):
                django.db.connection.cursor().execute("SELECT 1")
            child = os.fork()
            if child:
                os.waitpid(child, 0)
                print(store.status(name).held)
            else:
                print(store.lock(name).try_acquire())
        if child:
            print(store.status(name).held)
    """
    assert output_of(source, redis_url, name, prelude) == ["None", "True", "False"]


def test_the_guides_example(bank, django_account, memory):
    names = {"store": memory, "transaction": transaction, "Account": django_account}
    deposit = guide_example("recipes", "A lock inside a Django transaction", **names)["deposit"]
    with threads() as start:
        calls = [start(deposit, 10) for _ in range(4)]
    assert sorted(call.result() for call in calls) == [10, 20, 30, 40]


def test_a_kept_lease_is_explored_under_every_pause(till):
    def deposit(store):
        with till.atomic(), store.lock(till.name):
            till.deposit()

    def is_sum(paused, rival):
        return till.read() == 10 * (paused.ok + rival.ok)

    def reset():
        till.sql("UPDATE counters SET total = 0 WHERE name = %s", till.name)

    options = {"setup": reset, "work": deposit, "database": till.connection}
    assert explore_pauses(check=lambda paused, rival: paused.ok or rival.ok, **options).schedules
    # Only a fence stops a holder that is unaware of its loss.
    with pytest.raises(ExplorationError) as found:
        explore_pauses(check=is_sum, **options)
    assert found.value.replay.endswith("unaware")
