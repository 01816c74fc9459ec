"""The keys of `lock_transaction`, and other code that takes the same locks."""

import sqlite3
import subprocess

import django.db
import psycopg
import pymysql
import pytest
from django.db.transaction import atomic
from psycopg.rows import dict_row

import tenure
from support import TIMEOUT, guide_example, program

NUMBERS = guide_example("coming-from", "Advisory lock numbers")


@pytest.fixture
def connection(postgres):
    with psycopg.connect(postgres.url) as connection:
        yield connection
    django.db.connections.close_all()


def is_taken(connection, key):
    try:
        tenure.lock_transaction(connection, key, blocking=False)
    except tenure.Busy:
        return True
    finally:
        connection.rollback()
    return False


def test_it_and_the_command_exclude_each_other(postgres, connection, command, name):
    store = postgres.url.replace("postgres:", "postgres+advisory:")
    tenure.init(store)
    run = [command, "run", "--store", store]
    name += "-größe"

    tenure.lock_transaction(connection, name)
    attempt = [*run, "--no-wait", name, "--", "true"]
    assert subprocess.run(attempt, capture_output=True, check=False).returncode == 75
    connection.commit()

    with program(*run, name, "--", "sh", "-c", "echo held; read line") as job:
        job.stdout.readline()
        assert is_taken(connection, name)
        assert is_taken(connection, name.encode())
        job.communicate("\n", TIMEOUT)
    assert not is_taken(connection, name)


def test_it_and_django_pglock_exclude_each_other_on_its_number(connection, name):
    import pglock  # It needs Django's settings.

    key = NUMBERS["pglock_key"](name)
    with atomic():
        assert pglock.advisory(name, xact=True).acquire()
        assert is_taken(connection, key)
        assert not is_taken(connection, name)

    tenure.lock_transaction(connection, key, blocking=False)
    with atomic():
        assert not pglock.advisory(name, xact=True, timeout=0).acquire()


def test_it_excludes_a_lock_on_hashtext(postgres, connection, name):
    key = NUMBERS["hashtext_key"](connection, name)
    with psycopg.connect(postgres.url) as old:
        old.execute("SELECT pg_advisory_xact_lock(hashtext(%s))", [name])
        assert is_taken(connection, key)
    assert not is_taken(connection, key)


def test_the_guides_keys_for_distributed_lock_have_its_four_forms(connection):
    key_of = NUMBERS["distributed_lock_key"]
    assert key_of("") == (2**31 - 1, -1)
    assert key_of("a") == (0xC2FFFFFF - 2**32, -1)
    assert key_of("00000001,ffffffff") == (1, -1)
    assert key_of("fffffffffffffffe") == -2
    assert not is_taken(connection, key_of("a longer name"))


@pytest.mark.parametrize("key", [0, -7, 2**63 - 1, -(2**63), (-(2**31), 2**31 - 1), [0, 7]])
def test_numbers_are_the_keys_of_the_server(postgres, connection, key):
    tenure.lock_transaction(connection, key)
    assert not postgres.sql(f"SELECT pg_try_advisory_xact_lock({str(key).strip('()[]')})")
    assert postgres.sql("SELECT pg_try_advisory_xact_lock(7)")


def test_an_invalid_key_or_wait_is_refused_before_anything_is_sent(connection):
    for key in 2**63, -(2**63) - 1, 10**5000, (2**31, 0), (0, -(2**31) - 1), "", "a" * 4097:
        with pytest.raises(tenure.InvalidArgument, match="must"):
            tenure.lock_transaction(connection, key)
    for key in True, 7.0, None, (), (1,), (1, 2, 3), (1, True), ("a", 1):
        with pytest.raises(TypeError, match="key must be"):
            tenure.lock_transaction(connection, key)
    for options in {"timeout": -1}, {"timeout": float("nan")}, {"timeout": 1, "blocking": False}:
        with pytest.raises(tenure.InvalidArgument):
            tenure.lock_transaction(connection, 7, **options)
    assert connection.info.transaction_status == psycopg.pq.TransactionStatus.IDLE


def test_a_key_of_three_numbers_is_refused_for_its_length(connection):
    with pytest.raises(TypeError, match="its length is 3"):
        tenure.lock_transaction(connection, (1, 2, 3))


def test_blocking_is_checked_as_in_acquire(connection, name):
    for blocking in 5, "no":
        with pytest.raises(TypeError, match="blocking must be a bool"):
            tenure.lock_transaction(connection, name, blocking=blocking)
    tenure.lock_transaction(connection, name, blocking=None, timeout=1)


def test_an_unknown_client_is_refused_by_name():
    with pytest.raises(TypeError, match=r"not builtins\.object"):
        tenure.lock_transaction(object(), 7)


def test_the_driver_of_another_database_is_refused_by_name():
    # It stands in for mysqlclient, which needs a C library.
    mysqlclient = type("Connection", (), {"__module__": "MySQLdb.connections"})
    for name, driver in [
        ("sqlite", sqlite3.connect(":memory:")),
        ("mysql", pymysql.Connection(defer_connect=True)),
        ("mysql", mysqlclient()),
    ]:
        with pytest.raises(tenure.Unsupported, match=f"needs PostgreSQL, not {name}$"):
            tenure.lock_transaction(driver, 7)


def test_yugabyte_is_refused(connection):
    connection.execute(
        """CREATE SCHEMA yugabyte;
        CREATE FUNCTION yugabyte.version() RETURNS text LANGUAGE sql
            AS $$ SELECT 'PostgreSQL 15.12-YB-2025.1.0.0-b0' $$;
        SET LOCAL search_path = yugabyte, pg_catalog"""
    )
    with pytest.raises(tenure.UnsafeSettings, match="the server is YugabyteDB"):
        tenure.lock_transaction(connection, 7)
    connection.rollback()


def test_a_standby_is_refused(connection):
    connection.execute(
        """CREATE SCHEMA standby;
        CREATE FUNCTION standby.pg_is_in_recovery() RETURNS boolean LANGUAGE sql AS 'SELECT true';
        SET LOCAL search_path = standby, pg_catalog"""
    )
    with pytest.raises(tenure.UnsafeSettings, match="the server is a standby"):
        tenure.lock_transaction(connection, 7)
    connection.rollback()


def test_pipeline_mode_is_refused(connection):
    with connection.pipeline(), pytest.raises(RuntimeError, match="pipeline mode"):
        tenure.lock_transaction(connection, 7)


def test_the_settings_of_a_psycopg_connection_do_not_matter(postgres, name):
    settings = {"row_factory": dict_row, "prepare_threshold": 0, "client_encoding": "SQL_ASCII"}
    with psycopg.connect(postgres.url, **settings) as connection:
        connection.read_only = True
        tenure.lock_transaction(connection, name, timeout=float("inf"))
        prepared = "SELECT count(*) FROM pg_prepared_statements"
        assert connection.execute(prepared, prepare=False).fetchone() == {"count": 0}
