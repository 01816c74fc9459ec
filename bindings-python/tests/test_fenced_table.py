"""Runs the table of outcomes that every language shares."""

import contextlib
import csv
import threading
import time
from pathlib import Path
from types import SimpleNamespace

import django.db
import psycopg
import pytest

import tenure
import tenure.testing
from databases import Database
from fenced_cases import SHORT, case, deposit, lose, received, warnings_of
from fenced_clients import Psycopg

TABLE = Path(__file__).parents[2] / "adapters/fenced/tests/outcomes.tsv"
LINES = [line for line in TABLE.read_text().splitlines() if not line.startswith("#")]
ROWS = [SimpleNamespace(**row) for row in csv.DictReader(LINES, delimiter="\t")]

# `async with` is Python's form that cancels the work.
CASES = [
    pytest.param(row, is_async, id=f"{row.name}-{'async' if is_async else 'blocking'}")
    for is_async, traits in [(False, ["continues", "awaits"]), (True, ["stops"])]
    for row in ROWS
    if row.needs in ["-", *traits] and (is_async or row.form != "callback" or row.after == "-")
]

TOLD = {
    tenure.LeaseLost: "lost",
    tenure.StaleToken: "stale",
    tenure.CommitUnknown: "unknown",
    KeyError: "own-error",
    psycopg.errors.UniqueViolation: "failed",
}


@pytest.fixture(scope="module")
def other_database(databases):
    url = databases["postgres"].url
    with psycopg.connect(url, autocommit=True) as admin:
        admin.execute("DROP DATABASE IF EXISTS other_outcomes")
        admin.execute("CREATE DATABASE other_outcomes")
    other = f"{url.rpartition('/')[0]}/other_outcomes"
    tenure.init(other)
    return Database("other", "postgresql", other)


class Scene:
    """One run of a row."""

    def __init__(self, row, client, store, name, other_database):
        self.row, self.client, self.store, self.name = row, client, store, name
        self.urls = {"same-database": client.database.url, "other-database": other_database.url}
        self.has_begun, self.is_ending = threading.Event(), threading.Event()

    async def told(self, short_limit):
        at_most = {"-": None, "long": 600, "short": short_limit}[self.row.at_most]
        self.lock = self.store.lock(self.name, ttl=600, grace=SHORT, at_most=at_most)
        try:
            await self.run()
        except RuntimeError as error:
            return "refused" if "cannot be nested" in str(error) else "not-committed"
        except tuple(TOLD) as error:
            return TOLD[type(error)]
        return "committed"

    async def run(self):
        if self.row.before == "higher-token":
            async with self.client.fenced(received(self.name, 2**62)):
                pass

        if self.row.form == "lock":
            await self.call(self.lock)
        elif self.row.form == "token":
            await self.call(received(self.name, 1))
        else:
            async with self.client.entered(self.lock) as lease:
                await self.work(lease)

    async def work(self, lease):
        if self.row.before == "check":
            lease.check()
        if self.row.before == "failed-call":
            with contextlib.suppress(KeyError):
                async with self.client.fenced(lease):
                    raise KeyError

        await self.call(lease)
        if self.row.after == "break":
            assert self.store.break_lock(self.name, lease.token)

    async def call(self, holder):
        rival = self.client.start(self.race(holder)) if self.row.inside == "race" else None
        async with self.client.fenced(holder) as db:
            self.has_begun.set()
            await self.client.increment(db, self.name)
            await self.inside(holder)
            if self.row.sql != "-":
                with contextlib.suppress(psycopg.Error):
                    await self.client.sql(db, self.row.sql)
            self.is_ending.set()

        assert rival is None or await self.client.finish(rival), "the other call did not wait"

    async def inside(self, holder):
        action, _, where = self.row.inside.partition(":")
        if action == "fail":
            raise KeyError
        if action == "break":
            assert self.store.break_lock(self.name, self.lock.lease.token)
        elif action == "lose":
            lose(self.store, self.lock.lease)
        elif action == "outlast":
            lease = self.lock.lease
            await self.client.until(lambda: not lease.held)
            await self.sleep()
        elif action == "nest":
            async with self.source(where) as source, self.client.fenced(holder, source):
                pass
        elif action == "race":
            await self.sleep()

    async def race(self, holder):
        await self.client.until(self.has_begun.is_set)
        async with self.source("other-database") as source, self.client.fenced(holder, source):
            return self.is_ending.is_set()

    @contextlib.asynccontextmanager
    async def source(self, where):
        if where == "same-client":
            yield self.client.source
        elif self.client.is_async:
            async with await psycopg.AsyncConnection.connect(self.urls[where]) as connection:
                yield connection
        else:
            with psycopg.connect(self.urls[where]) as connection:
                yield connection

    async def sleep(self):
        end = time.monotonic() + 2 * SHORT
        await self.client.until(lambda: time.monotonic() > end)


@pytest.mark.parametrize(("row", "is_async"), CASES)
def test_the_caller_is_told_what_the_database_holds(
    row, is_async, postgres, other_database, memory, name
):
    client = Psycopg(postgres, is_async=is_async)
    scene = Scene(row, client, memory, name, other_database)

    async def run():
        # On a slow machine, a short limit passes before the block.
        limit = 1
        while (told := await scene.told(limit)) == "lost" and not scene.has_begun.is_set():
            limit *= 2
        assert (told, postgres.total(name)) == (row.told, int(row.total))

    client.run(run)


def test_an_asynchronous_block_that_outlasts_its_limit_without_yielding_is_rolled_back(
    postgres, memory, name
):
    client = Psycopg(postgres, is_async=True)
    lock = memory.lock(name, ttl=600, grace=SHORT, at_most=1)

    async def run():
        with pytest.raises(tenure.LeaseLost, match="time limit"):
            async with client.fenced(lock) as db:
                await client.increment(db, name)
                time.sleep(1 + SHORT)  # The event loop must not run.
        assert postgres.total(name) == 0

    client.run(run)


@pytest.mark.parametrize(
    "options", [{"on_lost": lambda: None}, {"once_per": 3600}, {"at_least": 1}], ids=min
)
def test_a_finished_block_keeps_the_error_of_a_lock_that_does_more(options, postgres, memory, name):
    client = Psycopg(postgres)

    async def run():
        with pytest.raises(tenure.LeaseLost), memory.lock(name, **options) as lease:
            await deposit(client, lease)
            assert memory.break_lock(name, lease.token)

    client.run(run)


@case()
async def test_a_finished_block_only_logs_a_loss_on_every_client(client, memory, name, caplog):
    with memory.lock(name) as lease:
        await deposit(client, lease)
        assert memory.break_lock(name, lease.token)

    (warning,) = warnings_of(caplog)
    assert "the lease was lost" in warning


@case(["django-postgres"])
async def test_a_finished_block_keeps_the_error_if_an_open_transaction_has_used_its_lease(
    client, memory, name
):
    has_left_block = False
    with pytest.raises(tenure.LeaseLost), django.db.transaction.atomic(using="sqlite"):
        with memory.lock(name) as lease:
            await deposit(client, lease)
            await client.sql(django.db.connections["sqlite"], "SELECT 1")
            assert tenure.testing.lose(memory, name)
        has_left_block = True
    assert not has_left_block
