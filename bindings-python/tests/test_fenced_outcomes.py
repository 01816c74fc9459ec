"""What `lock.fenced` tells its caller, compared with what the database holds, on every client."""

import contextlib
import threading
import time

import pytest

import tenure
from fenced_cases import ON_SERVERS, case, deposit, lose, refusal, warnings_of
from support import is_free
from tenure._fenced.observer import Observer, observing

# PostgreSQL's last message of a reply, outside a transaction. It can arrive by itself.
READY_FOR_QUERY = b"Z\0\0\0\5I"


@contextlib.contextmanager
def at_step(step, action):
    """Call `action` at "run_block", before the block's "commit", or once that is "committed"."""

    class Trigger(Observer):
        last_step = None

        def decided(self, decision, values):
            self.last_step = decision
            if decision == step:
                action()

        def committed(self):
            if self.last_step == "commit":
                self.decided("committed", [])

    earlier = observing.set(lambda claims: Trigger())
    try:
        yield
    finally:
        observing.reset(earlier)


def is_commit(request):
    return b"commit" in request.lower()


@case()
async def test_a_loss_before_the_block_is_an_error_and_writes_nothing(client, memory, name):
    lock = memory.lock(name)
    with at_step("run_block", lambda: lose(memory, lock.lease)):
        error = await refusal(client, lock, tenure.LeaseLost, "; 0 fenced transactions committed$")

    assert (error.committed, error.commit_unknown) == (0, False)
    assert client.database.total(name) == 0


@case()
async def test_a_loss_inside_the_block_only_signals_and_is_logged(client, memory, name, caplog):
    was_told = threading.Event()
    lock = memory.lock(name, at_most=600, on_lost=lambda _: was_told.set())
    async with client.fenced(lock) as db:
        lose(memory, lock.lease)
        await client.until(was_told.is_set)
        assert lock.lease.should_stop
        await client.increment(db, name)

    assert client.database.total(name) == 1
    (warning,) = warnings_of(caplog)
    assert "the lease was lost" in warning


@case()
async def test_a_loss_after_the_block_is_only_logged(client, memory, name, caplog):
    lock = memory.lock(name)
    for step in "commit", "committed":
        with at_step(step, lambda: lose(memory, lock.lease)):
            await deposit(client, lock)

    # Only the release finds this one.
    with at_step("committed", lambda: memory.break_lock(name, lock.lease.token)):
        await deposit(client, lock)

    with at_step("committed", memory.close):
        await deposit(client, lock)

    assert client.database.total(name) == 4
    assert ["the lease was lost" in warning for warning in warnings_of(caplog)] == [True] * 4


@case()
async def test_a_release_without_an_answer_is_only_logged(
    client, redis_server, redis_store, name, caplog
):
    lock = redis_store.lock(name, ttl=600, attempt_timeout=0.25)
    with contextlib.ExitStack() as outage:
        async with client.fenced(lock) as db:
            await client.increment(db, name)
            outage.enter_context(redis_server.frozen())

    assert client.database.total(name) == 1
    (warning,) = warnings_of(caplog)
    assert "did not confirm the release" in warning


@case()
async def test_a_release_that_raises_changes_no_outcome(client, memory, name, caplog, monkeypatch):
    def fail(lease):
        raise RuntimeError("can't start new thread")

    lock = memory.lock(name)
    with monkeypatch.context() as patch:
        patch.setattr(tenure.BaseLease, "release", fail)
        patch.setattr(tenure.BaseLease, "release_async", fail)
        await deposit(client, lock)

        with pytest.raises(KeyError):
            async with client.fenced(lock) as db:
                await client.increment(db, name)
                raise KeyError

    assert client.database.total(name) == 1
    (warning,) = warnings_of(caplog)
    assert "can't start new thread" in warning
    await client.until(lambda: is_free(memory, name))


