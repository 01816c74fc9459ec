"""Failures around the commit that are particular to one client: hooks, cleanup and error codes."""

import contextlib
import sqlite3
import struct

import django.db
import mysql.connector
import pymysql
import pytest
import sqlalchemy
from sqlalchemy import event, orm

import tenure
from fenced_cases import case, deposit, lose, warnings_of
from fenced_clients import resolved
from support import is_free

SESSIONS = ["session-psycopg", "session-asyncpg"]
SQLALCHEMY = [*SESSIONS, "engine-psycopg2", "engine-psycopg-async"]


def blocking(value):
    return getattr(value, "sync_engine", None) or getattr(value, "sync_session", value)


def fail(*_):
    raise ConnectionRefusedError("the broker is down")


def replace_commit(client, patch, replacement):
    """Make the driver's commit call `replacement` with the real one."""
    if isinstance(client.source, django.utils.connection.ConnectionProxy):
        owner, method = django.db.connections[client.database.alias], "_commit"
    else:
        owner, method = blocking(client.engine).dialect, "do_commit"

    real = getattr(owner, method)
    patch.setattr(owner, method, lambda *arguments: replacement(lambda: real(*arguments)))


@case(["django-postgres", "django-sqlite", "session-pg8000", *SQLALCHEMY])
async def test_any_failure_of_the_drivers_commit_is_unknown(client, memory, name, monkeypatch):
    def commit_and_fail(commit):
        commit()
        raise struct.error("unpack requires a buffer of 5 bytes")

    with monkeypatch.context() as patch, pytest.raises(tenure.CommitUnknown) as raised:
        async with client.fenced(memory.lock(name)) as db:
            await client.increment(db, name)
            replace_commit(client, patch, commit_and_fail)

    assert isinstance(raised.value.__cause__, struct.error)
    assert client.database.total(name) == 1


@case(["session-pymysql", "engine-mysql-connector"])
@pytest.mark.parametrize(("number", "is_unknown"), [(2026, True), (None, True), (1213, False)])
async def test_only_a_listed_refusal_of_mysql_is_certain(
    client, memory, name, monkeypatch, number, is_unknown
):
    """MariaDB Connector/C, and so mysqlclient, reports a lost TLS connection as error 2026."""

    def refuse(_):
        if client.driver == "pymysql":
            raise pymysql.OperationalError(number, "the commit failed")
        raise mysql.connector.OperationalError("the commit failed", number)

    kind = tenure.CommitUnknown if is_unknown else sqlalchemy.exc.OperationalError
    with monkeypatch.context() as patch, pytest.raises(kind):
        async with client.fenced(memory.lock(name)) as db:
            await client.increment(db, name)
            replace_commit(client, patch, refuse)

    await deposit(client, memory.lock(name))
    assert client.database.total(name) == 1


@case(["session-sqlite", "session-aiosqlite", "django-sqlite"])
async def test_a_refused_commit_ends_its_transaction(client, memory, name):
    """SQLite keeps a transaction open when a reader blocks its commit."""
    file = sqlalchemy.make_url(client.database.url).database
    reader = sqlite3.connect(file)
    with contextlib.closing(reader), pytest.raises(Exception, match="is locked") as raised:
        async with client.fenced(memory.lock(name)) as db:
            await client.increment(db, name)
            await client.sql(db, "PRAGMA busy_timeout = 0")
            reader.execute("BEGIN")
            reader.execute("SELECT * FROM counters").fetchall()

    assert not isinstance(raised.value, tenure.TenureError)
    for _ in range(2):
        await deposit(client, memory.lock(name))
    assert client.database.total(name) == 2


@case(SQLALCHEMY)
async def test_a_hook_before_the_commit_is_a_certain_failure(client, memory, name):
    engine = blocking(client.engine)
    async with client.connection() as own:
        with pytest.raises(ConnectionRefusedError):
            async with client.fenced(memory.lock(name), own) as db:
                await client.increment(db, name)
                event.listen(engine, "commit", fail)

        event.remove(engine, "commit", fail)
        await deposit(client, memory.lock(name), source=own)
    assert client.database.total(name) == 1


@case(SQLALCHEMY)
async def test_the_callers_connection_recovers_from_an_unknown_commit(client, relay, memory, name):
    async with client.connection() as own:
        with pytest.raises(tenure.CommitUnknown):
            async with client.fenced(memory.lock(name), own) as db:
                await client.increment(db, name)
                relay.cut_reply(lambda _: client.database.total(name) == 1)

        await deposit(client, memory.lock(name), source=own)
    assert client.database.total(name) == 2


