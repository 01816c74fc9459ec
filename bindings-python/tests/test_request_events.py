"""The event at the end of a request, the attributes of `Busy`, and the drift bound."""

from __future__ import annotations

import asyncio
import json
import logging
import math
import os
import pickle
import sys
import textwrap
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from prometheus_client import REGISTRY
from prometheus_client.parser import text_string_to_metric_families
from prometheus_client.samples import Sample

import tenure
from support import TIMEOUT, eventually, guide_example, program

# Events, and the metrics that the recipes in Python and in JavaScript must both make of them.
BOTH_RECIPES = Path(__file__).parents[2] / "tests/system/guide/prometheus-recipes.json"

# Three workers take one, two and three locks. Their parent, which takes none, prints the metrics.
SERVICE = """
    import logging.handlers, multiprocessing, queue, sys, tenure
    from support import guide_example

    recipe = guide_example("logs", "Python")

    def work(count):
        # Events arrive on another thread, and reach this handler after the recipe's.
        counted = queue.Queue()
        recipe["requests"].addHandler(logging.handlers.QueueHandler(counted))
        store = tenure.connect(sys.argv[2])
        for order in range(count):
            store.lock(f"order:{order}").acquire().release()
            counted.get()

    if __name__ == "__main__":
        context = multiprocessing.get_context(sys.argv[1])
        workers = [context.Process(target=work, args=[count]) for count in (1, 2, 3)]
        for worker in workers:
            worker.start()
        for worker in workers:
            worker.join()
        sys.stdout.buffer.write(recipe["metrics_page"]())
"""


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
def recipe() -> Iterator[dict[str, Any]]:
    """Run the guide's recipe for Prometheus, and give its names."""
    names = guide_example("logs", "Python")
    yield names

    for metric in "WAITED", "HELD", "JOBS":
        REGISTRY.unregister(names[metric])
    logger = logging.getLogger("tenure.request")
    logger.handlers.clear()
    logger.setLevel(logging.NOTSET)
    logger.propagate = True


def samples(page: bytes) -> list[Sample]:
    """Return the recipe's samples on a page of metrics, without their times of creation."""
    families = text_string_to_metric_families(page.decode())
    found = [sample for family in families for sample in family.samples]
    return [it for it in found if it.name.startswith("lock_") and not it.name.endswith("_created")]


def value(page: bytes, metric: str, **labels: str) -> float:
    return sum(it.value for it in samples(page) if it.name == metric and it.labels == labels)


def test_the_guides_recipe_feeds_prometheus(memory: tenure.Store, recipe: dict[str, Any]) -> None:
    with memory.lock("order:7"):
        pass
    page = recipe["metrics_page"]
    labels = {"lock": "order", "outcome": "released"}
    eventually(lambda: value(page(), "lock_held_seconds_count", **labels) == 1)


def test_the_recipe_counts_how_jobs_end(memory: tenure.Store, recipe: dict[str, Any]) -> None:
    now = time.time()
    job = memory.lock("nightly", period=(now, now + 86_400))
    with pytest.raises(ZeroDivisionError), job:
        raise ZeroDivisionError
    with job:
        pass
    with pytest.raises(tenure.AlreadyDone):
        job.acquire()

    def count(result: str) -> float:
        return value(recipe["metrics_page"](), "lock_jobs_total", lock="nightly", result=result)

    eventually(lambda: count("failed") == count("done") == count("not_due") == 1)


def test_the_recipe_gives_the_same_metrics_as_javascripts(recipe: dict[str, Any]) -> None:
    expected = json.loads(BOTH_RECIPES.read_text())
    for event in expected["events"]:
        logging.getLogger("tenure.request").debug("request ended", extra={"tenure": event})

    totals = {}
    buckets: dict[str, set[float]] = {}
    for sample in samples(recipe["metrics_page"]()):
        if "le" in sample.labels:
            buckets.setdefault(sample.name, set()).add(float(sample.labels["le"]))
        else:
            labels = ",".join(f"{label}={text}" for label, text in sample.labels.items())
            totals[f"{sample.name}{{{labels}}}"] = sample.value
    assert totals == expected["totals"]
    assert buckets == {name: {*bounds, math.inf} for name, bounds in expected["buckets"].items()}


@pytest.mark.parametrize("start_method", ["fork", "spawn"])
def test_the_recipe_adds_up_several_processes(
    start_method: str, tmp_path: Path, folder_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A forked worker inherits the recipe, as with gunicorn's `--preload`. Others load it."""
    service = tmp_path / "service.py"
    service.write_text(textwrap.dedent(SERVICE))
    counts = tmp_path / "counts"
    counts.mkdir()
    monkeypatch.setenv("PROMETHEUS_MULTIPROC_DIR", str(counts))
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parent), prepend=os.pathsep)

    with program(sys.executable, service, start_method, folder_url) as process:
        page, errors = process.communicate(timeout=TIMEOUT)
    assert process.returncode == 0, errors
    for metric in "lock_waited_seconds_count", "lock_held_seconds_count":
        assert value(page.encode(), metric, lock="order", outcome="released") == 1 + 2 + 3, errors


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
