"""The record of a scheduled job's last attempt, and the field `job` of its request's event."""

import asyncio
import contextlib
import logging
import os
import socket
from datetime import datetime, timedelta, timezone

import pytest

import tenure
from support import eventually

DAY = {"period": (86_400, 2 * 86_400)}


def state_after(store, name, error=None, **options):
    endings = (ValueError, KeyboardInterrupt, SystemExit)
    with contextlib.suppress(*endings), store.lock(name, **options):
        if error:
            raise error
    return store.last_attempt(name).state


def test_it_says_who_ran_the_job_when_and_how_it_ended(store, name):
    assert store.last_attempt(name) is None
    before = datetime.now(timezone.utc) - timedelta(seconds=1)

    with store.lock(name, label="bäckup &ended=1", **DAY) as lease:
        eventually(lambda: store.last_attempt(name))
        running = store.last_attempt(name)
        assert (running.state, running.token, running.ended) == ("running", lease.token, None)

    done = store.last_attempt(name)
    assert (done.state, done.token, done.started) == ("succeeded", running.token, running.started)
    assert (done.host, done.pid) == (socket.gethostname(), os.getpid())
    assert done.label == "bäckup &ended=1"
    assert before <= done.started <= done.ended <= datetime.now(timezone.utc)


def test_only_a_run_that_is_due_writes_it(store, name):
    assert state_after(store, name, **DAY) == "succeeded"
    first = store.last_attempt(name)

    with pytest.raises(tenure.AlreadyDone):
        store.lock(name, **DAY).acquire()
    store.lock(name).acquire().release()
    assert store.last_attempt(name) == first


def test_a_failure_differs_from_an_interrupt(store, name):
    assert state_after(store, name, ValueError(), **DAY) == "failed"
    assert state_after(store, name, KeyboardInterrupt(), **DAY) == "stopped"
    assert state_after(store, name, SystemExit(1), **DAY) == "failed"


def test_a_failure_that_an_exit_stack_does_not_pass_on_is_no_success(store, name):
    stack = contextlib.ExitStack()
    with pytest.raises(ValueError):
        try:
            stack.enter_context(store.lock(name, at_least=3600))
            raise ValueError
        finally:
            stack.close()
    assert store.last_attempt(name).state == "failed"


@pytest.mark.parametrize("options", [{"at_least": 3600}, {"retry": False, **DAY}])
def test_a_job_that_is_recorded_before_its_run_has_an_ending_too(store, name, options):
    assert state_after(store, f"{name}:good", **options) == "succeeded"
    assert state_after(store, f"{name}:bad", ValueError(), **options) == "failed"

    store.lock(name, **options).acquire().done()
    assert store.last_attempt(name).state == "succeeded"


def test_a_cancelled_task_has_stopped(store, name):
    async def job():
        async with store.lock(name, **DAY):
            asyncio.current_task().cancel()
            await asyncio.Event().wait()

    async def main():
        await asyncio.wait([asyncio.create_task(job())])
        return await store.last_attempt_async(name)

    assert asyncio.run(main()).state == "stopped"


def test_a_job_that_reaches_its_time_limit_has_stopped(store, name):
    with pytest.raises(tenure.LeaseLost), store.lock(name, at_most=1, **DAY) as lease:
        eventually(lambda: not lease.held)
    eventually(lambda: store.last_attempt(name).state == "stopped")


def test_it_belongs_to_the_first_name_of_a_multi_lock(store, name):
    with store.multi_lock([f"{name}:z", f"{name}:a"], **DAY):
        eventually(lambda: store.last_attempt(f"{name}:z"))
        assert store.last_attempt(f"{name}:z").state == "running"
    assert store.last_attempt(f"{name}:a") is None


def test_a_job_that_does_not_identify_itself_writes_none(store, name):
    with store.lock(name, identify=False, **DAY):
        pass
    assert store.last_attempt(name) is None


@pytest.mark.parametrize("address", ["redis", "postgres"], indirect=True)
def test_a_lower_token_never_replaces_it(store, name):
    old = store.lock(name, ttl=600, **DAY).acquire()
    eventually(lambda: store.last_attempt(name))
    assert store.break_lock(name, old.token)
    assert store.last_attempt(name).state == "interrupted"

    assert state_after(store, name, **DAY) == "succeeded"
    new = store.last_attempt(name)
    old.release()
    assert store.last_attempt(name) == new


def test_another_store_says_that_it_keeps_none(memory, name):
    with pytest.raises(tenure.Unsupported, match="last attempt"):
        memory.last_attempt(name)


def test_the_event_says_how_the_job_ended(memory, name, caplog):
    caplog.set_level(logging.DEBUG, "tenure.request")

    def events():
        fields = [record.tenure for record in caplog.records if record.name == "tenure.request"]
        return [(it["outcome"], it.get("job")) for it in fields if it["lock"] == name]

    for count, (options, error) in enumerate([(DAY, True), (DAY, False), (DAY, False), ({}, True)]):
        with contextlib.suppress(ValueError, tenure.AlreadyDone), memory.lock(name, **options):
            if error:
                raise ValueError
        eventually(lambda count=count: len(events()) > count)

    assert events() == [("released", job) for job in ("failed", "done", "not_due", None)]
