"""In an exploration, a lazy store stands for the current side's store."""

import asyncio
import contextvars
import functools
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import tenure
from support import guide_example
from tenure.testing import (
    ExplorationError,
    checkpoint,
    checkpoint_async,
    explore_pauses,
    explore_pauses_async,
    lose,
)

UNCHECKED = {"setup": lambda: None, "check": lambda *_: None, "is_blocked": lambda: False}
ONE_POINT = (4, 0)


@pytest.fixture
def lazy(tmp_path):
    """A lazy store that the test must not connect to."""
    store = tenure.connect(tmp_path / "locks", lazy=True)
    yield store
    assert repr(store) == "<tenure.Store, not connected yet>"
    assert not (tmp_path / "locks").exists()


@pytest.mark.parametrize(
    "lock_of",
    [
        lambda store: store.lock("account"),
        lambda store: store.lock(lambda: "account"),
        lambda store: store.rwlock("account").write,
        lambda store: store.semaphore("account", 1),
        lambda store: store.multi_lock(["account", "other"]),
    ],
)
def test_a_decorated_function_is_explored(lazy, lock_of):
    @lock_of(lazy)
    def work():
        checkpoint()

    assert explore_pauses(work=work, **UNCHECKED) == ONE_POINT


def test_a_decorated_coroutine_function_is_explored(lazy):
    @lazy.lock(lambda number: f"account:{number}")
    async def work(number):
        await checkpoint_async()

    test = explore_pauses_async(work=functools.partial(work, 7), **UNCHECKED)
    assert asyncio.run(test) == ONE_POINT


def test_it_is_the_store_that_the_side_is_given(lazy):
    def work(store):
        with election.campaign("me") as lease:
            assert store.status("leader").held and lazy.status("leader").held
            lazy.fence("leader").admit(lease.token)
            with pytest.raises(RuntimeError, match="not re-entrant"), store.lock("leader"):
                pass
            with pytest.raises(tenure.Unsupported):
                lose(lazy, "leader")
            checkpoint()

    election = lazy.election("leader")
    assert explore_pauses(work=work, **UNCHECKED) == ONE_POINT


def test_a_connected_store_is_unchanged_outside_of_the_sides(name):
    def take():
        with lock as lease:
            checkpoint()
            return lease.token

    def work():
        real_tokens.append(outside.submit(take).result())
        contexts.append(contextvars.copy_context())
        with store:
            return take()

    def check(paused, rival):
        real_tokens.append(take())
        assert rival.value == 2

    store = tenure.connect(f"memory://{name}", lazy=True)
    lock = store.lock("account")
    real_tokens, contexts = [take()], []
    with ThreadPoolExecutor(1) as outside:
        outside.submit(threading.get_ident).result()
        assert explore_pauses(work=work, **{**UNCHECKED, "check": check}) == ONE_POINT

    real_tokens += [take(), contexts[0].run(take)]
    assert real_tokens == list(range(1, len(real_tokens) + 1))


def test_a_store_that_is_not_lazy_is_not_replaced(memory):
    with pytest.raises(ExplorationError, match=r"took no lock: .* or a lazy store"):
        explore_pauses(work=memory.lock("account")(lambda: checkpoint()), **UNCHECKED)


def test_a_function_that_can_take_the_store_gets_it():
    def hold(store=None):
        with store.lock("account"):
            checkpoint()

    @functools.wraps(lambda: None)
    def wrapper(store):
        hold(store)

    for work in hold, wrapper, lambda *arguments: hold(*arguments):
        assert explore_pauses(work=work, **UNCHECKED) == ONE_POINT


def test_the_guides_store_is_never_connected(lazy, monkeypatch):
    monkeypatch.setattr(tenure, "connect", lambda address, lazy, store=lazy: store)
    names = guide_example("pauses", "A first test")
    names["explore_pauses"] = functools.partial(explore_pauses, is_blocked=lambda: False)
    guide_example("pauses", "A store at module level", **names)["test_deposit"]()
