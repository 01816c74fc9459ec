"""A kept lease and its transaction's outcome: losses, and the records of periods."""

import contextlib
import math
import re
import threading
from unittest import mock

import django.db
import pytest
import redis
from django.db import transaction

import tenure
from django_bank import Till, in_thread, on_each_database
from support import PASSWORD, TIMEOUT, eventually
from test_period import CENTURY, day, runs, warnings


def before_commit(till, monkeypatch, call):
    """Make `call` after the check of the kept leases, just before the driver commits."""
    commit = till.connection._commit
    monkeypatch.setattr(till.connection, "_commit", lambda: (call(), commit()))


@on_each_database
def test_a_lost_lease_rolls_back_and_then_raises(till):
    hook, lost = mock.Mock(), threading.Event()
    with pytest.raises(tenure.LeaseLost, match="was rolled back") as raised, till.atomic():
        transaction.on_commit(hook, till.alias)
        with tenure.connect(f"memory://{till.name}").lock("other"):
            till.read()
        till.locked_deposit(on_lost=lost.set)
        in_thread(till.store.close)
        assert lost.wait(TIMEOUT)

    assert (raised.value.reason, till.committed(), hook.called) == ("closed", 0, False)
    assert not tenure.connect(f"memory://{till.name}").status("other").held
    with till.atomic():
        till.deposit()
    assert (till.committed(), hook.called) == (10, False)


@pytest.mark.parametrize("rolls_back", [False, True])
def test_a_store_that_is_closed_in_the_transaction_lasts_until_its_end(till, rolls_back):
    with till.atomic():
        with tenure.connect(f"memory://{till.name}") as store, store.lock(till.name):
            till.deposit()
        assert till.is_held()
        transaction.set_rollback(rolls_back)

    assert (till.committed(), till.is_held()) == (0 if rolls_back else 10, False)
    with pytest.raises(tenure.Closed):
        store.status(till.name)


def test_a_closed_store_lasts_for_each_database(till, databases, name):
    inner = Till(databases["mysql"], name)
    with till.atomic(), inner.atomic(), till.store, till.lock():
        till.deposit()
        inner.deposit()

    assert (till.committed(), inner.committed()) == (10, 10)
    with pytest.raises(tenure.Closed):
        till.is_held()


def test_a_store_without_a_kept_lease_is_closed_at_once(till):
    with till.atomic():
        till.locked_deposit()
        other = tenure.connect(f"memory://{till.name}-other")
        other.close()
        with pytest.raises(tenure.Closed):
            other.status(till.name)


def test_at_most_limits_a_kept_lease(till):
    lost = threading.Event()
    with pytest.raises(tenure.LeaseLost, match=r"time limit.*rolled back"), till.atomic():
        lease = till.lock(at_most=0.5, on_lost=lost.set).acquire()
        till.deposit()
        lease.release()
        assert lost.wait(TIMEOUT)
    assert till.committed() == 0


def test_a_lost_lease_is_not_reused(till):
    with pytest.raises(tenure.LeaseLost, match="was rolled back"), till.atomic():
        till.locked_deposit()
        in_thread(till.store.close)
        with (
            pytest.raises(tenure.LeaseLost),
            tenure.connect(f"memory://{till.name}").lock(till.name),
        ):
            pytest.fail("entered without the lock")


@on_each_database
@pytest.mark.parametrize("ending", ["commit", "set_autocommit"])
def test_a_loss_forbids_a_commit_without_autocommit(till, ending):
    till.connection.set_autocommit(False)
    till.locked_deposit()
    in_thread(till.store.close)
    with pytest.raises(tenure.LeaseLost):
        till.connection.commit() if ending == "commit" else till.connection.set_autocommit(True)
    till.connection.commit()
    assert till.committed() == 0


def test_a_loss_that_the_transaction_catches_still_rolls_it_back(till):
    with pytest.raises(tenure.LeaseLost, match="was rolled back"), till.atomic():
        with contextlib.suppress(tenure.LeaseLost), till.lock():
            till.deposit()
            till.store.close()
        with contextlib.suppress(KeyError), till.atomic():
            raise KeyError
    assert till.committed() == 0


def test_a_loss_whose_savepoint_was_rolled_back_lets_the_rest_commit(till):
    with till.atomic():
        till.deposit()
        with pytest.raises(tenure.LeaseLost), till.atomic(), till.lock():
            till.deposit()
            till.store.close()
    assert till.committed() == 10


