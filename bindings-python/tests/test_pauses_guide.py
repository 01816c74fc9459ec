"""Runs the tests of the guide to pauses on the examples of the fencing guide, on PostgreSQL."""

import asyncio
import unittest

import django.db
import psycopg
import psycopg_pool
import pytest
import sqlalchemy
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine

from support import eventually, guide_example
from tenure.testing import ExplorationError, checkpoint, explore_pauses, explore_pauses_async

PAGE = "pauses"
RESET = "UPDATE accounts SET balance = 0 WHERE id = 7"
BALANCE = "SELECT balance FROM accounts WHERE id = 7"

EARLY_READ = """\
the check failed after A (the work) was paused at point 1, and B (the rival) ran

  token 1  A acquires "account:7"
  token 1  A is paused at point 1: before SELECT balance FROM accounts
  token 1  A's lease expires
  token 2      B acquires "account:7"
  token 2      B passes point 1: before SELECT balance FROM accounts
  token 2      B is paused at point 2: after SELECT balance FROM accounts
  token 1  A resumes, unaware of its loss
  token 1  A passes point 2: after SELECT balance FROM accounts
  token 1  A installs token 1
  token 1  A is admitted
  token 1  A passes point 7: before UPDATE accounts SET balance = %(new)s
  token 1  A passes point 8: after UPDATE accounts SET balance = %(new)s
  token 1  A commits
  token 1  A releases "account:7"
           A returns
  token 2      B resumes
  token 2      B installs token 2
  token 2      B is admitted
  token 2      B passes point 7: before UPDATE accounts SET balance = %(new)s
  token 2      B passes point 8: after UPDATE accounts SET balance = %(new)s
  token 2      B commits
  token 2      B releases "account:7"
               B returns

The check said: AssertionError: the balance is 10

To run only this schedule, set replay to "1.2.unaware".
"""


class Account(orm.declarative_base()):
    __tablename__ = "accounts"
    id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
    balance = sqlalchemy.Column(sqlalchemy.Integer)


def from_fencing_guide(heading, model=Account):
    return guide_example("fencing", heading, Account=model)["deposit"]


@pytest.fixture
def engine(bank):
    engine = sqlalchemy.create_engine(bank.url_for("psycopg2"))
    yield engine
    engine.dispose()


def test_sqlalchemy_passes(engine):
    names = guide_example(PAGE, "SQLAlchemy", engine=engine, deposit=from_fencing_guide("Fencing"))
    names["test_deposit"]()


def test_an_early_read_fails_with_a_timeline_of_its_statements(engine):
    def deposit(store, session, amount):
        update = sqlalchemy.text("UPDATE accounts SET balance = :new")
        with store.lock("account:7") as lease:
            balance = session.scalar(sqlalchemy.text("SELECT balance FROM accounts"))
            session.rollback()
            with lease.fenced(session):
                session.execute(update, {"new": balance + amount})

    with pytest.raises(ExplorationError) as found:
        guide_example(PAGE, "SQLAlchemy", engine=engine, deposit=deposit)["test_deposit"]()
    assert f"{found.value}\n" == EARLY_READ


def test_django_passes_and_closes_the_connections_of_its_threads(bank, django_account):
    deposit = from_fencing_guide("Django", django_account)
    connections = set()

    def noting_connection(store, amount):
        connections.add(django.db.connections["default"])
        deposit(store, amount)

    names = guide_example(PAGE, "Django", deposit=noting_connection, Account=django_account)
    unittest.TestSuite([names["DepositTest"]("test_every_pause")]).debug()
    django.db.connections.close_all()

    assert len(connections) == 2
    eventually(lambda: all(each.connection is None for each in connections))
    assert not any(each.execute_wrappers or "commit" in vars(each) for each in connections)


def test_asyncio_passes(bank):
    engine = create_async_engine(bank.url_for("asyncpg"))
    deposit = from_fencing_guide("SQLAlchemy")

    async def reset_account():
        async with engine.begin() as db:
            await db.execute(sqlalchemy.text(RESET))

    async def balance_matches(paused, rival):
        async with engine.connect() as db:
            assert await db.scalar(sqlalchemy.text(BALANCE)) == 10 * (paused.ok + rival.ok)

    async def main():
        await explore_pauses_async(
            setup=reset_account,
            work=lambda store: deposit(store, async_sessionmaker(engine), 10),
            check=balance_matches,
            database=engine,
        )
        await engine.dispose()

    asyncio.run(main())


class CursorWithCheckpoints(psycopg.Cursor):
    def execute(self, query, *arguments, **options):
        checkpoint(f"before {query}")
        super().execute(query, *arguments, **options)
        checkpoint(f"after {query}")
        return self


def test_psycopg_passes_with_its_own_hooks(bank):
    deposit = from_fencing_guide("psycopg")
    settings = {"cursor_factory": CursorWithCheckpoints}

    def reset_account():
        admin.execute(f"{RESET}; DELETE FROM tenure_v1_fence")

    def balance_matches(paused, rival):
        assert admin.execute(BALANCE).fetchone()[0] == 10 * (paused.ok + rival.ok)

    def is_blocked():
        query = """SELECT count(*) > 0 FROM pg_stat_activity
            WHERE datname = current_database() AND cardinality(pg_blocking_pids(pid)) > 0"""
        return admin.execute(query).fetchone()[0]

    with (
        psycopg.connect(bank.url, autocommit=True) as admin,
        psycopg_pool.ConnectionPool(bank.url, kwargs=settings, open=True) as pool,
    ):
        explore_pauses(
            setup=reset_account,
            work=lambda store: deposit(store, pool, 10),
            check=balance_matches,
            is_blocked=is_blocked,
        )
