"""Once per period."""

import asyncio
import signal
import threading
from contextlib import contextmanager, suppress
from datetime import datetime, timedelta, timezone

import psycopg
import pytest

import tenure
from support import PASSWORD, TIMEOUT, eventually, is_free, script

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


def day(number):
    return datetime(2020, 1, number, tzinfo=timezone.utc)


def warnings(caplog, name, text=""):
    about_it = [r for r in caplog.records if r.levelname == "WARNING" and name in r.getMessage()]
    return [record.getMessage() for record in about_it if text in record.getMessage()]


def test_a_period_can_have_its_own_start_and_end(store, name):
    job = store.lock(name, period=(day(1), day(4)))
    with job as lease:
        assert lease.period == (day(1), day(4))
    assert not runs(store.lock(name, period=(day(1).timestamp(), int(day(4).timestamp()))))
    naive = [day(number).astimezone().replace(tzinfo=None) for number in (4, 5)]
    with suppress(KeyError), store.lock(name, period=naive, retry=False) as lease:
        raise KeyError
    assert lease.period == (day(4), day(5))
    assert not runs(store.lock(name, period=naive))


def test_a_lease_has_the_period_that_was_selected(memory, name):
    with memory.lock(name, once_per=86400, due=day(2) + timedelta(hours=3)) as lease:
        assert lease.period == (day(2), day(3))
    with memory.lock(name) as lease:
        assert lease.period is None


def test_an_edited_schedule_skips_no_run(memory, name):
    assert runs(memory.lock(name, once_per=3600, due=day(1) + timedelta(hours=1)))
    assert runs(memory.lock(name, once_per=86400, due=day(1) + timedelta(hours=3)))


@pytest.mark.parametrize("in_asyncio", [False, True])
def test_only_an_unexpected_skip_is_a_warning(memory, name, caplog, in_asyncio):
    def skip(number):
        job = memory.lock(name, once_per=86400, due=day(number))
        with pytest.raises(tenure.AlreadyDone) as skipped:
            asyncio.run(job.acquire_async()) if in_asyncio else job.acquire()
        assert is_free(memory, name)  # A release also flushes the log.
        return skipped.value

    assert runs(memory.lock(name, once_per=86400, due=day(2)))
    done, overtaken = skip(2), skip(1)
    assert "may not have run" in str(overtaken)
    assert "already" not in str(overtaken)
    assert "has already run" in str(done)
    assert (done.until, done.unexpected) == (day(3), False)
    assert (overtaken.until, overtaken.unexpected) == (day(3), True)
    (warning,) = eventually(lambda: warnings(caplog, name))
    assert str(overtaken) in warning


@pytest.mark.parametrize("ending", ["block", "done", "async block"])
def test_a_job_that_was_told_to_stop_is_not_recorded(memory, name, caplog, ending):
    job = memory.lock(name, once_per=CENTURY, ttl=300, grace=60, at_most=61)

    async def in_asyncio():
        async with job as lease:
            assert await lease.wait_stopping_async(TIMEOUT)

    if ending == "async block":
        asyncio.run(in_asyncio())
    else:
        with job as lease:
            assert lease.wait_stopping(TIMEOUT)
            if ending == "done":
                lease.done()
    assert runs(memory.lock(name, once_per=CENTURY))
    assert len(warnings(caplog, name, "not recorded, so the job may run again")) == 1


@pytest.mark.parametrize("year", [1971, 2162])
def test_a_due_that_is_decades_away_gets_a_warning(memory, name, caplog, year):
    assert runs(memory.lock(name, once_per=3600, due=datetime(year, 1, 1, tzinfo=timezone.utc)))
    eventually(lambda: warnings(caplog, name, "check the unit of `due`"))


def test_a_job_that_handles_a_cancellation_of_its_own_is_recorded(memory, name):
    job = memory.lock(name, once_per=CENTURY)

    async def main():
        async with job:
            # A TaskGroup does this when one of its tasks fails.
            asyncio.current_task().cancel()
            with suppress(asyncio.CancelledError):
                await asyncio.sleep(TIMEOUT)

    asyncio.run(main())
    assert not runs(job)


def test_a_period_on_several_locks_is_recorded_for_the_first(memory):
    both = memory.multi_lock(["job", "data"], once_per=CENTURY)
    with pytest.raises(KeyError), both:
        raise KeyError
    with both as leases:
        assert leases.period is not None
        assert memory.status("data").held
    assert not runs(both)
    assert not runs(memory.lock("job", once_per=CENTURY))
    assert runs(memory.lock("data", once_per=CENTURY))


@pytest.mark.parametrize(
    ("options", "body", "warns", "repeats"),
    [
        ("", "sys.exit(0)", True, True),
        ("", "sys.exit()", True, True),
        ("", "sys.exit(3)", False, True),
        ("", "lease.done(); sys.exit(0)", False, False),
        ("retry=False", "sys.exit(0)", False, False),
    ],
)
@pytest.mark.parametrize("in_asyncio", [False, True])
def test_system_exit_is_no_success(folder_url, name, in_asyncio, options, body, warns, repeats):
    prefix, call = ("async ", "asyncio.run(main())") if in_asyncio else ("", "main()")
    source = f"""
        {prefix}def main():
            {prefix}with store.lock(name, period=(1000, 2000), {options}) as lease:
                {body}
        {call}
    """
    with script(source, folder_url, name) as process:
        _, errors = process.communicate(timeout=TIMEOUT)
    assert process.returncode == (3 if "3" in body else 0), errors
    assert errors.count("lease.done()") == warns
    assert runs(tenure.connect(folder_url).lock(name, period=(1000, 2000))) == repeats


