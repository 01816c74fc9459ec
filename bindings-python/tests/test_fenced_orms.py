"""What is particular to one kind of lease or client in `lease.fenced`."""

import asyncio
import contextlib
import sqlite3
import unittest

import django.db
import django.test
import psycopg
import pytest
import sqlalchemy
from psycopg.rows import dict_row
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

import tenure
from databases import DRIVERS

SERVERS = ["postgres", "mysql", "sqlite"]


class Base(orm.DeclarativeBase):
    pass


class Counter(Base):
    __tablename__ = "counters"
    name: orm.Mapped[str] = orm.mapped_column(primary_key=True)
    total: orm.Mapped[int]


@pytest.fixture(params=SERVERS)
def database(request, databases, name):
    databases[request.param].add_counter(name)
    yield databases[request.param]
    django.db.connections.close_all()


@pytest.fixture
def engine(database):
    engine = sqlalchemy.create_engine(database.url_for(DRIVERS[database.server]))
    yield engine
    engine.dispose()


@pytest.fixture
def connection(postgres):
    with psycopg.connect(postgres.url) as connection:
        yield connection


def never(lease, database, **options):
    with lease.fenced(database, **options):
        pytest.fail("the block has run")


def installed(postgres, name):
    return postgres.sql(f"SELECT token FROM tenure_v1_fence WHERE name = '{name}'")


def test_each_kind_of_lease_chooses_its_fences(memory, postgres, connection, name):
    permits = memory.semaphore(name, 2)
    with permits.acquire() as first, permits.acquire() as second:
        for permit in second, first:
            with permit.fenced(connection):
                assert installed(postgres, f"{name}~slot~{permit.slot}") == permit.token
    assert installed(postgres, name) is None

    with memory.multi_lock([f"{name}b", f"{name}a"]) as leases, leases.fenced(connection):
        assert {each: installed(postgres, each) for each in leases.tokens} == leases.tokens

    with memory.election(f"{name}e").campaign("me") as leader, leader.fenced(connection):
        assert installed(postgres, leader.name) == leader.token

    with memory.rwlock(name).read as reader, pytest.raises(TypeError, match="reader"):
        never(reader, connection)


def test_any_name_is_data(memory, connection, name):
    for lock in f"{name} '; -- %s :value1 $1 ? größe", name.encode() + b"\xff\x00":
        with memory.lock(lock) as lease, lease.fenced(connection):
            assert connection.execute("SELECT 1").fetchone() == (1,)


def test_the_fence_is_that_of_the_store_and_of_plain_sql(database, engine, holder, name):
    url = database.url.replace("sqlite:///", "sqlite:")
    with holder(2).fenced(engine):
        pass
    with tenure.connect(url) as store:
        with pytest.raises(tenure.StaleToken, match="tokens went back"):
            store.fence(name).admit(1)
        store.fence(name).install(10)

    with pytest.raises(tenure.StaleToken, match="10 is installed"):
        never(holder(3), engine)


def test_a_call_can_be_nested_on_another_database(databases, postgres, connection, holder, name):
    lease, other = holder(2), django.db.connections["mysql"]
    with contextlib.closing(other), lease.fenced(connection), lease.fenced(other):
        query = f"SELECT token FROM tenure_v1_fence WHERE name = '{name}'"
        assert databases["mysql"].sql(query) == 2

    with lease.fenced(connection), pytest.raises(RuntimeError, match="cannot be nested"):
        never(lease, django.db.connection)


def test_bad_arguments_name_their_cause(holder, postgres, connection):
    lease = holder(1)
    with pytest.raises(TypeError, match="not str"):
        never(lease, postgres.url)
    with pytest.raises(tenure.InvalidArgument, match="SERIALIZABLE"):
        never(lease, connection, isolation_level="AUTOCOMMIT")
    with pytest.raises(tenure.InvalidArgument, match="idle_timeout"):
        never(lease, connection, idle_timeout=0)
    with pytest.raises(TypeError, match="async with"):
        never(lease, AsyncSession(create_async_engine(postgres.url_for("asyncpg"))))
    with pytest.raises(TypeError, match="blocks"):
        asyncio.run(lease.fenced(connection).__aenter__())

    block = lease.fenced(connection)
    with block:
        pass
    with pytest.raises(RuntimeError, match="has been used"), block:
        pass


def test_a_missing_table_says_how_to_create_it(holder, postgres):
    connection = psycopg.connect(postgres.url, options="-c search_path=nowhere")
    with connection, pytest.raises(tenure.NotInitialised, match="store init"):
        never(holder(1), connection)

    engine = sqlalchemy.create_engine("sqlite://")
    with pytest.raises(tenure.NotInitialised):
        never(holder(1), engine)
    engine.dispose()


def test_a_role_without_rights_on_the_fence_is_told_the_grant(holder, postgres):
    # This built-in role has no rights on any table of Tenure.
    connection = psycopg.connect(postgres.url, options="-c role=pg_monitor")
    grant = "GRANT SELECT, INSERT, UPDATE ON tenure_v1_fence"
    with connection, pytest.raises(tenure.PermissionDenied, match=grant):
        never(holder(1), connection)


def test_psycopg_refuses_a_connection_that_has_read(holder, connection):
    connection.execute("SELECT 1")
    with pytest.raises(RuntimeError, match="autocommit=True"):
        never(holder(1), connection)


def test_psycopg_keeps_the_settings_of_its_connection(holder, postgres):
    settings = {"autocommit": True, "row_factory": dict_row, "cursor_factory": psycopg.RawCursor}
    with psycopg.connect(postgres.url, **settings) as connection:
        connection.isolation_level = psycopg.IsolationLevel.SERIALIZABLE
        with holder(1).fenced(connection):
            row = connection.execute("SHOW transaction_isolation").fetchone()
    assert row == {"transaction_isolation": "serializable"}


