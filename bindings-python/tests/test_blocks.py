"""Leaving a block releases that block's lease, and a block never waits for one around it."""

import asyncio
import contextlib
import gc
import inspect
import itertools
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import tenure
from support import TIMEOUT, eventually, is_free

NO_ERROR = None, None, None
NESTED = "held by an enclosing"


class Wrapper:
    def __init__(self, lock):
        self.lock = lock

    def __enter__(self):
        return self.lock.__enter__()

    def __exit__(self, *error):
        return self.lock.__exit__(*error)


def in_a_new_thread(function, *arguments):
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(function, *arguments).result()


def held(leases):
    return [lease.held for lease in leases]


@pytest.mark.parametrize("form", ["stack", "wrapper"])
@pytest.mark.parametrize("same_thread", [True, False])
def test_an_exit_through_a_pool_releases_its_own_permit(memory, name, form, same_thread):
    semaphore = memory.semaphore(name, 3)
    blocks = [contextlib.ExitStack() if form == "stack" else Wrapper(semaphore) for _ in range(3)]

    def enter(block):
        return block.enter_context(semaphore) if form == "stack" else block.__enter__()

    with ThreadPoolExecutor(1) as one, ThreadPoolExecutor(1) as other:
        permits = list(one.map(enter, blocks))
        for index, expected in (1, [1, 0, 1]), (0, [0, 0, 1]), (2, [0, 0, 0]):
            (one if same_thread else other).submit(blocks[index].__exit__, *NO_ERROR).result()
            assert held(permits) == expected


def test_tasks_that_enter_and_leave_in_a_pool_release_their_own_permits(memory, name):
    semaphore = memory.semaphore(name, 2)

    async def request(pool, permits, finish):
        loop = asyncio.get_running_loop()
        permits.put_nowait(await loop.run_in_executor(pool, semaphore.__enter__))
        await finish.wait()
        await loop.run_in_executor(pool, semaphore.__exit__, *NO_ERROR)

    async def main(pool):
        entered, permits, requests = asyncio.Queue(), [], []
        for finish in asyncio.Event(), asyncio.Event():
            requests.append((finish, asyncio.create_task(request(pool, entered, finish))))
            permits.append(await entered.get())
        for (finish, task), expected in zip(requests, [[False, True], [False, False]]):
            finish.set()
            await task
            assert held(permits) == expected

    with ThreadPoolExecutor(1) as pool:
        asyncio.run(main(pool))


def test_async_exit_stacks_of_one_task_end_in_any_order(memory, name):
    async def main():
        shared, stacks = memory.rwlock(name).read, [contextlib.AsyncExitStack() for _ in "ab"]
        leases = [await stack.enter_async_context(shared) for stack in stacks]
        await stacks[0].aclose()
        assert held(leases) == [False, True]
        await stacks[1].aclose()
        assert held(leases) == [False, False]

    asyncio.run(main())


def test_exits_that_cannot_be_matched_release_once_all_have_come(memory, name):
    shared = Wrapper(memory.rwlock(name).read)
    leases = [in_a_new_thread(shared.__enter__) for _ in range(2)]
    in_a_new_thread(shared.__exit__, *NO_ERROR)
    assert held(leases) == [True, True]
    in_a_new_thread(shared.__exit__, *NO_ERROR)
    assert held(leases) == [False, False]


def test_calls_by_hand_can_be_mixed_with_a_statement(memory, name):
    lock = memory.lock(name)
    with lock as first:
        lock.__exit__(*NO_ERROR)
        assert not first.held
        second = lock.__enter__()
    assert not second.held
    contextlib.ExitStack().enter_context(lock)
    lock.__exit__(*NO_ERROR)
    assert is_free(memory, name)
    with pytest.raises(RuntimeError, match="without a matching"):
        lock.__exit__(*NO_ERROR)


def test_an_exit_by_hand_releases_the_permit_that_its_function_entered_last(memory, name):
    semaphore = memory.semaphore(name, 3)
    with semaphore as outer:
        inner = semaphore.__enter__()
        wrapper = Wrapper(semaphore)
        wrapped = wrapper.__enter__()
        semaphore.__exit__(*NO_ERROR)
        assert held([outer, inner, wrapped]) == [True, False, True]
        wrapper.__exit__(*NO_ERROR)


