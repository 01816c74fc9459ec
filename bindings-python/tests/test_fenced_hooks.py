"""`lease.fenced` beside the hooks and binds of a SQLAlchemy session."""

import asyncio
import contextlib

import psycopg
import pytest
import sqlalchemy
from sqlalchemy import event, orm, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine


@pytest.fixture
def engine(postgres):
    engine = sqlalchemy.create_engine(postgres.url_for("psycopg"))
    yield engine
    engine.dispose()


def set_total(name):
    return text(f"UPDATE counters SET total = 5 WHERE name = '{name}'")


def swallow_an_error(session):
    with contextlib.suppress(sqlalchemy.exc.DBAPIError):
        session.execute(text("SELECT 1 / 0"))


def test_an_error_that_a_commit_hook_swallows_is_no_success(postgres, engine, holder, name):
    with orm.Session(engine) as session:
        with pytest.raises(RuntimeError, match="rolled back"), holder(1).fenced(session):
            session.execute(set_total(name))
            event.listen(session, "before_commit", swallow_an_error)
        assert session.scalar(text("SELECT 1")) == 1
    assert postgres.total(name) == 0


def test_the_same_holds_for_an_asynchronous_session(postgres, holder, name):
    async def write():
        engine = create_async_engine(postgres.url_for("asyncpg"), poolclass=sqlalchemy.NullPool)
        async with AsyncSession(engine) as session, holder(1).fenced(session):
            await session.execute(set_total(name))
            event.listen(session.sync_session, "before_commit", swallow_an_error)

    with pytest.raises(RuntimeError, match="rolled back"):
        asyncio.run(write())
    assert postgres.total(name) == 0


def test_a_hook_that_fails_after_the_commit_leaves_no_doubt(postgres, engine, holder, name):
    def publish(session):
        raise ConnectionRefusedError("the broker is down")

    sessions = orm.sessionmaker(engine)
    with pytest.raises(ConnectionRefusedError), holder(1).fenced(sessions) as session:
        session.execute(set_total(name))
        event.listen(session, "after_commit", publish)
    assert postgres.total(name) == 5


@pytest.mark.parametrize("level", [None, "serializable"])
def test_a_hook_can_send_the_first_query(engine, holder, level):
    sessions = orm.sessionmaker(engine.execution_options(isolation_level="REPEATABLE READ"))

    @event.listens_for(sessions, "after_begin")
    def set_tenant(session, transaction, connection):
        connection.execute(text("SELECT set_config('app.tenant', 'seven', true)"))

    with holder(1).fenced(sessions, isolation_level=level) as session:
        assert session.scalar(text("SHOW app.tenant")) == "seven"
        assert session.scalar(text("SHOW transaction_isolation")) == (level or "repeatable read")
    with engine.connect() as connection:
        assert connection.scalar(text("SHOW transaction_isolation")) == "read committed"


def test_a_session_cannot_write_through_a_second_bind(postgres, engine, holder, name):
    table = sqlalchemy.Table("counters", sqlalchemy.MetaData(), autoload_with=engine)
    binds = {table: engine.execution_options(isolation_level="AUTOCOMMIT")}

    sessions = orm.sessionmaker(engine, binds=binds)
    with pytest.raises(RuntimeError, match="second connection"), holder(1).fenced(sessions) as db:
        db.execute(table.update().where(table.c.name == name).values(total=5))
    assert postgres.total(name) == 0

    with pytest.raises(TypeError, match="bind=engine"):
        holder(1).fenced(orm.sessionmaker(binds=binds))


def test_a_call_without_a_block_warns(engine, holder):
    lease = holder(1)
    with pytest.warns(RuntimeWarning, match="fenced nothing"):
        lease.fenced(engine)


def test_a_pipeline_is_named_as_the_cause(postgres, holder):
    with psycopg.connect(postgres.url) as connection, connection.pipeline():
        block = holder(1).fenced(connection)
        with pytest.raises(RuntimeError, match="pipeline mode"), block:
            pytest.fail("the block has run")


def test_nesting_is_seen_through_another_name_for_the_local_host(postgres, engine, holder):
    lease = holder(1)
    by_name = psycopg.connect(postgres.url, host="localhost", hostaddr="127.0.0.1")
    with by_name, lease.fenced(engine):
        nested = lease.fenced(by_name, timeout=0)
        with pytest.raises(RuntimeError, match="cannot be nested"), nested:
            pytest.fail("the block has run")


@pytest.mark.parametrize(
    ("version", "is_old"), [("2.0.9", True), ("2.0.37", True), ("2.0.38", False)]
)
def test_a_missing_event_names_the_minimum_version(engine, holder, monkeypatch, version, is_old):
    def listen(*_, **__):
        raise sqlalchemy.exc.InvalidRequestError("No such event 'commit'")

    message = "needs SQLAlchemy 2.0.38" if is_old else "No such event"
    with engine.connect() as connection:
        monkeypatch.setattr(sqlalchemy, "__version__", version)
        monkeypatch.setattr(event, "listen", listen)
        refused = pytest.raises(sqlalchemy.exc.InvalidRequestError, match=message)
        with refused, holder(1).fenced(connection):
            pytest.fail("the block has run")
