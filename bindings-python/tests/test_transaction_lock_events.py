"""The request event of a transaction's lock, and the warning about its long wait."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import re
import sys
from collections.abc import Iterator
from typing import Any

import psycopg
import pytest

import tenure
from databases import Database
from support import TIMEOUT, eventually, program

WARNING = "still waiting for the lock"

# Each call begins as if it had waited for almost 30 s. A process of its own has its own limit on
# warnings, and the default set-up of `logging`.
LATE_START = """
import asyncio, sys, psycopg, tenure
from tenure._transaction_lock import _Call

def start_late(call, *arguments, start=_Call.__init__):
    start(call, *arguments)
    call._started -= 29.9

_Call.__init__ = start_late
url, name = sys.argv[1:]
"""

WAITERS = {
    "blocking": """
with psycopg.connect(url) as connection:
    tenure.lock_transaction(connection, name)
""",
    "asyncpg": """
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

async def main():
    engine = create_async_engine("postgresql+asyncpg:" + url.partition(":")[2])
    async with AsyncSession(engine) as session:
        await tenure.lock_transaction_async(session, name)

asyncio.run(main())
""",
}

# Prints how many of twelve long waits warn, after a lease has given one warning.
MANY_WAITS = """
import logging.handlers, queue

records = queue.Queue()
logging.getLogger("tenure").addHandler(logging.handlers.QueueHandler(records))

async def wait_for_lease(store):
    waiting = asyncio.ensure_future(store.lock(name, ttl=3).acquire_async())
    await asyncio.to_thread(records.get)
    waiting.cancel()

store = tenure.connect("memory://")
with store.lock(name, ttl=3600):
    asyncio.run(wait_for_lease(store))

# The holder commits just before the first wait that follows the time of the warning.
def commit_and_execute(cursor, text, execute=psycopg.Cursor.execute, **options):
    if "'tenure.xact_wait', CAST(0 " in text:
        holder.commit()
    return execute(cursor, text, **options)

psycopg.Cursor.execute = commit_and_execute

with psycopg.connect(url) as holder, psycopg.connect(url) as waiter:
    for number in range(12):
        tenure.lock_transaction(holder, f"{name}:{number}")
        tenure.lock_transaction(waiter, f"{name}:{number}")
tenure._process.flush_events(60)
print(records.qsize())
"""

WITHOUT_LISTENER = """
import threading
with psycopg.connect(url) as connection:
    tenure.lock_transaction(connection, name)
print(threading.active_count())
"""


def late(source: str, database: Database, name: str) -> Any:
    return program(sys.executable, "-u", "-c", LATE_START + source, database.url, name)


@contextlib.contextmanager
def holding(database: Database, name: str) -> Iterator[psycopg.Connection[Any]]:
    with psycopg.connect(database.url, application_name="billing") as holder:
        tenure.lock_transaction(holder, name)
        yield holder


def events_of(caplog: pytest.LogCaptureFixture, lock: str, count: int) -> list[dict[str, Any]]:
    def events() -> list[dict[str, Any]]:
        ends = [vars(it)["tenure"] for it in caplog.records if it.name == "tenure.request"]
        return [end for end in ends if end["lock"] == lock]

    eventually(lambda: len(events()) >= count)
    return events()


def test_each_call_ends_with_one_event(
    postgres: Database, name: str, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, "tenure.request")

    async def cancel_a_wait() -> None:
        async with await psycopg.AsyncConnection.connect(postgres.url) as connection:
            waiting = asyncio.ensure_future(tenure.lock_transaction_async(connection, name))
            await asyncio.to_thread(eventually, postgres.has_waiter)
            waiting.cancel()
            await asyncio.wait([waiting])

    with holding(postgres, name), psycopg.connect(postgres.url) as waiter:
        with pytest.raises(tenure.Busy):
            tenure.lock_transaction(waiter, name, timeout=0.2)
        asyncio.run(cancel_a_wait())
        tenure.lock_transaction(waiter, -815)
    with psycopg.connect(postgres.url, autocommit=True) as outside, pytest.raises(RuntimeError):
        tenure.lock_transaction(outside, name)

    events = events_of(caplog, name, 4)
    assert [event["outcome"] for event in events] == ["granted", "busy", "cancelled", "failed"]
    assert [event["held_ms"] for event in events] == [0] * 4
    assert events[1]["waited_ms"] >= 200
    assert events_of(caplog, "number:-815", 1)[0]["outcome"] == "granted"


@pytest.mark.parametrize("waiter", WAITERS)
def test_a_long_wait_names_the_backend_and_goes_on(
    postgres: Database, name: str, waiter: str
) -> None:
    with holding(postgres, name) as holder, late(WAITERS[waiter], postgres, name) as process:
        warning = next(line for line in process.stderr if WARNING in line)
        expected = (
            rf"{WARNING} after \d+ s lock={name} holder=backend {holder.info.backend_pid}, "
            r'application "billing", client 127.0.0.1, idle in transaction, '
            r"transaction open for \d+ s\n"
        )
        assert re.fullmatch(expected, warning)

        eventually(postgres.has_waiter)
        holder.commit()
        errors = process.stderr.read()
        assert process.wait(TIMEOUT) == 0, errors
    assert WARNING not in errors


def test_leases_and_transactions_share_the_limit_on_warnings(postgres: Database, name: str) -> None:
    with late(MANY_WAITS, postgres, name) as process:
        output, errors = process.communicate(timeout=TIMEOUT)
    assert output == "9\n", errors


def test_a_free_lock_starts_no_thread_if_nobody_listens(postgres: Database, name: str) -> None:
    with late(WITHOUT_LISTENER, postgres, name) as process:
        output, errors = process.communicate(timeout=TIMEOUT)
    assert output == "1\n", errors
