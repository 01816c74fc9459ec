"""What the tables of cases for fenced transactions share."""

import contextlib
import functools
import logging
import threading
from types import SimpleNamespace

import django.db
import psycopg
import pytest
import sqlalchemy

import tenure.testing
from databases import Database
from fenced_clients import CLIENTS
from relay import Relay
from support import eventually

SHORT = 0.2

ON_POSTGRES = [name for name, (server, _) in CLIENTS.items() if server in ("postgres", "pgbouncer")]
ON_MYSQL = [name for name, (server, _) in CLIENTS.items() if server == "mysql"]
ON_SQLITE = [name for name, (server, _) in CLIENTS.items() if server == "sqlite"]
ON_SERVERS = ON_POSTGRES + ON_MYSQL
ASYNCHRONOUS = [name for name in CLIENTS if "async" in name or "aio" in name]
# One blocking and one asynchronous client, for what does not depend on the library.
BOTH_KINDS = ["psycopg", "psycopg-async"]


@pytest.fixture
def client(request, databases, name):
    server, create = CLIENTS[request.param]
    databases[server].add_counter(name)
    return create(databases[server])


@pytest.fixture
def relay(client, monkeypatch):
    """Puts a relay between `client` and its server. `client.database` still bypasses it."""
    direct = client.database
    url = sqlalchemy.make_url(direct.url)
    with contextlib.closing(Relay(url.port)) as relay:
        relayed = url.set(port=relay.port).render_as_string(hide_password=False)
        client.target = Database(direct.alias, direct.server, relayed, is_pooled=direct.is_pooled)
        monkeypatch.setitem(django.db.connections[direct.alias].settings_dict, "PORT", relay.port)
        yield relay


def lose(store, lease):
    """Make a lease of a memory store lost, and wait until it knows."""
    assert tenure.testing.lose(store, lease.name)
    eventually(lambda: not lease.held)


def warnings_of(caplog):
    """Return what Tenure has logged about transactions that have committed."""
    ours = [it for it in caplog.records if it.name == "tenure" and it.levelno == logging.WARNING]
    return [it.getMessage() for it in ours if "has committed" in it.getMessage()]


def create_at_commit(database):
    """Create PostgreSQL's table `at_commit`, whose rows are statements that the commit runs."""
    database.sql(
        """CREATE TABLE IF NOT EXISTS at_commit (statement text);
        CREATE OR REPLACE FUNCTION at_commit() RETURNS trigger LANGUAGE plpgsql
            AS $$ BEGIN EXECUTE NEW.statement; RETURN NULL; END $$;
        DROP TRIGGER IF EXISTS at_commit ON at_commit;
        CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT ON at_commit INITIALLY DEFERRED
            FOR EACH ROW EXECUTE FUNCTION at_commit()"""
    )


@contextlib.contextmanager
def held_commits(database):
    """Make commits wait that have run the statement which this yields."""
    create_at_commit(database)
    with psycopg.connect(database.url) as gate:
        gate.execute("SELECT pg_advisory_xact_lock(7)")
        yield "INSERT INTO at_commit VALUES ('SELECT pg_advisory_xact_lock(7)')"


def case(clients=tuple(CLIENTS)):
    """Make a coroutine function a test that runs on each of `clients`."""

    def decorate(function):
        @functools.wraps(function)
        def test(client, **fixtures):
            client.run(lambda: function(client, **fixtures))

        return pytest.mark.parametrize("client", clients, indirect=True)(test)

    return decorate


def received(name, token):
    """Return a stand-in for a lease, for the helpers that take one."""
    return SimpleNamespace(name=name, fenced=functools.partial(tenure.fenced, name, token))


async def deposit(client, lease, **options):
    async with client.fenced(lease, **options) as db:
        await client.increment(db, lease.name)


async def refusal(client, lease, kind, match=None, **options):
    with pytest.raises(kind, match=match) as raised:
        async with client.fenced(lease, **options):
            pytest.fail("the block has run")
    return raised.value


class Paused:
    """A holder that stops inside its block, after its write."""

    def __init__(self, client, lease, **options):
        self.client = client
        self.has_written, self.may_resume = threading.Event(), threading.Event()
        self.job = client.start(self.run(lease, options))

    async def run(self, lease, options):
        async with self.client.fenced(lease, **options) as db:
            await self.client.increment(db, lease.name)
            self.has_written.set()
            await self.client.until(self.may_resume.is_set)

    async def __aenter__(self):
        await self.client.until(lambda: self.has_written.is_set() or self.job.done())
        return self

    async def __aexit__(self, *error):
        self.may_resume.set()
        await self.client.finish(self.job)