@pytest.fixture
def own_user(redis_server, redis_client, name):
    """The address of a Redis user who is named after the lock."""
    redis_client.execute_command("ACL SETUSER", name, "on", f">{PASSWORD}", "~*", "&*", "+@all")
    return f"redis://{name}:{PASSWORD}@127.0.0.1:{redis_server.port}"


@contextmanager
def record_denied(redis_client, name):
    """Deny `own_user` every key that ends in `e`, as the record's does, except the lock's own."""
    redis_client.execute_command("ACL SETUSER", name, "resetkeys", "~*[^e]", f"~*{name}")
    try:
        yield
    finally:
        redis_client.execute_command("ACL SETUSER", name, "allkeys")


FAILURE = "a request for the period's record failed"


def test_the_record_is_retried_after_a_cancellation(own_user, redis_client, name, caplog):
    store = tenure.connect(own_user)
    job = store.lock(name, once_per=CENTURY, ttl=120)

    async def main():
        lease = await job.acquire_async()
        with record_denied(redis_client, name):
            recording = asyncio.create_task(lease.done_async())
            await asyncio.to_thread(eventually, lambda: warnings(caplog, name, FAILURE))
            recording.cancel()
            with pytest.raises(asyncio.CancelledError):
                await recording
            assert store.lock(name).try_acquire(1) is None

    asyncio.run(main())
    assert not runs(job)


def test_the_record_is_retried_after_a_loss(own_user, redis_client, name, caplog):
    job = tenure.connect(own_user).lock(name, once_per=CENTURY, at_most=5, grace=0.1)
    lease, lost = job.acquire(), threading.Event()
    lease.on_lost(lost.set)
    recording = threading.Thread(target=lease.done)
    with record_denied(redis_client, name):
        recording.start()
        assert lost.wait(TIMEOUT)
    recording.join()
    assert warnings(caplog, name, FAILURE)
    assert not runs(job)


def test_an_exit_by_ctrl_c_waits_for_the_record(own_user, redis_store, redis_client, name):
    source = """
        signal.signal(signal.SIGINT, signal.default_int_handler)
        with store.lock(name, period=(1000, 2000), ttl=120):
            print("running")
            input()
    """
    with script(source, own_user, name) as process:
        assert process.stdout.readline() == "running\n"
        with record_denied(redis_client, name):
            print(file=process.stdin, flush=True)
            assert any(FAILURE in line for line in process.stderr)
            process.send_signal(signal.SIGINT)
            assert any("the exit waits" in line for line in process.stderr)
            # For longer than an exit waits for a release.
            assert redis_store.lock(name).try_acquire(3) is None
        assert process.wait(TIMEOUT) == -signal.SIGINT
    assert not runs(redis_store.lock(name, period=(1000, 2000)))


def test_a_record_that_cannot_be_written_is_an_error(redis_store, redis_client, name, caplog):
    job = redis_store.lock(name, once_per=CENTURY)
    with pytest.raises(tenure.TenureError, match="cannot record the period"), job:
        (record,) = redis_client.keys(f"*{name}~done")
        redis_client.set(record, "not a number")
    assert is_free(redis_store, name)
    assert eventually(lambda: warnings(caplog, name, "the job may run again"))


@contextmanager
def record_blocked(postgres_url, name):
    """Make each request for the record wait for a row lock. Yields a wait for such a request."""
    with psycopg.connect(postgres_url) as db:
        db.execute("SELECT tenure_admit(%s, 1)", (f"{name}~done",))
        blocked = "SELECT 1 FROM pg_locks WHERE pg_backend_pid() = ANY(pg_blocking_pids(pid))"
        yield lambda: eventually(lambda: db.execute(blocked).fetchone())


def test_the_check_obeys_the_timeout(postgres_url, name):
    store = tenure.connect(postgres_url)
    # Without the timeout, the check would be retried for longer than a test may take.
    job = store.lock(name, once_per=CENTURY, ttl=600, timeout=3)
    with record_blocked(postgres_url, name), pytest.raises(tenure.Unreachable, match="period"):
        job.acquire()
    assert runs(store.lock(name, once_per=CENTURY))


def test_ctrl_c_interrupts_the_check(postgres_url, name):
    source = """
        signal.signal(signal.SIGINT, signal.default_int_handler)
        store.lock(name, period=(1000, 2000), ttl=600).acquire()
    """
    with record_blocked(postgres_url, name) as blocked, script(source, postgres_url, name) as child:
        blocked()
        child.send_signal(signal.SIGINT)
        assert child.wait(TIMEOUT) == -signal.SIGINT
    assert runs(tenure.connect(postgres_url).lock(name, period=(1000, 2000), timeout=TIMEOUT))