@case(ON_SERVERS)
async def test_a_cut_before_the_commit_is_an_ordinary_error(client, relay, memory, name):
    with pytest.raises(Exception, match=r"(?i)connection|network") as raised:
        async with client.fenced(memory.lock(name)) as db:
            await client.increment(db, name)
            relay.cut_request(lambda _: True)

    assert not isinstance(raised.value, tenure.TenureError)
    assert client.database.total(name) == 0
    assert is_free(memory, name)


@case(ON_SERVERS)
async def test_a_cut_during_the_commit_is_unknown(client, relay, memory, name):
    lock = memory.lock(name)
    with pytest.raises(tenure.CommitUnknown):
        async with client.fenced(lock) as db:
            await client.increment(db, name)
            relay.cut_request(is_commit)
    assert client.database.total(name) == 0

    with pytest.raises(tenure.CommitUnknown):
        async with client.fenced(lock) as db:
            await client.increment(db, name)
            relay.cut_reply(lambda _: client.database.total(name) == 1)
    assert client.database.total(name) == 1
    assert is_free(memory, name)


@case(ON_SERVERS)
async def test_a_cut_after_the_commit_was_confirmed_is_no_error(client, relay, memory, name):
    def ends_confirmation(reply):
        is_whole = client.server == "mysql" or reply.endswith(READY_FOR_QUERY)
        return is_whole and client.database.total(name) == 1

    async with client.fenced(memory.lock(name)) as db:
        await client.increment(db, name)
        relay.cut_after_reply(ends_confirmation)

    assert relay.has_cut
    assert client.database.total(name) == 1


@case(ON_SERVERS)
async def test_a_loop_that_repeats_every_other_error_pays_once(client, relay, memory, name):
    lock = memory.lock(name)

    def has_paid(_):
        return client.database.total(name) > paid

    faults = [
        ("run_block", lambda: lose(memory, lock.lease)),
        ("run_block", lambda: relay.cut_request(lambda _: True)),
        ("commit", lambda: lose(memory, lock.lease)),
        ("commit", lambda: relay.cut_reply(has_paid)),
        ("committed", lambda: memory.break_lock(name, lock.lease.token)),
    ]
    attempts = []
    for paid, fault in enumerate(faults):
        for attempt, trouble in enumerate([at_step(*fault), contextlib.nullcontext()], 1):
            with contextlib.suppress(Exception), trouble:
                with contextlib.suppress(tenure.CommitUnknown):
                    await deposit(client, lock)
                attempts.append(attempt)
                break
        assert client.database.total(name) == paid + 1

    assert attempts == [2, 2, 1, 1, 1]


@case(["psycopg", "session-asyncpg"])
async def test_sixteen_blocks_that_outlast_the_ttl(client, redis_server, redis_store, name):
    """The pool has two connections, and no lease can be renewed while the first blocks run."""
    names = [f"{name}-{number}" for number in range(16)]
    for each in names:
        client.database.add_counter(each)
    ttl = 2
    locks = [redis_store.lock(each, ttl=ttl, attempt_timeout=ttl / 4) for each in names]
    started = []
    has_expired = threading.Event()

    async def pay(lock):
        try:
            async with client.fenced(lock) as db:
                started.append(lock.name)
                await client.until(has_expired.is_set)
                await client.increment(db, lock.name)
        except tenure.LeaseLost:
            return False
        return True

    def has_had_all_grants():
        states = zip(locks, calls)
        return all(lock.name in started or call.done() or lock.locked() for lock, call in states)

    calls = [client.start(pay(lock)) for lock in locks]
    await client.until(lambda: started and has_had_all_grants())
    with redis_server.frozen():
        end = time.monotonic() + ttl
        await client.until(lambda: time.monotonic() > end)
    has_expired.set()
    told = [await client.finish(call) for call in calls]

    assert told == [each in started for each in names]
    assert told == [client.database.total(each) == 1 for each in names]
    assert set(told) == {True, False}
