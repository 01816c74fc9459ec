"""`lock_transaction` with the objects of an ORM, and the examples of its guide."""

import asyncio
import types
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import django.db
import psycopg
import pytest
import sqlalchemy
from django.db import transaction
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import (
    AsyncSession,
    async_scoped_session,
    async_sessionmaker,
    close_all_sessions,
    create_async_engine,
)

import tenure
from support import eventually, guide_example


class Base(orm.DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "accounts"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    balance: orm.Mapped[int]


@pytest.fixture
def engine(bank):
    yield sqlalchemy.create_engine(bank.url_for("psycopg"), poolclass=sqlalchemy.NullPool)
    django.db.connections.close_all()


@pytest.fixture
def async_engine(bank):
    return create_async_engine(bank.url_for("asyncpg"), poolclass=sqlalchemy.NullPool)


def balance(bank):
    return bank.sql("SELECT balance FROM accounts WHERE id = 7")


def is_free(bank):
    with psycopg.connect(bank.url) as connection:
        try:
            tenure.lock_transaction(connection, "account:7", blocking=False)
        except tenure.Busy:
            return False
    return True


@pytest.mark.parametrize("is_scoped", [False, True])
def test_an_object_that_was_loaded_before_the_lock_is_expired(bank, engine, is_scoped):
    session = orm.scoped_session(orm.sessionmaker(engine)) if is_scoped else orm.Session(engine)
    account = session.get(Account, 7)
    bank.sql("UPDATE accounts SET balance = 5")

    tenure.lock_transaction(session, "account:7")
    account.balance += 10
    session.commit()
    assert balance(bank) == 15


@pytest.mark.parametrize("is_scoped", [False, True])
def test_the_objects_of_an_asynchronous_session_are_reloaded(bank, async_engine, is_scoped):
    async def deposit():
        factory = async_sessionmaker(async_engine)
        session = async_scoped_session(factory, asyncio.current_task) if is_scoped else factory()
        account = await session.get(Account, 7)
        bank.sql("UPDATE accounts SET balance = 5")

        await tenure.lock_transaction_async(session, "account:7")
        assert not is_free(bank)
        account.balance += 10
        await session.commit()

    asyncio.run(deposit())
    assert balance(bank) == 15


def test_the_objects_of_another_bind_are_reloaded_too(bank, async_engine):
    other = create_async_engine(async_engine.url, poolclass=sqlalchemy.NullPool)

    async def deposit():
        async with AsyncSession(async_engine, binds={Account: other}) as session:
            account = await session.get(Account, 7)
            bank.sql("UPDATE accounts SET balance = 5")

            await tenure.lock_transaction_async(session, "account:7")
            account.balance += 10
            await session.commit()

    asyncio.run(deposit())
    assert balance(bank) == 15


def test_a_scoped_session_is_that_of_the_calling_task(bank, async_engine):
    async def lock_in_another_task():
        session = async_scoped_session(async_sessionmaker(async_engine), asyncio.current_task)
        try:
            await asyncio.create_task(tenure.lock_transaction_async(session, "account:7"))
            assert not is_free(bank)
            await session.commit()
            assert is_free(bank)
        finally:
            await close_all_sessions()

    asyncio.run(lock_in_another_task())


@pytest.mark.parametrize("change", ["add", "update", "delete"])
def test_pending_changes_are_refused_and_not_flushed(bank, engine, change):
    with orm.Session(engine) as session:
        account = session.get(Account, 7)
        if change == "add":
            session.add(Account(id=8, balance=0))
        elif change == "update":
            account.balance += 10
        else:
            session.delete(account)

        with pytest.raises(RuntimeError, match=r"pending changes.* take all of them first"):
            tenure.lock_transaction(session, "account:7")
        assert session.new or session.dirty or session.deleted
        assert is_free(bank)


def test_pending_changes_of_an_asynchronous_session_are_refused(async_engine):
    async def change_and_lock():
        async with AsyncSession(async_engine) as session:
            account = await session.get(Account, 7)
            account.balance += 10
            await tenure.lock_transaction_async(session, "account:7")

    with pytest.raises(RuntimeError, match="pending changes"):
        asyncio.run(change_and_lock())


@pytest.mark.parametrize("key", ["account:7", 0, -7, 2**63 - 1, -(2**63), (-1, 2**31 - 1), (7, -1)])
def test_a_held_lock_is_taken_again_without_flushing_or_expiring(bank, engine, key):
    with orm.Session(engine) as session:
        tenure.lock_transaction(session, key)
        account = session.get(Account, 7)
        account.balance += 10

        tenure.lock_transaction(session, key)
        assert account in session.dirty
        assert not sqlalchemy.inspect(account).expired_attributes
        session.commit()
    assert balance(bank) == 10


def test_an_asynchronous_session_takes_a_held_lock_again_without_reloading(bank, async_engine):
    async def deposit_twice():
        async with AsyncSession(async_engine) as session:
            await tenure.lock_transaction_async(session, "account:7")
            account = await session.get(Account, 7)
            account.balance += 10

            await tenure.lock_transaction_async(session, "account:7")
            assert account in session.dirty
            account.balance += 5
            await session.commit()

    asyncio.run(deposit_twice())
    assert balance(bank) == 15


@pytest.mark.parametrize(
    "other_lock",
    [
        "pg_advisory_xact_lock(8)",
        "pg_advisory_xact_lock(0, 7)",
        "pg_advisory_xact_lock(4294967303)",
        "pg_advisory_xact_lock_shared(7)",
    ],
)
def test_pending_changes_are_refused_under_a_similar_lock(engine, other_lock):
    with orm.Session(engine) as session:
        session.execute(sqlalchemy.text(f"SELECT {other_lock}"))
        session.add(Account(id=8, balance=0))
        with pytest.raises(RuntimeError, match="pending changes"):
            tenure.lock_transaction(session, 7)


@pytest.mark.parametrize("is_held_shared", [False, True])
def test_either_mode_counts_for_a_shared_lock_that_is_taken_again(engine, is_held_shared):
    with orm.Session(engine) as session:
        tenure.lock_transaction(session, "account:7", shared=is_held_shared)
        session.add(Account(id=8, balance=0))
        tenure.lock_transaction(session, "account:7", shared=True)
        assert session.new


def test_a_shared_lock_does_not_count_as_an_exclusive_one_that_is_taken_again(engine):
    with orm.Session(engine) as session:
        tenure.lock_transaction(session, "account:7", shared=True)
        session.get(Account, 7).balance += 10
        with pytest.raises(RuntimeError, match="pending changes"):
            tenure.lock_transaction(session, "account:7")


def test_pending_changes_are_refused_if_another_session_has_the_lock(engine):
    with orm.Session(engine) as holder, orm.Session(engine) as session:
        tenure.lock_transaction(holder, "account:7")
        session.add(Account(id=8, balance=0))
        with pytest.raises(RuntimeError, match="pending changes"):
            tenure.lock_transaction(session, "account:7", blocking=False)


def test_pending_changes_are_refused_after_a_savepoint_has_freed_the_lock(bank, engine):
    with orm.Session(engine) as session:
        savepoint = session.begin_nested()
        tenure.lock_transaction(session, "account:7")
        savepoint.rollback()

        session.add(Account(id=8, balance=0))
        with pytest.raises(RuntimeError, match="pending changes"):
            tenure.lock_transaction(session, "account:7")
        assert is_free(bank)


def test_an_asynchronous_sessions_savepoint_frees_the_lock_too(bank, async_engine):
    async def lock_after_rollback():
        async with AsyncSession(async_engine) as session:
            savepoint = await session.begin_nested()
            await tenure.lock_transaction_async(session, "account:7")
            await savepoint.rollback()

            session.add(Account(id=8, balance=0))
            with pytest.raises(RuntimeError, match="pending changes"):
                await tenure.lock_transaction_async(session, "account:7")
            assert is_free(bank)

    asyncio.run(lock_after_rollback())


def test_a_session_without_a_default_engine_is_refused(engine):
    with pytest.raises(TypeError, match="no default engine"):
        tenure.lock_transaction(orm.Session(binds={Account: engine}), "account:7")


def test_the_transaction_of_another_alias_does_not_count(engine):
    with transaction.atomic(using="pgbouncer"), pytest.raises(RuntimeError, match="no transaction"):
        tenure.lock_transaction(django.db.connection, "account:7")


def test_the_guides_example_for_django_keeps_every_deposit(bank, django_account):
    names = guide_example("transaction-lock", "A transaction's lock", Account=django_account)

    def deposit(amount):
        try:
            names["deposit"](amount)
        finally:
            django.db.connections.close_all()

    with ThreadPoolExecutor(4) as threads:
        list(threads.map(deposit, [1, 2, 3, 4]))
    assert balance(bank) == 10


def test_the_guides_example_for_sqlalchemy_keeps_every_deposit(bank, async_engine):
    deposit = guide_example("transaction-lock", "Python", Account=Account)["deposit"]

    async def deposit_concurrently():
        await asyncio.gather(*(deposit(AsyncSession(async_engine), it) for it in [1, 2, 3, 4]))

    asyncio.run(deposit_concurrently())
    assert balance(bank) == 10


def test_locking_before_loading_keeps_every_payment(bank, async_engine):
    async def pay(session, numbers):
        async with session.begin():
            for number in sorted(numbers):
                await tenure.lock_transaction_async(session, f"account:{number}")
            for number in numbers:
                account = await session.get(Account, number)
                account.balance += 1

    async def pay_concurrently():
        await asyncio.gather(*(pay(AsyncSession(async_engine), [7]) for _ in range(4)))

    asyncio.run(pay_concurrently())
    assert balance(bank) == 4


def test_the_guides_shared_lock_lets_in_a_reader_and_no_writer(bank, engine):
    statement = guide_example("transaction-lock", "A shared lock", Account=Account)["statement"]
    with orm.Session(engine) as first, orm.Session(engine) as second:
        assert [statement(first), statement(second)] == [0, 0]
        assert not is_free(bank)


def test_the_call_can_be_replaced_on_sqlite_as_the_guide_says():
    engine = sqlalchemy.create_engine("sqlite://")
    Base.metadata.create_all(engine)
    statement = guide_example("transaction-lock", "A shared lock", Account=Account)["statement"]

    with orm.Session(engine) as session:
        with pytest.raises(tenure.Unsupported):
            statement(session)

        session.add(Account(id=7, balance=10))
        with mock.patch("tenure.lock_transaction", autospec=True) as lock:
            assert statement(session) == 10
            lock.assert_called_once_with(session, "account:7", shared=True)

            lock.side_effect = tenure.Busy("the lock is held")
            with pytest.raises(tenure.Busy):
                statement(session)
    engine.dispose()


def test_a_read_before_the_lock_loses_an_update_as_the_guide_warns(bank, engine, django_account):
    def commit_for_waiter():
        eventually(bank.has_waiter)
        holder.commit()

    with psycopg.connect(bank.url) as holder, ThreadPoolExecutor(1) as thread:
        tenure.lock_transaction(holder, "account:7")
        holder.execute("UPDATE accounts SET balance = 5")
        thread.submit(commit_for_waiter)
        with transaction.atomic():
            account = django_account.objects.get(id=7)
            tenure.lock_transaction(django.db.connection, "account:7")
            account.balance += 10
            account.save()
    assert balance(bank) == 10


def test_a_read_from_a_replica_loses_an_update_as_the_guide_warns(
    bank, engine, django_account, monkeypatch
):
    router = types.SimpleNamespace(
        db_for_read=lambda *_, **__: "pgbouncer", db_for_write=lambda *_, **__: "default"
    )
    monkeypatch.setattr(django.db.router, "routers", [router])

    # An old snapshot stands in for a replica that lags.
    with transaction.atomic("pgbouncer"), django.db.connections["pgbouncer"].cursor() as replica:
        replica.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT")
        bank.sql("UPDATE accounts SET balance = 5")
        with transaction.atomic():
            tenure.lock_transaction(django.db.connection, "account:7")
            account = django_account.objects.get(id=7)
            account.balance += 10
            account.save()
    assert balance(bank) == 10


def test_a_rollback_to_a_savepoint_releases_the_lock_as_the_guide_warns(
    bank, engine, django_account
):
    with transaction.atomic():
        with pytest.raises(django.db.IntegrityError), transaction.atomic():
            tenure.lock_transaction(django.db.connection, "account:7")
            django_account.objects.create(id=7, balance=0)
        django_account.objects.get(id=7)
        assert is_free(bank)


def test_an_early_commit_releases_the_lock_as_the_guide_warns(bank, engine):
    with orm.Session(engine) as session:
        tenure.lock_transaction(session, "account:7")
        session.commit()
        session.get(Account, 7).balance += 10
        assert session.in_transaction()
        assert is_free(bank)
