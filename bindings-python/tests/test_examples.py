"""Runs the programs in `examples/python`."""

import asyncio
import io
import runpy
import sys
from datetime import datetime, timezone
from pathlib import Path

import httpx
import pytest
from django.core.management import CommandError, call_command

import tenure
from support import ENDS_WITH_PARENT, PASSWORD, TIMEOUT, eventually, free_port, is_free, program

EXAMPLES = Path(__file__).parents[2] / "examples/python"


@pytest.fixture
def load(monkeypatch):
    def load(example, address):
        monkeypatch.setenv("TENURE_STORE", address)
        return runpy.run_path(str(EXAMPLES / example))

    return load


def test_fastapi_keeps_every_update_and_refuses_only_the_order_that_is_locked(
    load, monkeypatch, bank, redis_url, redis_store
):
    bank.sql("DROP TABLE IF EXISTS orders; CREATE TABLE orders AS SELECT 7 id, 0 items")
    bank.sql("DROP TABLE IF EXISTS users")
    bank.sql("CREATE TABLE users AS SELECT 1 id, 'Ada' AS name, 'sesame' api_key")
    monkeypatch.setenv("DATABASE_URL", str(bank.url_for("psycopg")))
    example = load("fastapi_orders.py", redis_url)
    settings = example["add_item"].__globals__
    transport = httpx.ASGITransport(example["app"])

    async def add_items(order, count, key="sesame"):
        async with httpx.AsyncClient(transport=transport, base_url="http://127.0.0.1") as client:
            client.headers["X-API-Key"] = key
            requests = [client.post(f"/orders/{order}/items") for _ in range(count)]
            responses = await asyncio.gather(*requests)
        await example["engine"].dispose()
        assert all(it.json()["changed_by"] == "Ada" for it in responses if it.is_success)
        return [response.status_code for response in responses]

    settings["WAIT_SECONDS"] = TIMEOUT
    assert asyncio.run(add_items(7, 20)) == [200] * 20
    assert bank.sql("SELECT items FROM orders") == 20

    settings["WAIT_SECONDS"] = 0
    with redis_store.lock("order:7"):
        assert asyncio.run(add_items(7, 1)) == [409]
        assert asyncio.run(add_items(8, 1)) == [404]
        assert asyncio.run(add_items(7, 1, key="wrong")) == [401]


def test_the_django_command_runs_once_a_day_and_loads_without_a_server(load, redis_url):
    def run(command):
        output = io.StringIO()
        call_command(command(), stdout=output, skip_checks=True)
        return output.getvalue().splitlines()

    command = load("send_invoices.py", redis_url)["Command"]
    today = datetime.now(timezone.utc).date()
    assert run(command) == ["invoice for customer 1", "invoice for customer 2"]
    assert run(command) == ["already sent today"] or datetime.now(timezone.utc).date() != today
    command = load("send_invoices.py", f"redis://127.0.0.1:{free_port()}")["Command"]
    with pytest.raises(CommandError):
        run(command)


def test_a_celery_task_is_unique_from_enqueue_to_finish(
    load, monkeypatch, redis_server, redis_url, redis_store
):
    monkeypatch.setenv("CELERY_BROKER_URL", f"redis://:{PASSWORD}@127.0.0.1:{redis_server.port}/2")
    example = load("celery_export.py", redis_url)
    with example["app"]:
        example["enqueue"](7)
        with pytest.raises(tenure.Busy):
            example["enqueue"](7)
    (holder,) = redis_store.status("export:7").holders

    celery = [*ENDS_WITH_PARENT, sys.executable, "-B", "-m", "celery", "--workdir", EXAMPLES]
    options = "--concurrency 1 --loglevel INFO --without-mingle --without-gossip"
    with program(*celery, "-A", "celery_export", "worker", *options.split()) as worker:
        eventually(lambda: worker.poll() is not None or is_free(redis_store, "export:7"))
        worker.terminate()
        log = "".join(worker.communicate(timeout=TIMEOUT))
    assert log.count(f"account 7, page 2, fencing token {holder.token}") == 1, log
    assert "tenure1_" not in log
