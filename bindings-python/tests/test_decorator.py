"""A lock as a decorator: above other decorators, and with a name for each call."""

import asyncio
import contextlib
import functools
import inspect

import pytest

from support import is_free


def through(convert, *, wraps=True):
    """Return a decorator that passes each result to `convert`."""

    def decorate(function):
        def wrapper(*args, **kwargs):
            return convert(function(*args, **kwargs))

        return functools.wraps(function)(wrapper) if wraps else wrapper

    return decorate


def unchanged(result):
    return result


def made_async(function):
    @functools.wraps(function)
    async def wrapper():
        return function()

    return wrapper


def called_lazily(function):
    def iterate():
        yield from function()

    return functools.wraps(function)(lambda: iterate())


def as_overload(function):
    dispatch = functools.singledispatch(lambda _: None)
    dispatch.register(int, lambda _: function())
    return functools.partial(dispatch, 1)


class Traced:
    def __init__(self, function):
        self.function = function

    def __call__(self):
        return self.function()


class Response:
    def __init__(self, rows):
        self.body = map(str, rows)


def make_body(kind, steps):
    def generator():
        steps.append("ran")
        yield

    async def async_generator():
        steps.append("ran")
        yield

    async def coroutine():
        steps.append("ran")

    return {body.__name__: body for body in (generator, async_generator, coroutine)}[kind]


@pytest.mark.parametrize(
    ("kind", "decorate"),
    [
        ("generator", contextlib.contextmanager),
        ("generator", through(unchanged)),
        ("generator", through(unchanged, wraps=False)),
        ("generator", through(lambda rows: (row for row in rows))),
        ("generator", through(Response)),
        ("generator", lambda body: functools.partial(contextlib.contextmanager(body))),
        ("generator", functools.cache),
        ("generator", made_async),
        ("generator", called_lazily),
        ("generator", Traced),
        ("generator", as_overload),
        ("generator", lambda body: lambda target=body: target()),
        ("async_generator", contextlib.asynccontextmanager),
        ("async_generator", through(unchanged)),
        ("coroutine", through(asyncio.ensure_future)),
        ("coroutine", made_async),
    ],
)
def test_a_body_that_would_run_after_the_release_is_refused(memory, name, kind, decorate):
    steps = []
    locked = memory.lock(name)(decorate(make_body(kind, steps)))

    async def main():
        with pytest.raises(TypeError, match=f"body of {kind}"):
            await locked() if inspect.iscoroutinefunction(locked) else locked()
        await asyncio.sleep(0)

    asyncio.run(main())
    assert steps == []
    assert is_free(memory, name)


def test_a_generator_method_of_a_callable_object_is_refused(memory, name):
    class Export:
        def __call__(self):
            yield

    with pytest.raises(TypeError, match="after the release"):
        memory.lock(name)(Export())()


def test_a_body_that_a_wrapper_finishes_runs_under_the_lock(memory, name):
    lock = memory.lock(name)

    def rows():
        yield is_free(memory, name)

    async def row():
        return is_free(memory, name)

    async def traced():
        return await row()

    assert lock(through(list)(rows))() == [False]
    assert list(lock(through(lambda lazy: iter(list(lazy)))(rows))()) == [False]
    assert lock(through(asyncio.run)(row))() is False
    assert asyncio.run(lock(functools.wraps(row)(traced))()) is False


def test_a_result_may_refer_to_the_locked_function(memory, name):
    def traced(function):
        @functools.wraps(function)
        async def wrapper():
            return await function()

        return wrapper

    @memory.lock(name)
    @traced
    async def job():
        return {"retry": job}

    assert asyncio.run(job()) == {"retry": job}


def test_a_plain_function_may_return_something_lazy(memory, name):
    lock = memory.lock(name)

    def each(values):
        yield from values

    @lock
    def snapshot():
        return each([is_free(memory, name)])

    @lock
    def opened():
        return contextlib.nullcontext(is_free(memory, name))

    assert list(snapshot()) == [False]
    with opened() as was_free:
        assert was_free is False


def test_a_name_can_come_from_the_arguments(memory):
    orders = memory.lock(lambda order, **_: f"order:{order}")

    @orders
    def ship(order, *, then=list):
        return [orders.lease.name, is_free(memory, f"order:{order}"), *then()]

    @orders
    async def bill(order):
        return orders.lease.name

    assert ship(1, then=lambda: ship(order=2)) == ["order:1", False, "order:2", False]
    assert asyncio.run(bill(3)) == "order:3"
    with pytest.raises(RuntimeError, match="'order:1' is held by an enclosing"):
        ship(1, then=lambda: ship(1))
    with pytest.raises(TypeError, match="can only decorate"), orders:
        pass
    with pytest.raises(TypeError, match="name must be str or bytes"):
        memory.lock(lambda order: order)(ship)(1)
    assert list(memory.list()) == []


def test_every_kind_of_lock_takes_its_name_from_the_arguments(memory):
    pair = memory.rwlock(str)
    for lock in (pair.read, pair.write, memory.semaphore(str, 2), memory.multi_lock(str.split)):
        assert lock(memory.status)("seven").held