@pytest.mark.parametrize("how", ["saved", "patched"])
def test_an_exit_that_was_saved_earlier_releases_its_callers_permit(memory, name, how, monkeypatch):
    semaphore = memory.semaphore(name, 2)
    leave, original = semaphore.__exit__, tenure.Lock.__exit__
    if how == "patched":
        monkeypatch.setattr(tenure.Lock, "__exit__", lambda *arguments: original(*arguments))

    def work():
        if how == "patched":
            with semaphore as permit:
                return permit
        permit = semaphore.__enter__()
        leave(*NO_ERROR)
        return permit

    with semaphore as own:
        assert held([own, in_a_new_thread(work)]) == [True, False]


def test_a_new_thread_does_not_inherit_the_lease_of_one_that_has_ended(memory, name):
    lock = memory.lock(name)
    lease = in_a_new_thread(lock.acquire)
    for _ in range(20):
        with pytest.raises(RuntimeError, match="does not hold"):
            in_a_new_thread(lock.release)
    assert lease.held


def test_an_abandoned_generator_is_closed_under_its_lock(memory, name):
    lock, at_the_end = memory.lock(name), []

    def rows(owner):
        with lock as lease:
            try:
                yield
            finally:
                at_the_end.append(lease.held)

    cycle = []
    cycle.append(rows(cycle))
    next(cycle[0])
    del cycle
    gc.collect()
    assert at_the_end == [True]
    assert is_free(memory, name)


class Interrupt(BaseException):
    pass


@pytest.mark.parametrize("is_async", [False, True])
def test_an_exception_at_any_step_of_a_block_leaves_no_lease(memory, is_async):
    """A profile function stands in for a signal handler: it raises at the Nth call or return."""

    def interrupted(step):
        steps = itertools.count()

        def profile(frame, event, result):
            del result  # The traceback would keep it.
            if event == "c_call" or not frame.f_globals["__name__"].startswith("tenure"):
                return
            # asyncio swallows the exceptions of callbacks, and no signal comes at a suspension.
            may_suspend = event == "return" and frame.f_code.co_flags & inspect.CO_COROUTINE
            if is_async and (may_suspend or asyncio.current_task(loop) is None):
                return
            if next(steps) == step:
                raise Interrupt

        def block():
            sys.setprofile(profile)
            with lock:
                pass

        async def async_block():
            sys.setprofile(profile)
            async with lock:
                pass

        lock = memory.lock(f"step-{step}")
        kept.append(lock)
        try:
            loop.run_until_complete(async_block()) if is_async else block()
        except Interrupt as error:
            # A stored exception refers to the variables of every frame that it has passed.
            kept.append(None if is_async else error)
            return True
        finally:
            sys.setprofile(None)
        return False

    kept = []
    with contextlib.closing(asyncio.new_event_loop()) as loop, contextlib.ExitStack() as stack:
        gc.disable()  # A finaliser would swallow the exception.
        stack.callback(gc.enable)
        loop.run_until_complete(memory.status_async("starts the threads"))
        count = next(step for step in itertools.count() if not interrupted(step))
    assert count > 20
    gc.collect()
    eventually(lambda: list(memory.list()) == [])


def test_a_lease_is_a_context_manager_for_one_block(memory, name):
    lock = memory.lock(name)
    with lock.acquire(timeout=TIMEOUT) as lease:
        with pytest.raises(RuntimeError, match="already belongs"), lease:
            pass
        assert lease.held
    assert is_free(memory, name)
    with pytest.raises(tenure.LeaseLost, match="released"), lease:
        pytest.fail("entered without the lock")
    job = memory.lock(name, period=(1000, 2000))
    with job.acquire():
        pass
    with pytest.raises(tenure.AlreadyDone):
        job.acquire()


def test_a_loss_cancels_the_block_of_a_lease_and_of_a_context_manager(memory, name):
    @contextlib.asynccontextmanager
    async def limited():
        async with memory.lock(name, at_most=0.2):
            yield

    async def main():
        with pytest.raises(tenure.LeaseLost):
            async with await memory.lock(name, at_most=0.2).acquire_async():
                await asyncio.Event().wait()
        with pytest.raises(tenure.LeaseLost):
            async with limited():
                await asyncio.Event().wait()

    asyncio.run(main())


def test_a_loss_in_an_async_generator_is_raised_from_the_generator(memory, name):
    async def rows():
        async with memory.lock(name, at_most=0.2) as lease:
            yield lease
            await asyncio.Event().wait()

    async def main():
        async for lease in rows():
            while lease.held:
                await asyncio.sleep(0.01)
            await asyncio.sleep(0.1)

    with pytest.raises(tenure.LeaseLost):
        asyncio.run(main())


