"""Runs the tests of the guide to pauses on the examples of the fencing guide, on PostgreSQL."""

import asyncio
import re
import unittest
from pathlib import Path

import django.db
import psycopg
import pytest
import sqlalchemy
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import create_async_engine

from support import eventually, guide_example
from tenure.testing import ExplorationError

PAGE = "pauses-on-a-database"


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


def test_an_early_read_fails_as_the_guide_shows(engine):
    deposit = guide_example(PAGE, "A failure", text=sqlalchemy.text)["deposit"]
    with pytest.raises(ExplorationError) as found:
        guide_example(PAGE, "SQLAlchemy", engine=engine, deposit=deposit)["test_deposit"]()

    guide = (Path(__file__).parents[2] / f"docs/guide/{PAGE}.md").read_text()
    (shown,) = re.findall(r"^```text\n(.*?)^```", guide, re.MULTILINE | re.DOTALL)
    assert f"{found.value}\n" == shown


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
    async def main():
        engine = create_async_engine(bank.url_for("asyncpg"))
        deposit = from_fencing_guide("SQLAlchemy")
        await guide_example(PAGE, "asyncio", engine=engine, deposit=deposit)["test_deposit"]()
        await engine.dispose()

    asyncio.run(main())


def test_psycopg_passes_with_its_own_hooks(bank):
    with psycopg.connect(bank.url, autocommit=True) as admin:
        names = {"admin": admin, "url": bank.url, "deposit": from_fencing_guide("psycopg")}
        guide_example(PAGE, "Other clients", **names)["test_deposit"]()
