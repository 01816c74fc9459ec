"""Every way of leaving a scope reports a loss as a block does, and records only a finished job."""

import asyncio
import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest

import tenure
from support import TIMEOUT
from test_period import CENTURY, runs, warnings


def in_stack(lock, work):
    with contextlib.ExitStack() as stack:
        work(stack.enter_context(lock))


def in_closed_stack(lock, work):
    stack = contextlib.ExitStack()
    try:
        work(stack.enter_context(lock))
    finally:
        stack.close()


def by_hand(lock, work):
    lease = lock.__enter__()
    try:
        work(lease)
    finally:
        lock.__exit__(None, None, None)


def in_lease(lock, work):
    with lock.acquire() as lease:
        work(lease)


def in_decorated(lock, work):
    lock(lambda: work(lock.lease))()


def in_context_manager(lock, work):
    @contextlib.contextmanager
    def locked():
        with lock as lease:
            yield lease

    with locked() as lease:
        work(lease)


async def in_async_stack(lock, work):
    async with contextlib.AsyncExitStack() as stack:
        work(await stack.enter_async_context(lock))


async def in_closed_async_stack(lock, work):
    stack = contextlib.AsyncExitStack()
    try:
        work(await stack.enter_async_context(lock))
    finally:
        await stack.aclose()


async def in_async_lease(lock, work):
    async with await lock.acquire_async() as lease:
        work(lease)


async def in_async_context_manager(lock, work):
    @contextlib.asynccontextmanager
    async def locked():
        async with lock as lease:
            yield lease

    async with locked() as lease:
        work(lease)


def in_closed_generator(lock, work):
    def rows():
        with lock as lease:
            yield lease

    with contextlib.closing(rows()) as generator:
        work(next(generator))


async def in_closed_async_generator(lock, work):
    async def rows():
        async with lock as lease:
            yield lease

    generator = rows()
    async for lease in generator:
        work(lease)
        break
    await generator.aclose()


SCOPES = [
    in_stack,
    in_closed_stack,
    by_hand,
    in_lease,
    in_decorated,
    in_context_manager,
    in_async_stack,
    in_closed_async_stack,
    in_async_lease,
    in_async_context_manager,
]
CLOSED_EARLY = [in_closed_generator, in_closed_async_generator]


def run(scope, lock, work):
    if coroutine := scope(lock, work):
        asyncio.run(coroutine)


@pytest.mark.parametrize("scope", SCOPES + CLOSED_EARLY)
def test_a_loss_that_only_the_store_knows_is_raised(memory, name, scope):
    with pytest.raises(tenure.LeaseLost, match="no longer has it"):
        run(scope, memory.lock(name), lambda lease: memory.break_lock(name, lease.token))


@pytest.mark.parametrize("scope", SCOPES + CLOSED_EARLY)
def test_a_known_loss_is_raised(memory, name, scope):
    with pytest.raises(tenure.LeaseLost, match="closed"):
        run(scope, memory.lock(name), lambda _: memory.close())


@pytest.mark.parametrize("scope", SCOPES)
@pytest.mark.parametrize("error", [KeyError, asyncio.CancelledError])
def test_only_a_finished_job_is_recorded(memory, name, scope, error):
    def fail(_):
        raise error

    job = memory.lock(name, once_per=CENTURY)
    with pytest.raises(error):
        run(scope, job, fail)
    run(scope, job, lambda _: None)
    assert not runs(job)


@pytest.mark.parametrize("scope", CLOSED_EARLY)
def test_a_generator_that_is_closed_early_is_not_recorded(memory, name, scope):
    job = memory.lock(name, once_per=CENTURY)
    run(scope, job, lambda _: None)
    assert runs(job)


def test_a_stack_that_is_closed_during_an_exception_says_why_it_records_nothing(
    memory, name, caplog
):
    with pytest.raises(ZeroDivisionError):
        in_closed_stack(memory.lock(name, once_per=CENTURY), lambda _: 1 / 0)
    assert warnings(caplog, name, "while ZeroDivisionError was being handled")


def test_a_job_inside_the_handler_of_an_earlier_exception_is_recorded(memory, name):
    job = memory.lock(name, once_per=CENTURY)
    try:
        raise KeyError
    except KeyError:
        in_closed_stack(job, lambda _: None)
    assert not runs(job)


def test_a_job_whose_task_is_cancelled_is_not_recorded(memory, name):
    job = memory.lock(name, once_per=CENTURY)

    async def main():
        async with job:
            asyncio.current_task().cancel()
            await asyncio.sleep(TIMEOUT)

    with pytest.raises(asyncio.CancelledError):
        asyncio.run(main())
    assert runs(job)


@pytest.mark.parametrize("is_lost", [False, True])
def test_a_coroutine_that_is_closed_does_not_wait_and_raises_a_known_loss(memory, name, is_lost):
    @contextlib.asynccontextmanager
    async def locked():
        async with lease:
            yield

    async def work():
        async with locked():
            await asyncio.sleep(0)

    async def main():
        coroutine = work()
        coroutine.send(None)
        if is_lost:
            memory.close()
        coroutine.close()

    lease = memory.lock(name).acquire()
    with pytest.raises(tenure.LeaseLost) if is_lost else contextlib.nullcontext():
        asyncio.run(main())
    assert not lease.held


def test_each_exit_that_cannot_be_matched_reports_a_loss(memory, name):
    def in_a_new_thread(function):
        with ThreadPoolExecutor(1) as pool:
            return pool.submit(function).result()

    shared = memory.rwlock(name).read
    for _ in range(2):
        in_a_new_thread(lambda: shared.__enter__())
    memory.close()
    for _ in range(2):
        with pytest.raises(tenure.LeaseLost):
            in_a_new_thread(lambda: shared.__exit__(None, None, None))
