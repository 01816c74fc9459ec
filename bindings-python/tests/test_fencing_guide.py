"""Runs the examples of the fencing guide and of the README, on PostgreSQL."""

import asyncio
import contextlib
import re
from pathlib import Path

import django.db
import psycopg_pool
import pytest
import sqlalchemy
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine

import tenure
from support import guide_example

README = Path(__file__).parents[1] / "README.md"
SEVERAL = "Several transactions under one lease"
HEADINGS = ["Fencing", "Python", "Django", "SQLAlchemy", "psycopg", SEVERAL]


class Base(orm.DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "accounts"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    balance: orm.Mapped[int]


@pytest.fixture
def engine(bank):
    engine = sqlalchemy.create_engine(bank.url_for("psycopg"))
    yield engine
    engine.dispose()


@pytest.fixture(params=HEADINGS)
def deposit(request, bank, engine, django_account):
    """The example under that heading, as a function of the store and the amount."""
    model = django_account if request.param == "Django" else Account
    names = guide_example("fencing", request.param, Account=model, text=sqlalchemy.text)
    example = names["deposit"]

    async def asynchronously(store, amount):
        engine = create_async_engine(bank.url_for("asyncpg"), poolclass=sqlalchemy.NullPool)
        await example(store, async_sessionmaker(engine), amount)

    with orm.Session(engine) as session, psycopg_pool.ConnectionPool(bank.url, open=True) as pool:
        yield {
            "Fencing": lambda store, amount: example(store, session, amount),
            "Python": lambda store, amount: example(store, engine, amount),
            "Django": example,
            "SQLAlchemy": lambda store, amount: asyncio.run(asynchronously(store, amount)),
            "psycopg": lambda store, amount: example(store, pool, amount),
            SEVERAL: lambda store, amount: example(store, session, [1, amount - 1]),
        }[request.param]
    django.db.connections.close_all()


def test_a_deposit_is_made_for_the_holder_and_refused_for_an_older_token(
    deposit, bank, memory, name
):
    deposit(memory, 10)
    deposit(memory, 20)
    with pytest.raises(tenure.StaleToken):
        deposit(tenure.connect(f"memory://{name}-restarted"), 40)
    assert bank.sql("SELECT balance FROM accounts") == 30


def test_the_block_can_return_its_token(bank, engine, memory):
    deposit = guide_example("fencing", "Python", text=sqlalchemy.text)["deposit"]
    assert [deposit(memory, engine, 1), deposit(memory, engine, 1)] == [1, 2]


def test_a_service_refuses_a_token_after_a_higher_one(bank, engine):
    heading = "A token that a service has received"
    deposit = guide_example("fencing", heading, Account=Account, tenure=tenure)["deposit"]

    with orm.Session(engine) as session:
        deposit(session, 5, 10)
        deposit(session, 5, 20)
        with pytest.raises(tenure.StaleToken):
            deposit(session, 4, 40)
    assert bank.sql("SELECT balance FROM accounts") == 30


def test_every_python_example_of_the_guide_is_run():
    text = (README.parents[1] / "docs/guide/fencing.md").read_text()
    # The received token, the fixture and Alembic's filter have tests of their own.
    assert text.count("```python") == len(HEADINGS) + 3


def test_the_readme_pays_an_order(bank, engine, memory):
    class Order(orm.declarative_base()):
        __tablename__ = "orders"
        id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
        due, paid = sqlalchemy.Column(sqlalchemy.Integer), sqlalchemy.Column(sqlalchemy.Integer)

    bank.sql("DROP TABLE IF EXISTS orders; CREATE TABLE orders AS SELECT 7 id, 30 due, 0 paid")
    names = {"store": memory, "Order": Order}
    exec(re.search(r"^def pay.*?(?=^```)", README.read_text(), re.MULTILINE | re.DOTALL)[0], names)

    with orm.Session(engine) as session:
        names["pay"](session)
    assert bank.sql("SELECT paid FROM orders") == 30


def test_the_fixture_lets_the_next_test_start_at_token_1(bank, engine, name):
    undecorated = contextlib.nullcontext()
    undecorated.fixture = contextlib.contextmanager
    imports = {"pytest": undecorated, "Session": orm.Session, "text": sqlalchemy.text, "Base": Base}
    fixture = guide_example("fencing", "Tests", **imports)["session"]
    deposit = guide_example("fencing", "Fencing", Account=Account)["deposit"]

    for test in "first", "second":
        store = tenure.connect(f"memory://{name}-{test}")
        with fixture(engine) as session:
            session.merge(Account(id=7, balance=0))
            session.commit()
            deposit(store, session, 1)
            deposit(store, session, 1)
    assert bank.sql("SELECT count(*) FROM accounts") == 0


def test_alembic_leaves_tenures_tables_alone(engine):
    def dropped(**options):
        with engine.connect() as connection:
            context = MigrationContext.configure(connection, opts=options)
            changes = compare_metadata(context, sqlalchemy.MetaData())
        return {change[1].name for change in changes if change[0] == "remove_table"}

    include_name = guide_example("fencing", "Migration tools")["include_name"]
    ours = {name for name in dropped() if "tenure" in name}
    assert "tenure_v1_fence" in ours
    assert dropped(include_name=include_name) == dropped() - ours