@case([*SQLALCHEMY, "engine-mysql-connector", "session-sqlite"])
async def test_a_commit_of_the_connection_in_the_block_commits_nothing(client, memory, name):
    async with client.connection() as own:
        with pytest.raises(RuntimeError, match="end of its block"):
            async with client.fenced(memory.lock(name), own) as db:
                await client.increment(db, name)
                connection = await resolved(db.connection()) if client.has_sessions else db
                await resolved(connection.commit())

        await deposit(client, memory.lock(name), source=own)
    assert client.database.total(name) == 1


@case(SESSIONS)
async def test_a_translated_refusal_stays_certain(client, memory, name):
    client.database.sql("CREATE TABLE IF NOT EXISTS once (id int UNIQUE INITIALLY DEFERRED)")
    event.listen(blocking(client.engine), "handle_error", lambda context: KeyError("duplicate"))

    with pytest.raises(KeyError):
        async with client.fenced(memory.lock(name)) as db:
            await client.increment(db, name)
            await client.sql(db, "INSERT INTO once VALUES (1), (1)")
    assert client.database.total(name) == 0


@case([*SESSIONS, "django-postgres"])
async def test_a_commit_counts_although_its_hook_fails(client, memory, name):
    async def pay(holder):
        with pytest.raises(ConnectionRefusedError):
            async with client.fenced(holder) as db:
                await client.increment(db, name)
                if isinstance(blocking(db), orm.Session):
                    event.listen(blocking(db), "after_commit", fail)
                else:
                    django.db.transaction.on_commit(fail)

    await pay(memory.lock(name))
    with pytest.raises(tenure.LeaseLost) as raised, memory.lock(name, blocking=False) as lease:
        await pay(lease)
        lose(memory, lease)

    assert (raised.value.committed, raised.value.commit_unknown) == (1, False)
    assert client.database.total(name) == 2


@case(["session-psycopg"])
async def test_so_does_one_whose_session_class_has_the_hook(client, memory, name):
    with pytest.raises(tenure.LeaseLost) as raised, memory.lock(name) as lease:
        with pytest.raises(ConnectionRefusedError), lease.fenced(client.source) as db:
            await client.increment(db, name)
            event.listen(client.source, "after_commit", fail)
        lose(memory, lease)

    assert (raised.value.committed, raised.value.commit_unknown) == (1, False)
    assert client.database.total(name) == 1


@case(SESSIONS)
async def test_a_hook_that_always_fails_is_raised_only_after_the_blocks_commit(
    client, memory, name
):
    """It also runs for the transaction that installs the token."""
    async with client.connection() as own:
        event.listen(blocking(own), "after_commit", fail)
        with pytest.raises(ConnectionRefusedError):
            await deposit(client, memory.lock(name), source=own)
    assert client.database.total(name) == 1


@case(["psycopg", "psycopg-async", *SQLALCHEMY])
async def test_a_failure_to_give_the_connection_back_is_only_logged(
    client, memory, name, caplog, monkeypatch
):
    if hasattr(client, "engine"):
        owner, method = sqlalchemy.Connection, "close"
    else:
        owner, method = client.source, "putconn"
    real = getattr(owner, method)

    def give_back(*arguments):
        real(*arguments)
        fail()

    async def give_back_async(*arguments):
        await real(*arguments)
        fail()

    is_async = client.is_async and method == "putconn"
    with monkeypatch.context() as patch:
        async with client.fenced(memory.lock(name)) as db:
            await client.increment(db, name)
            patch.setattr(owner, method, give_back_async if is_async else give_back)

    assert client.database.total(name) == 1
    (warning,) = warnings_of(caplog)
    assert "the broker is down" in warning
    assert is_free(memory, name)


@case(["django-mysql"])
async def test_django_runs_its_hooks_if_the_connection_ends_after_the_commit(
    client, relay, memory, name, caplog
):
    """On MySQL, `atomic` sends another statement between the commit and the hooks."""
    totals = []

    def hook():
        with client.source.cursor() as cursor:
            cursor.execute("SELECT total FROM counters WHERE name = %s", [name])
            totals.extend(cursor.fetchone())

    with memory.lock(name).fenced(client.source) as db:
        await client.increment(db, name)
        django.db.transaction.on_commit(hook, db.alias)
        relay.cut_after_reply(lambda _: client.database.total(name) == 1)

    assert (totals, len(warnings_of(caplog))) == ([1], 1)
    await deposit(client, memory.lock(name))
    assert client.database.total(name) == 2
