"""Every client of `fenced` behind one interface, so that one table of cases runs on all.

A case is a coroutine. On a blocking client it never suspends, and runs without an event loop.
"""

import asyncio
import contextlib
import inspect
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import django.db
import psycopg_pool
import sqlalchemy
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import sessionmaker

from support import TIMEOUT

POOL_SIZE = 2
MAX_THREADS = 64

# The settings with which a driver's prepared statements do not clash behind PgBouncer.
BEHIND_POOLER = {
    "psycopg": {"prepare_threshold": None},
    "asyncpg": {
        "statement_cache_size": 0,
        "prepared_statement_cache_size": 0,
        "prepared_statement_name_func": lambda: uuid.uuid4().hex,
    },
}


def complete(coroutine):
    try:
        coroutine.send(None)
    except StopIteration as stop:
        return stop.value
    raise AssertionError("a blocking client has suspended")


async def resolved(value):
    return await value if inspect.isawaitable(value) else value


class Client:
    """`source` is what the application would pass to `fenced`."""

    is_async = False

    def __init__(self, database):
        self.database = database
        # Where the client connects to.
        self.target = database
        self.server = database.server
        self.source = None

    def run(self, case):
        async def whole():
            async with contextlib.AsyncExitStack() as self._stack:
                await self.open()
                self._threads = self._stack.enter_context(ThreadPoolExecutor(MAX_THREADS))
                await case()

        if self.is_async:
            asyncio.run(whole())
        else:
            complete(whole())

    def start(self, coroutine):
        """Run `coroutine` in a new task or thread, and return what `finish` takes."""
        if self.is_async:
            return asyncio.ensure_future(coroutine)
        return self._threads.submit(self.in_thread, coroutine)

    def in_thread(self, coroutine):
        return complete(coroutine)

    async def finish(self, started):
        return await started if self.is_async else started.result(TIMEOUT)

    async def until(self, condition):
        deadline = time.monotonic() + TIMEOUT
        while not condition():
            assert time.monotonic() < deadline, "the condition never became true"
            await resolved(asyncio.sleep(0.01) if self.is_async else time.sleep(0.01))

    @contextlib.asynccontextmanager
    async def entered(self, manager):
        if self.is_async:
            async with manager as value:
                yield value
        else:
            with manager as value:
                yield value

    def fenced(self, lease, source=None, **options):
        """`lease` may also be a lock, or anything else that has `fenced`."""
        return self.entered(lease.fenced(source or self.source, **options))

    async def total(self, db, name):
        return await self.sql(db, f"SELECT total FROM counters WHERE name = '{name}'")

    async def increment(self, db, name):
        """Read and then write, so that only the fence prevents a lost update."""
        total = await self.total(db, name)
        await self.sql(db, f"UPDATE counters SET total = {total + 1} WHERE name = '{name}'")


class Psycopg(Client):
    def __init__(self, database, *, is_async=False):
        super().__init__(database)
        self.is_async = is_async

    async def open(self):
        kind = psycopg_pool.AsyncConnectionPool if self.is_async else psycopg_pool.ConnectionPool
        settings = {"prepare_threshold": None} if self.database.is_pooled else {}
        pool = kind(self.target.url, min_size=1, max_size=POOL_SIZE, kwargs=settings, open=False)
        self.source = await self._stack.enter_async_context(self.entered(pool))

    def connection(self):
        return self.entered(self.source.connection())

    async def sql(self, db, text):
        cursor = await resolved(db.execute(text))
        return (await resolved(cursor.fetchone()))[0] if cursor.description else None

    def transaction(self, db):
        return self.entered(db.transaction())

    savepoint = transaction


class SqlAlchemy(Client):
    def __init__(self, database, driver, *, is_async=False, has_sessions=True):
        super().__init__(database)
        self.driver = driver
        self.is_async = is_async
        self.has_sessions = has_sessions

    async def open(self):
        self.engine = self.new_engine()
        factory = async_sessionmaker if self.is_async else sessionmaker
        self.source = factory(self.engine) if self.has_sessions else self.engine

    def new_engine(self, **options):
        if self.database.is_pooled:
            options["connect_args"] = BEHIND_POOLER.get(self.driver, {})
        create = create_async_engine if self.is_async else sqlalchemy.create_engine
        url = self.target.url_for(self.driver)
        engine = create(url, pool_size=POOL_SIZE, max_overflow=0, **options)
        self._stack.push_async_callback(lambda: resolved(engine.dispose()))
        return engine

    def connection(self):
        return self.entered(self.source() if self.has_sessions else self.engine.connect())

    async def sql(self, db, text):
        result = await resolved(db.execute(sqlalchemy.text(text)))
        return result.scalar() if result.returns_rows else None

    def transaction(self, db):
        return self.entered(db.begin())

    def savepoint(self, db):
        return self.entered(db.begin_nested())


class Django(Client):
    async def open(self):
        self.source = django.utils.connection.ConnectionProxy(
            django.db.connections, self.database.alias
        )
        self._stack.callback(django.db.connections.close_all)

    def in_thread(self, coroutine):
        try:
            return complete(coroutine)
        finally:
            django.db.connections.close_all()

    def connection(self):
        return self.entered(contextlib.nullcontext(self.source))

    async def sql(self, db, text):
        with db.cursor() as cursor:
            cursor.execute(text)
            return cursor.fetchone()[0] if cursor.description else None

    def transaction(self, db):
        return self.entered(django.db.transaction.atomic(using=db.alias))

    savepoint = transaction


def _sqlalchemy(driver, **options):
    return lambda database: SqlAlchemy(database, driver, **options)


# The name of the database's fixture, and a function that creates the client for it.
CLIENTS = {
    "psycopg": ("postgres", Psycopg),
    "psycopg-async": ("postgres", lambda database: Psycopg(database, is_async=True)),
    "psycopg-pgbouncer": ("pgbouncer", Psycopg),
    "django-postgres": ("postgres", Django),
    "django-pgbouncer": ("pgbouncer", Django),
    "django-mysql": ("mysql", Django),
    "django-sqlite": ("sqlite", Django),
    "session-psycopg": ("postgres", _sqlalchemy("psycopg")),
    "session-pgbouncer": ("pgbouncer", _sqlalchemy("psycopg")),
    "session-pg8000": ("postgres", _sqlalchemy("pg8000")),
    "session-pymysql": ("mysql", _sqlalchemy("pymysql")),
    "session-sqlite": ("sqlite", _sqlalchemy("pysqlite")),
    "session-asyncpg": ("postgres", _sqlalchemy("asyncpg", is_async=True)),
    "session-aiomysql": ("mysql", _sqlalchemy("aiomysql", is_async=True)),
    "session-aiosqlite": ("sqlite", _sqlalchemy("aiosqlite", is_async=True)),
    "engine-psycopg2": ("postgres", _sqlalchemy("psycopg2", has_sessions=False)),
    "engine-mysql-connector": ("mysql", _sqlalchemy("mysqlconnector", has_sessions=False)),
    "engine-psycopg-async": ("postgres", _sqlalchemy("psycopg", is_async=True, has_sessions=False)),
}
