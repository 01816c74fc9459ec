"""Runs the programs in `examples/python`."""

import asyncio
import io
import runpy
from datetime import datetime, timezone
from pathlib import Path

import httpx
import pytest
from django.core.management import CommandError, call_command

from support import free_port

EXAMPLES = Path(__file__).parents[2] / "examples/python"


@pytest.fixture
def load(monkeypatch):
    def load(program, address):
        monkeypatch.setenv("TENURE_STORE", address)
        return runpy.run_path(str(EXAMPLES / program))

    return load


def test_fastapi_refuses_only_the_order_that_is_locked(load, redis_url, redis_store):
    transport = httpx.ASGITransport(load("fastapi_orders.py", redis_url)["app"])

    async def ship(order):
        async with httpx.AsyncClient(transport=transport, base_url="http://127.0.0.1") as client:
            return await client.post(f"/orders/{order}/ship")

    with redis_store.lock("order:7") as lease:
        assert asyncio.run(ship(7)).status_code == 409
        assert asyncio.run(ship(8)).json()["order"] == 8
    assert asyncio.run(ship(7)).json()["token"] > lease.token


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