@pytest.mark.parametrize("options", [{}, {"once_per": CENTURY}])
def test_a_loss_that_only_the_store_knows_rolls_back(till, name, options):
    with pytest.raises(tenure.LeaseLost, match="rolled back"), till.atomic():
        lease = till.locked_deposit(ttl=600, **options)
        till.store.break_lock(name, lease.token)
    assert till.committed() == 0


def test_a_lease_that_the_store_has_given_to_another_holder_rolls_back(till, name, postgres_url):
    with tenure.connect(postgres_url) as till.store, tenure.connect(postgres_url) as other:
        with pytest.raises(tenure.LeaseLost, match="rolled back"), till.atomic():
            lease = till.locked_deposit(ttl=600, identify=False)
            other.break_lock(name, lease.token)
            rival = in_thread(other.lock(name).acquire)
        assert till.committed() == 0
        assert rival.release()


@pytest.mark.parametrize(("taken", "total"), [(0, 10), (1, 10), (2, 0)])
def test_a_redlock_commits_only_while_a_majority_has_its_lease(till, redlock_url, taken, total):
    ports = re.findall(r"127.0.0.1:(\d+)", redlock_url)
    till.store = tenure.connect(redlock_url)
    with till.store, contextlib.suppress(tenure.LeaseLost), till.atomic():
        till.locked_deposit(ttl=600)
        nodes = [redis.Redis("127.0.0.1", port, password=PASSWORD) for port in ports]
        # The grant needed only two nodes, so a node without it is taken first.
        nodes.sort(key=lambda node: node.exists(till.name))
        for node in nodes[:taken]:
            node.set(till.name, "another holder")
    assert till.committed() == total


def test_a_rival_with_the_same_token_rolls_back(till, redis_client, redis_url, name):
    # Only tokens that count can repeat. They need a counter of their own.
    prefix = f"{name}:"
    url = f"{redis_url}&tokens=counter&prefix={prefix}"
    till.store = tenure.connect(url)
    till.lock().acquire().release()
    counter = f"{prefix}__tenure:1:token"
    replicated = redis_client.get(counter)

    with till.store, tenure.connect(url) as other:
        with pytest.raises(tenure.LeaseLost, match="rolled back"), till.atomic():
            lease = till.locked_deposit(ttl=600)
            # A failover to a replica that has not received the grant.
            redis_client.delete(*redis_client.keys(f"{prefix}__tenure:1:lock:*"))
            redis_client.set(counter, replicated)
            rival = in_thread(other.lock(till.name).acquire)
        assert (rival.token, till.committed()) == (lease.token, 0)
        assert rival.release()


def test_a_silent_store_delays_a_commit_only_once(till, redis_store, redis_client, monkeypatch):
    before_commit(till, monkeypatch, redis_client.client_unpause)
    with contextlib.ExitStack() as cleanup, till.atomic():
        # Asking about one after another would take twice their TTL.
        for index in range(12):
            with redis_store.lock(f"{till.name}:{index}", ttl=24):
                till.deposit()
        cleanup.callback(redis_client.client_unpause)
        redis_client.client_pause(TIMEOUT * 1000, all=False)
    assert till.committed() == 120


def test_a_commit_does_not_wait_for_locks_in_its_own_sqlite_file(databases, name):
    till = Till(databases["sqlite"], name)
    url = f"sqlite://{till.connection.settings_dict['NAME']}"
    # A request would wait for this transaction, and time out only after the test has.
    with tenure.connect(url) as till.store, till.atomic():
        till.locked_deposit(ttl=6000)
    assert till.committed() == 10


def test_a_loss_during_the_commit_is_logged(till, name, caplog, monkeypatch):
    before_commit(till, monkeypatch, lambda: till.store.break_lock(name, lease.token))
    with till.atomic():
        lease = till.locked_deposit(ttl=600)
    assert till.committed() == 10
    assert warnings(caplog, name, "the transaction has committed, but")


def test_a_loss_inside_a_fenced_transaction_is_no_unknown_commit(till, holder):
    with pytest.raises(tenure.LeaseLost, match="rolled back"), holder(1).fenced(till.connection):
        till.locked_deposit()
        in_thread(till.store.close)
    assert till.committed() == 0


def test_a_detached_lease_that_expires_before_the_commit_rolls_back(till, monkeypatch):
    ticket = till.lock(ttl=600).acquire().detach()
    with pytest.raises(tenure.LeaseLost, match="expired"), till.atomic():
        till.deposit()
        assert till.store.release(ticket)
        monkeypatch.setattr("tenure._keeping.ticket.time", mock.Mock(monotonic=lambda: math.inf))
    assert till.committed() == 0