def test_a_loss_cancels_the_task_that_a_generator_holds_the_lock_for(memory, name):
    async def dependency():
        async with memory.lock(name, at_most=2):
            yield

    async def main():
        generator = dependency()
        await generator.__anext__()
        with pytest.raises(asyncio.CancelledError):
            await asyncio.sleep(TIMEOUT)
        with pytest.raises(tenure.LeaseLost):
            await generator.aclose()

    asyncio.run(main())


def forms(store, name):
    return {
        "lock": store.lock(name),
        "read": store.rwlock(name).read,
        "write": store.rwlock(name).write,
        "permit": store.semaphore(name, 2),
        "only permit": store.semaphore(name, 1),
        "slot": store.semaphore(name, 2, slots_only=True),
        "multi": store.multi_lock(["another", name]),
        "leader": store.election(name).campaign("here"),
    }


@pytest.mark.parametrize(
    "chain",
    [
        "lock, lock",
        "read, write",
        "write, read",
        "lock, permit",
        "permit, multi",
        "multi, leader",
        "only permit, only permit",
        "permit, read, permit, permit",
        "read, read, lock",
        "lock, slot, slot, slot",
    ],
)
def test_only_the_block_that_could_never_be_entered_is_refused(name, chain):
    def nest(form, *inner):
        with forms(tenure.connect(f"memory://{name}"), name)[form]:
            entered.append(form)
            nest(*inner)

    entered, chain = [], chain.split(", ")
    with pytest.raises(RuntimeError, match=NESTED):
        nest(*chain)
    assert entered == chain[:-1]


def test_nesting_is_seen_through_context_managers_leases_and_event_loops(memory, name):
    lock = memory.lock(name)

    @contextlib.contextmanager
    def helper():
        with lock:
            yield

    @lock
    async def job(inner=None):
        await inner()

    with helper(), pytest.raises(RuntimeError, match=NESTED), helper():
        pass
    with lock.acquire(), pytest.raises(RuntimeError, match=NESTED), lock:
        pass
    with lock, pytest.raises(RuntimeError, match=NESTED):
        asyncio.run(job())
    with pytest.raises(RuntimeError, match=NESTED):
        asyncio.run(job(job))


def test_a_nested_wait_that_can_end_is_allowed(memory, name):
    lock = memory.lock(name)

    def suspended():
        with lock:
            yield

    async def start_waiting():
        waiter = asyncio.create_task(lock(asyncio.sleep)(0, "entered"))
        await asyncio.sleep(0)
        return waiter

    with lock as outer, tenure.connect(f"memory://{name}-other").lock(name):
        outer.release()
        with lock:
            pass
    other = suspended()
    next(other)
    threading.Timer(0.05, other.close).start()
    with contextlib.closing(asyncio.new_event_loop()) as loop:
        with lock:
            waiter = loop.run_until_complete(start_waiting())
        assert loop.run_until_complete(waiter) == "entered"


def test_an_acquire_keeps_the_timeout_of_its_lock(memory, name):
    lock = memory.lock(name, timeout=0.05)
    lease = lock.acquire()
    for blocking in True, 1:
        with pytest.raises(tenure.Busy):
            lock.acquire(blocking)
    with pytest.raises(tenure.Busy):
        asyncio.run(lock.acquire_async(blocking=True))
    for number in 1.0, 10:
        with pytest.raises(TypeError, match="pass timeout="):
            lock.acquire(number)
    threading.Timer(0.05, lease.release).start()
    assert memory.lock(name, blocking=False).acquire(blocking=True).release()


def test_a_block_makes_few_calls_in_python(memory, name):
    lock, calls = memory.lock(name), []
    with lock:  # The first block of a process starts its threads.
        pass

    sys.setprofile(lambda frame, event, _: event == "call" and calls.append(frame.f_globals))
    with lock:
        pass
    sys.setprofile(None)

    # With Django imported, a block also looks for its transactions.
    ours = [each for each in calls if each["__name__"].startswith("tenure")]
    assert 0 < sum("_keeping" not in each["__name__"] for each in ours) <= 38


def test_a_block_that_has_ended_leaves_no_record_of_its_lease(memory, name):
    def enclosing():
        return tenure._native.enclosing_leases(sys._getframe(), None)

    @contextlib.contextmanager
    def helper():
        with memory.lock(name):
            yield

    with pytest.raises(KeyError), helper():
        assert len(enclosing()) == 1
        raise KeyError
    assert enclosing() == []
