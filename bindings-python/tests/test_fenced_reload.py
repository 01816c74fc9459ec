"""The objects of an `AsyncSession` in and after a fenced block."""

import pytest
from sqlalchemy import ForeignKey, String, event, orm, select
from sqlalchemy.ext.asyncio import AsyncSession

import tenure
from fenced_cases import Paused, case

ASYNC_SESSIONS = ["session-asyncpg", "session-aiomysql", "session-aiosqlite"]
USERS = 200


class Base(orm.DeclarativeBase):
    pass


class User(Base):
    __tablename__ = "reload_users"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    credit: orm.Mapped[int]
    notes: orm.Mapped[str] = orm.mapped_column(String(20), default="none", deferred=True)
    orders: orm.Mapped[list["Order"]] = orm.relationship(order_by="Order.id")


class Order(Base):
    __tablename__ = "reload_orders"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    user_id: orm.Mapped[int] = orm.mapped_column(ForeignKey(User.id))
    lines: orm.Mapped[list["Line"]] = orm.relationship(lazy="raise")


class Line(Base):
    __tablename__ = "reload_lines"
    order_id: orm.Mapped[int] = orm.mapped_column(ForeignKey(Order.id), primary_key=True)
    number: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    items: orm.Mapped[int]


async def new_session(client, **options):
    """Return a session on new tables, in which the first user has an order with one line."""
    async with client.engine.begin() as db:
        await db.run_sync(Base.metadata.drop_all)
        await db.run_sync(Base.metadata.create_all)
        users = [{"id": number, "credit": 0} for number in range(1, USERS + 1)]
        await db.execute(User.__table__.insert(), users)
        await client.sql(db, "INSERT INTO reload_orders VALUES (1, 1)")
        await client.sql(db, "INSERT INTO reload_lines VALUES (1, 1, 1)")
    return AsyncSession(client.engine, expire_on_commit=False, **options)


def record_queries(client):
    queries = []

    @event.listens_for(client.engine.sync_engine, "before_cursor_execute")
    def record(connection, cursor, statement, *_):
        if "reload_" in statement:
            queries.append(statement)

    return queries


@case(ASYNC_SESSIONS)
async def test_objects_are_reloaded_with_one_query_and_a_deleted_row_is_no_error(
    client, memory, name
):
    async with await new_session(client) as session:
        *users, gone = await session.scalars(select(User).order_by(User.id))
        await session.commit()
        client.database.sql("UPDATE reload_users SET credit = 5")
        client.database.sql(f"DELETE FROM reload_users WHERE id = {USERS}")

        queries = record_queries(client)
        async with memory.lock(name).fenced(session):
            assert len(queries) == 1
            assert gone.id == USERS
            assert await session.get(User, USERS) is None
            users[0].credit += 1

        assert [user.credit for user in users] == [6] + [5] * (USERS - 2)
    assert client.database.sql("SELECT credit FROM reload_users WHERE id = 1") == 6


@case(ASYNC_SESSIONS)
async def test_what_was_loaded_is_loaded_again_and_nothing_else(client, memory, name):
    async with await new_session(client) as session:
        options = [orm.selectinload(User.orders).selectinload(Order.lines), orm.undefer(User.notes)]
        user = await session.get(User, 1, options=options)
        other = await session.get(User, 2)
        await session.commit()

        client.database.sql("UPDATE reload_users SET notes = 'new'")
        client.database.sql("UPDATE reload_lines SET items = 7")
        client.database.sql("INSERT INTO reload_orders VALUES (2, 1), (3, 2)")
        client.database.sql("INSERT INTO reload_lines VALUES (2, 1, 8)")
        async with memory.lock(name).fenced(session):
            pass

        assert [[line.items for line in order.lines] for order in user.orders] == [[7], [8]]
        assert user.notes == "new"
        assert "orders" not in vars(other)


@case(["session-asyncpg"])
async def test_relationships_outlast_a_check_that_is_rolled_back(client, holder):
    async with await new_session(client) as session:
        user = await session.get(User, 1, options=[orm.selectinload(User.orders)])
        await session.commit()
        rollbacks = []
        event.listen(session.sync_session, "after_rollback", rollbacks.append)

        async def count_orders():
            async with holder(2).fenced(session):
                return len(user.orders)

        async with Paused(client, holder(1)):
            call = client.start(count_orders())
            await client.until(lambda: rollbacks)
        assert await call == 1


@case(["session-asyncpg"])
async def test_more_objects_than_a_statement_has_parameters(client, name):
    async with await new_session(client) as session:
        client.database.sql("INSERT INTO reload_lines SELECT 1, generate_series(2, 17000), 1")
        lines = list(await session.scalars(select(Line)))
        await session.commit()
        client.database.sql("UPDATE reload_lines SET items = 2")

        async with tenure.fenced(name, 1, session):
            assert {line.items for line in lines} == {2}


@case(["session-asyncpg"])
async def test_an_object_of_another_bind_is_left_alone(client, memory, name):
    async with await new_session(client, binds={User: client.new_engine()}) as session:
        user = await session.get(User, 1)
        await session.commit()

        async with memory.lock(name).fenced(session):
            with pytest.raises(RuntimeError, match="second connection"):
                await session.get(User, 2)
        assert user.credit == 0