@on_each_database
def test_a_period_is_recorded_after_the_commit_and_is_not_repeated_before(till):
    job = till.lock(once_per=CENTURY)
    with till.atomic():
        with job as lease:
            till.deposit()
        with pytest.raises(tenure.AlreadyDone) as repeat, job:
            pytest.fail("the job ran twice")
        assert (repeat.value.until, repeat.value.unexpected) == (lease.period[1], False)
    assert (till.committed(), till.is_held(), runs(job)) == (10, False, False)


def test_done_records_after_the_commit_and_release_does_not(till):
    job = till.lock(once_per=CENTURY)
    for end in tenure.Lease.release, tenure.Lease.done:
        with till.atomic():
            lease = job.acquire()
            till.deposit()
            end(lease)
            assert till.is_held()
    assert not runs(job)


@pytest.mark.parametrize(
    "ending", ["rollback", "savepoint", "own savepoint", "close", "close in the job", "aborted"]
)
def test_a_job_whose_work_is_rolled_back_is_not_recorded(till, ending):
    job = till.lock(once_per=CENTURY)
    with till.atomic():
        savepoint = transaction.savepoint()
        with till.atomic():
            with job:
                till.deposit()
                if ending == "close in the job":
                    till.connection.close()
            if ending == "savepoint":
                transaction.set_rollback(True)

        if ending == "rollback":
            transaction.set_rollback(True)
        elif ending == "own savepoint":
            transaction.savepoint_rollback(savepoint)
        elif ending == "close":
            till.connection.close()
        elif ending == "aborted":
            with pytest.raises(django.db.DataError):
                till.sql("SELECT 1 / 0")
    assert (till.committed(), runs(job)) == (0, True)


@pytest.mark.parametrize("rolls_back", [False, True])
def test_a_job_that_only_adds_a_hook_is_recorded_only_if_the_hook_runs(till, rolls_back):
    job, send = till.lock(once_per=CENTURY), mock.Mock()
    with till.atomic():
        with job:
            transaction.on_commit(send)
        transaction.set_rollback(rolls_back)
    assert (send.called, runs(job)) == (not rolls_back, rolls_back)


def test_a_later_savepoints_rollback_leaves_the_job_done(till):
    job = till.lock(once_per=CENTURY)
    with till.atomic():
        job(till.deposit)()
        with till.atomic():
            transaction.set_rollback(True)
    assert not runs(job)


@pytest.mark.parametrize("is_in_job", [False, True])
def test_a_job_that_failed_can_be_repeated_in_its_transaction(till, is_in_job):
    job = till.lock(once_per=CENTURY)
    with till.atomic():
        with contextlib.suppress(KeyError), till.atomic():
            with job:
                till.deposit()
                if is_in_job:
                    raise KeyError
            raise KeyError
        job(till.deposit)()
    assert (till.committed(), runs(job)) == (10, False)


@pytest.mark.parametrize("options", [{"at_least": 3600}, {"once_per": CENTURY, "retry": False}])
def test_a_failed_run_that_counts_is_not_repeated(till, options):
    with till.atomic():
        with contextlib.suppress(KeyError), till.lock(**options):
            till.deposit()
            raise KeyError
        assert not runs(till.lock(**options))


def test_another_period_is_not_taken_for_a_repeat(till):
    def job(due):
        return till.lock(once_per=86400, due=due)

    with till.atomic():
        job(day(1))(till.deposit)()
        assert not runs(job(day(1).replace(hour=5)))
        with pytest.raises(tenure.Busy, match="commit first"):
            job(day(2)).acquire()
    assert runs(job(day(2)))


@pytest.mark.parametrize("rolls_back", ["outer", "inner", "neither"])
def test_a_job_is_recorded_only_if_each_of_its_databases_commits(till, databases, name, rolls_back):
    inner = Till(databases["mysql"], name)
    job = till.lock(once_per=CENTURY)
    with till.atomic(), inner.atomic():
        with job:
            till.deposit()
            inner.deposit()
        transaction.set_rollback(rolls_back == "outer", till.alias)
        transaction.set_rollback(rolls_back == "inner", inner.alias)
    assert in_thread(runs, job) == (rolls_back != "neither")


def test_a_record_that_fails_after_the_commit_is_only_logged(
    till, redis_store, redis_client, name, caplog
):
    with till.atomic():
        redis_store.lock(name, once_per=CENTURY)(till.deposit)()
        (record,) = redis_client.keys(f"*{name}~done")
        redis_client.set(record, "not a number")
    assert till.committed() == 10
    assert eventually(lambda: warnings(caplog, name, "the job may run again"))
