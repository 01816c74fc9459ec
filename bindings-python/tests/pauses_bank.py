"""An account on any test database, and explorations of deposits into it."""

import contextlib

import pytest
import sqlalchemy
from sqlalchemy import text

from databases import DRIVERS
from tenure.testing import ExplorationError, explore_pauses

NAME = "account:7"
READ = text("SELECT balance FROM accounts")
WRITE = text("UPDATE accounts SET balance = :balance")
ADD = text("UPDATE accounts SET balance = balance + 10")


class Bank:
    """It resets no fence, and every fence that an earlier test has left stays."""

    def __init__(self, database, driver=None, **engine_options):
        url = database.url_for(driver or DRIVERS[database.server])
        self.database = database
        self.engine = sqlalchemy.create_engine(url, **engine_options)

        database.sql("DROP TABLE IF EXISTS accounts")
        database.sql("CREATE TABLE accounts (id integer PRIMARY KEY, balance integer)")
        database.sql("INSERT INTO accounts VALUES (7, 0)")

    def close(self):
        self.engine.dispose()

    def reset(self):
        with self.engine.begin() as db:
            db.execute(WRITE, {"balance": 0})

    def read(self):
        with self.engine.connect() as db:
            return db.scalar(READ)

    def matches(self, paused, rival):
        balance = self.read()
        assert balance == 10 * (paused.ok + rival.ok), f"the balance is {balance}"

    def deposit(self, store):
        with store.lock(NAME).fenced(self.engine) as db:
            db.execute(ADD)

    def read_early(self, store):
        with store.lock(NAME) as lease:
            balance = self.read()
            with lease.fenced(self.engine) as db:
                db.execute(WRITE, {"balance": balance + 10})

    def explore(self, work=None, **options):
        options = {"setup": self.reset, "check": self.matches, "database": self.engine, **options}
        return explore_pauses(work=work or self.deposit, **options)

    def failure(self, work, message, **options):
        with pytest.raises(ExplorationError, match=message) as found:
            self.explore(work, **options)
        return found.value


@pytest.fixture
def bank_on(databases):
    """Return a function that opens a `Bank` on the database with that key."""
    with contextlib.ExitStack() as banks:
        yield lambda server="postgres", **options: banks.enter_context(
            contextlib.closing(Bank(databases[server], **options))
        )