def test_psycopgs_own_rollback_is_no_success(holder, connection):
    with pytest.raises(RuntimeError, match="rolled"), holder(1).fenced(connection):
        raise psycopg.Rollback


def test_a_short_statement_timeout_does_not_end_the_wait(holder, postgres, connection):
    limited = psycopg.connect(postgres.url, options="-c statement_timeout=700")
    with limited, holder(1).fenced(connection), pytest.raises(tenure.FenceTimeout):
        never(holder(2), limited, timeout=2)


def test_a_session_reloads_what_it_has_cached(database, engine, holder, name):
    with orm.Session(engine, expire_on_commit=False) as session:
        lease = holder(1)
        with lease.fenced(session):
            counter = session.get(Counter, name)
            counter.total += 1
        database.sql(f"UPDATE counters SET total = total + 1 WHERE name = '{name}'")
        with lease.fenced(session):
            assert session.get(Counter, name) is counter
            counter.total += 1
    assert database.total(name) == 3


def test_a_session_with_pending_changes_or_after_autobegin_is_refused(engine, holder, name):
    with orm.Session(engine) as session:
        counter = session.get(Counter, name)
        with pytest.raises(RuntimeError, match="autobegin"):
            never(holder(1), session)

        session.commit()
        counter.total = 5
        with pytest.raises(RuntimeError, match="pending changes"):
            never(holder(1), session)
        assert counter in session.dirty


def test_a_session_on_a_connection_in_a_transaction_is_refused(engine, holder, name):
    with engine.connect() as connection, orm.Session(connection) as session:
        with connection.begin(), pytest.raises(RuntimeError, match="already open"):
            never(holder(1), session)

        # SQLAlchemy does not know of this one.
        connection.connection.cursor().execute(f"DELETE FROM counters WHERE name = '{name}'")
        with pytest.raises(RuntimeError, match="already open"):
            never(holder(1), session)


def test_an_autocommit_engine_is_refused(engine, holder):
    autocommit, lease = engine.execution_options(isolation_level="AUTOCOMMIT"), holder(1)
    for _ in "before the install", "after it":
        with pytest.raises(RuntimeError, match="autocommit"):
            never(lease, orm.sessionmaker(autocommit))
        with lease.fenced(engine):
            pass


def test_a_session_cannot_commit_or_roll_back_in_the_block(database, engine, holder, name):
    scoped = orm.scoped_session(orm.sessionmaker(engine))
    for end, message in (scoped.commit, "flush"), (scoped.rollback, "ended before"):
        with pytest.raises(RuntimeError, match=message), holder(1).fenced(scoped):
            scoped.get(Counter, name).total = 5
            end()
    assert database.total(name) == 0

    scoped.get(Counter, name).total = 6
    scoped.commit()
    scoped.remove()
    assert database.total(name) == 6


def test_a_swallowed_failure_of_a_flush_is_no_success(engine, holder, name):
    sessions = orm.sessionmaker(engine)
    with pytest.raises(RuntimeError, match="rolled back"), holder(1).fenced(sessions) as session:
        session.add(Counter(name=name, total=1))
        with pytest.raises(sqlalchemy.exc.IntegrityError):
            session.flush()


def test_django_names_atomic_requests_and_refuses_manual_transactions(database, holder):
    connection = django.db.connections[database.alias]
    request = django.db.transaction.atomic(database.alias)
    with request, pytest.raises(RuntimeError, match="ATOMIC_REQUESTS"):
        never(holder(1), connection)

    connection.set_autocommit(False)
    with pytest.raises(RuntimeError, match="already open"):
        never(holder(1), connection)


def test_a_rollback_that_django_has_planned_is_no_success(database, holder):
    connection = django.db.connections[database.alias]
    with pytest.raises(RuntimeError, match="rolled back"), holder(1).fenced(connection):
        django.db.transaction.set_rollback(True, database.alias)


def test_a_hook_of_django_can_run_another_fenced_transaction(database, holder):
    connection, lease, ran = django.db.connections[database.alias], holder(1), []

    def hook():
        with lease.fenced(connection):
            ran.append("hook")

    with lease.fenced(connection):
        django.db.transaction.on_commit(hook, database.alias)
    assert ran == ["hook"]


def test_djangos_test_case_works_and_leaves_no_token(database, holder, name):
    connection = django.db.connections[database.alias]

    class Case(django.test.TestCase):
        databases = frozenset([database.alias])

        def deposit(self, token):
            fenced = holder(token).fenced(connection, isolation_level="serializable")
            with self.captureOnCommitCallbacks(using=database.alias) as hooks, fenced:
                connection.cursor().execute(f"UPDATE counters SET total = 1 WHERE name = '{name}'")
            self.assertEqual(hooks, [])

        def test_a(self):
            self.deposit(2)
            self.assertRaises(tenure.StaleToken, self.deposit, 1)

        def test_b(self):
            self.deposit(1)
            with django.db.transaction.atomic(database.alias):
                self.assertRaisesRegex(RuntimeError, "ATOMIC_REQUESTS", self.deposit, 1)

    result = unittest.defaultTestLoader.loadTestsFromTestCase(Case).run(unittest.TestResult())
    assert (result.testsRun, result.errors, result.failures) == (2, [], [])
    assert database.total(name) == 0


def test_a_blocked_begin_immediate_ends_in_a_timeout(databases, holder):
    immediate = django.db.connections["immediate"]
    with contextlib.closing(sqlite3.connect(immediate.settings_dict["NAME"])) as other:
        other.execute("BEGIN IMMEDIATE")
        with contextlib.closing(immediate), pytest.raises(tenure.FenceTimeout, match="file"):
            never(holder(1), immediate, timeout=0.2)
