"""Runs the examples of the fencing guide under every pause, as the guide to pauses shows."""

import asyncio
import unittest

import django.db
import psycopg
import psycopg_pool
import pytest
import sqlalchemy
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import create_async_engine

from support import guide_example
from tenure.testing import ExplorationError, checkpoint, explore_pauses

PAGE = "pauses-on-a-database"


class Account(orm.declarative_base()):
    __tablename__ = "accounts"
    id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
    balance = sqlalchemy.Column(sqlalchemy.Integer)


@pytest.fixture
def helpers(bank):
    """The guide's `reset_account`, `balance_matches` and `is_blocked`."""
    with psycopg.connect(bank.url, autocommit=True) as admin:
        yield guide_example(PAGE, "Pauses on a real database", admin=admin)


@pytest.fixture
def with_django(helpers, django_account):
    """Return a function that runs the guide's test case with a `deposit(store, amount)`."""

    def run(deposit):
        names = guide_example(PAGE, "Django", **helpers, deposit=deposit, Account=django_account)
        unittest.TestSuite([names["DepositTest"]("test_every_pause")]).debug()

    yield run
    django.db.connections.close_all()


def from_fencing_guide(heading, model=Account):
    return guide_example("fencing", heading, Account=model)["deposit"]


def admit(lease):
    with django.db.connection.cursor() as cursor:
        cursor.execute("SELECT tenure_admit(%s, %s)", [lease.name, lease.token])


def test_django_passes(with_django, django_account):
    with_django(from_fencing_guide("Django", django_account))


def test_a_read_before_the_first_fenced_block_is_found(with_django, django_account):
    def deposit(store, amount):
        with store.lock("account:7") as lease:
            account = django_account.objects.get(id=7)
            with lease.fenced(django.db.connection):
                account.balance += amount
                account.save()

    with pytest.raises(ExplorationError, match="the balance is 10"):
        with_django(deposit)


@pytest.mark.parametrize("is_atomic", [True, False])
def test_tenure_admit_needs_a_transaction(with_django, django_account, is_atomic):
    def add(lease, amount):
        admit(lease)
        account = django_account.objects.get(id=7)
        account.balance += amount
        account.save()

    def deposit(store, amount):
        with store.lock("account:7") as lease:
            (django.db.transaction.atomic(add) if is_atomic else add)(lease, amount)

    if is_atomic:
        with_django(deposit)
    else:
        with pytest.raises(ExplorationError, match="the balance is 10"):
            with_django(deposit)


def test_sqlalchemy_passes(helpers, bank):
    engine = sqlalchemy.create_engine(bank.url_for("psycopg2"))
    example = guide_example(PAGE, "SQLAlchemy", **helpers, deposit=from_fencing_guide("Fencing"))
    example["test_deposit"](engine)
    engine.dispose()


def test_asynchronous_sqlalchemy_passes(helpers, bank):
    names = guide_example(PAGE, "SQLAlchemy", **helpers)
    example = guide_example(PAGE, "asyncio", **names, deposit=from_fencing_guide("SQLAlchemy"))

    async def main():
        engine = create_async_engine(bank.url_for("asyncpg"))
        await example["test_deposit"](engine)
        await engine.dispose()

    asyncio.run(main())


class CursorWithCheckpoints(psycopg.Cursor):
    def execute(self, query, *arguments, **options):
        checkpoint(f"before {query}")
        return super().execute(query, *arguments, **options)


@pytest.fixture
def with_psycopg(helpers, bank):
    deposit = from_fencing_guide("psycopg")
    settings = {"cursor_factory": CursorWithCheckpoints}

    with psycopg_pool.ConnectionPool(bank.url, kwargs=settings, open=True) as pool:
        yield lambda **options: explore_pauses(
            work=lambda store: deposit(store, pool, 10),
            check=helpers["balance_matches"],
            **{"setup": helpers["reset_account"], **options},
        )


def test_psycopg_passes_with_a_callback_and_by_time(with_psycopg, helpers):
    assert with_psycopg(is_blocked=helpers["is_blocked"]) == (4, 4)
    assert with_psycopg().blocked == 4


def test_a_fence_that_setup_leaves_is_named(with_psycopg, helpers, bank):
    def reset_balance():
        bank.sql("UPDATE accounts SET balance = 0")

    with pytest.raises(ExplorationError, match="setup must empty the fence's table"):
        with_psycopg(setup=reset_balance, is_blocked=helpers["is_blocked"])
