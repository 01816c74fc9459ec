"""Fixtures for the application's databases, which have Tenure's tables and a table `counters`."""

import contextlib

import django
import pymysql
import pytest
import sqlalchemy
from django.conf import settings
from django.db import models

import tenure
from support import provided

DRIVERS = {"postgresql": "psycopg", "mysql": "pymysql", "sqlite": "pysqlite"}
DJANGO_BACKENDS = {"postgresql": "postgresql", "mysql": "mysql", "sqlite": "sqlite3"}


class Database:
    def __init__(self, alias, server, url, *, is_pooled=False):
        self.alias = alias
        self.server = server
        self.url = url
        self.is_pooled = is_pooled
        own_url = self.url_for(DRIVERS[server])
        self._engine = sqlalchemy.create_engine(own_url, poolclass=sqlalchemy.NullPool)

    def url_for(self, driver):
        return sqlalchemy.make_url(self.url).set(drivername=f"{self.server}+{driver}")

    def sql(self, text):
        """Run a statement on a connection of its own, and return its first value."""
        with self._engine.begin() as db:
            result = db.execute(sqlalchemy.text(text))
            return result.scalar() if result.returns_rows else None

    def add_counter(self, name):
        self.sql(f"INSERT INTO counters VALUES ('{name}', 0)")

    def total(self, name):
        return self.sql(f"SELECT total FROM counters WHERE name = '{name}'")

    def has_waiter(self):
        """Return whether a statement is waiting for a fence's row."""
        if self.server == "mysql":
            sessions = "information_schema.PROCESSLIST WHERE info LIKE 'INSERT INTO tenure%'"
        else:
            sessions = "pg_stat_activity WHERE wait_event_type = 'Lock'"
        return self.sql(f"SELECT count(*) FROM {sessions}") > 0

    @contextlib.contextmanager
    def locked_fence_table(self):
        """Keep the whole table of fences locked, as a migration does."""
        with self._engine.begin() as db:
            if self.server == "mysql":
                db.exec_driver_sql("LOCK TABLES tenure_v1_fence WRITE")
            else:
                db.exec_driver_sql("LOCK TABLE tenure_v1_fence")
            yield

    def django_settings(self):
        url = sqlalchemy.make_url(self.url)
        return {
            "ENGINE": f"django.db.backends.{DJANGO_BACKENDS[self.server]}",
            "NAME": url.database,
            "HOST": url.host or "",
            "PORT": url.port or "",
            "USER": url.username or "",
            "PASSWORD": url.password or "",
        }


@pytest.fixture(scope="session")
def databases(postgres_url, tmp_path_factory):
    mysql_url = provided("TENURE_TEST_MYSQL_URL")
    file = tmp_path_factory.mktemp("sqlite") / "app.db"
    tenure.init(mysql_url)
    tenure.init(f"sqlite:{file}")

    servers = {
        "postgres": Database("default", "postgresql", postgres_url),
        "mysql": Database("mysql", "mysql", mysql_url),
        "sqlite": Database("sqlite", "sqlite", f"sqlite:///{file}"),
    }
    for database in servers.values():
        database.sql("DROP TABLE IF EXISTS counters")
        database.sql("CREATE TABLE counters (name varchar(80) PRIMARY KEY, total integer)")

    pooler_url = provided("TENURE_TEST_PGBOUNCER_URL")
    servers["pgbouncer"] = Database("pgbouncer", "postgresql", pooler_url, is_pooled=True)

    configure_django({each.alias: each.django_settings() for each in servers.values()})
    return servers


@pytest.fixture
def postgres(databases, name):
    """PostgreSQL, with a counter that is called `name`."""
    databases["postgres"].add_counter(name)
    return databases["postgres"]


@pytest.fixture
def bank(databases):
    """PostgreSQL, with the empty account 7 of the guide's examples, and without fences."""
    postgres = databases["postgres"]
    postgres.sql(
        """DROP TABLE IF EXISTS accounts;
        CREATE TABLE accounts (id integer PRIMARY KEY, balance integer);
        INSERT INTO accounts VALUES (7, 0);
        DELETE FROM tenure_v1_fence"""
    )
    return postgres


@pytest.fixture(scope="session")
def django_account(databases):
    """Django's model for the table of `bank`."""

    class Account(models.Model):
        id = models.IntegerField(primary_key=True)
        balance = models.IntegerField()

        class Meta:
            app_label = "bank"
            db_table = "accounts"

    return Account


@pytest.fixture
def holder(name):
    """Return a function that gives a held lease with a token. Each is in a store of its own."""
    leases = []

    def holder(token, ttl=600):
        store = tenure.connect(f"memory://{name}-{len(leases)}")
        for _ in range(token - 1):
            store.lock(name).acquire().release()
        leases.append(store.lock(name, ttl=ttl).acquire())
        return leases[-1]

    yield holder
    for lease in leases:
        lease.release()


def configure_django(databases):
    pymysql.install_as_MySQLdb()
    no_wait = {"transaction_mode": "IMMEDIATE", "timeout": 0}
    databases["immediate"] = {**databases["sqlite"], "OPTIONS": no_wait}
    settings.configure(DATABASES=databases)
    django.setup()
