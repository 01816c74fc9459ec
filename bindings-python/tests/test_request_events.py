"""The event at the end of a request, the attributes of `Busy`, and the drift bound."""

from __future__ import annotations

import asyncio
import logging
import pickle
import time
from collections.abc import Iterator
from typing import Any

import pytest

import tenure
from support import eventually, guide_example


@pytest.fixture
def log(caplog: pytest.LogCaptureFixture) -> pytest.LogCaptureFixture:
    caplog.set_level(logging.DEBUG, "tenure.request")
    return caplog


def events(log: pytest.LogCaptureFixture, name: str) -> list[dict[str, Any]]:
    fields = [
        record.__dict__["tenure"] for record in log.records if record.name == "tenure.request"
    ]
    return [each for each in fields if each["lock"] == name]


def outcomes(log: pytest.LogCaptureFixture, name: str, count: int) -> list[str]:
    eventually(lambda: len(events(log, name)) >= count)
    return [event["outcome"] for event in events(log, name)]


def test_each_outcome_is_logged_once(
    redis_store: tenure.Store, name: str, log: pytest.LogCaptureFixture
) -> None:
    lock = redis_store.lock(name)
    with lock:
        assert lock.try_acquire() is None
        with pytest.raises(asyncio.TimeoutError):
            asyncio.run(asyncio.wait_for(lock.acquire_async(), 0.2))
        assert outcomes(log, name, 2) == ["busy", "cancelled"]
        time.sleep(0.1)

    redis_store.release(lock.acquire().detach())
    with pytest.raises(tenure.LeaseLost), lock as lease:
        redis_store.break_lock(name, lease.token)
    assert outcomes(log, name, 5) == ["busy", "cancelled", "released", "detached", "lost"]

    _, cancelled, released, *_ = events(log, name)
    assert set(released) == {"lock", "outcome", "waited_ms", "held_ms"}
    assert cancelled["held_ms"] == 0
    assert released["held_ms"] >= cancelled["waited_ms"] + 100
    assert [it for it in log.records if it.name == "tenure" and it.levelno == logging.DEBUG] == []

    with pytest.raises(tenure.InvalidArgument):
        redis_store.lock(f"__tenure:{name}").acquire()
    assert outcomes(log, f"__tenure:{name}", 1) == ["failed"]


def test_the_event_is_silent_by_default(
    memory: tenure.Store, name: str, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO)
    caplog.handler.setLevel(logging.NOTSET)
    with memory.lock(name):
        pass
    assert events(caplog, name) == []


@pytest.fixture
def restored_logger() -> Iterator[None]:
    yield
    logger = logging.getLogger("tenure.request")
    logger.handlers.clear()
    logger.setLevel(logging.NOTSET)
    logger.propagate = True


@pytest.mark.usefixtures("restored_logger")
def test_the_guides_recipe_feeds_prometheus(memory: tenure.Store) -> None:
    from prometheus_client import REGISTRY

    guide_example("logs", "Feeding Prometheus")
    with memory.lock("order:7"):
        pass
    labels = {"lock": "order", "outcome": "released"}
    eventually(lambda: REGISTRY.get_sample_value("lock_held_seconds_count", labels) == 1)


def test_busy_names_the_lock_and_the_holders_token(store: tenure.Store, name: str) -> None:
    held = name + "-ü"
    with store.lock(held) as lease:
        for lock in store.lock(held), store.multi_lock([name, held]):
            with pytest.raises(tenure.Busy) as raised:
                lock.acquire(blocking=False)
            error = pickle.loads(pickle.dumps(raised.value))
            assert (error.name, error.holder_token) == (held, lease.token)


def test_the_drift_bound_shortens_the_lease(memory: tenure.Store, name: str) -> None:
    with memory.lock(name, ttl=1000, drift_ppm=200_000) as lease:
        assert 700 < lease.remaining <= 800


@pytest.mark.parametrize(
    ("ppm", "kind", "cause"),
    [
        (1_000_000, tenure.InvalidArgument, "a drift bound of 1000000 ppm is too large"),
        (2**70, tenure.InvalidArgument, "is too large"),
        (900_000, tenure.InvalidArgument, "of the TTL is usable"),
        (-1, tenure.InvalidArgument, "drift_ppm must be zero or more"),
        (0.5, TypeError, "drift_ppm must be a whole number"),
    ],
)
def test_a_bad_drift_bound_is_refused(
    memory: tenure.Store, ppm: Any, kind: type[Exception], cause: str
) -> None:
    with pytest.raises(kind, match=cause):
        memory.lock("lock", drift_ppm=ppm)
