"""A counter in one of Django's databases, and a lock for it."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import django.db
import pytest

import tenure

on_each_database = pytest.mark.parametrize("till", ["postgres", "mysql", "sqlite"], indirect=True)


class Till:
    def __init__(self, database, name):
        database.add_counter(name)
        self.database = database
        self.alias = database.alias
        self.name = name
        self.store = tenure.connect(f"memory://{name}")

    @property
    def connection(self):
        return django.db.connections[self.alias]

    def atomic(self):
        return django.db.transaction.atomic(self.alias)

    def lock(self, **options):
        return self.store.lock(self.name, **options)

    def sql(self, text, *values):
        with self.connection.cursor() as cursor:
            cursor.execute(text, values)
            return cursor.fetchone()[0] if cursor.description else None

    def read(self):
        return self.sql("SELECT total FROM counters WHERE name = %s", self.name)

    def deposit(self):
        self.sql("UPDATE counters SET total = %s WHERE name = %s", self.read() + 10, self.name)

    def locked_deposit(self, **options):
        with self.lock(**options) as lease:
            self.deposit()
        return lease

    def committed(self):
        return self.database.total(self.name)

    def is_held(self):
        return self.store.status(self.name).held


@pytest.fixture
def till(request, databases, name):
    """It is in PostgreSQL, unless the test has `on_each_database`."""
    yield Till(databases[getattr(request, "param", "postgres")], name)
    django.db.connections.close_all()


@contextlib.contextmanager
def threads():
    """Yield a function that starts a call on a new thread, and returns its future."""

    def with_own_connections(function, *arguments):
        try:
            return function(*arguments)
        finally:
            django.db.connections.close_all()

    with contextlib.ExitStack() as pools:

        def start(function, *arguments):
            pool = pools.enter_context(ThreadPoolExecutor(1))
            return pool.submit(with_own_connections, function, *arguments)

        yield start


def in_thread(function, *arguments):
    with threads() as start:
        return start(function, *arguments).result()
