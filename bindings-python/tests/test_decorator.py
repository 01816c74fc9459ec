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


@pytest.mark.parametrize("kind", ["lock", "multi_lock", "rwlock", "semaphore", "election"])
@pytest.mark.parametrize("arguments", [(), (7,), (unchanged,), (Response,), (1, 2)])
@pytest.mark.filterwarnings("error::RuntimeWarning")
def test_a_decorator_without_a_name_never_swallows_a_call(memory, kind, arguments):
    bare = getattr(memory, kind)

    def function():
        @bare
        @through(unchanged)
        def ship(*orders):
            return orders

        ship(*arguments)

    def coroutine():
        @bare
        async def ship(*orders):
            return orders

        ship(*arguments)

    def method():
        class Shop:
            @bare
            def ship(self, *orders):
                return orders

        Shop().ship(*arguments)

    for slip in (function, coroutine, method):
        with pytest.raises((TypeError, RuntimeWarning)):
            slip()


def test_a_lock_that_was_given_the_work_as_its_name_says_so(memory):
    for slip in (lambda: memory.lock(unchanged)(7), lambda: memory.lock(asyncio.sleep)):
        with pytest.raises(TypeError, match=r'@store.lock\("name"\)'):
            slip()


def test_a_name_can_come_from_a_function_with_a_definition(memory):
    def both(order):
        yield from (order, "stock")

    @memory.lock
    def per_order(order):
        return f"order:{order}"

    @per_order
    @memory.multi_lock(both)
    def ship(order):
        return {lock.name for lock in memory.list()}

    assert ship("7") == {"7", "order:7", "stock"}
    assert memory.multi_lock(both)(memory.status)("7").held
    with pytest.warns(RuntimeWarning):
        assert per_order(lambda _: memory.status("order:7").held)(7)
