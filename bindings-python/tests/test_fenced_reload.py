"""The objects of an `AsyncSession` in and after a fenced block."""

import pytest
from sqlalchemy import ForeignKey, String, bindparam, event, func, orm, select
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
    figure: orm.Mapped[int] = orm.query_expression()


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


class Team(Base):
    __tablename__ = "reload_teams"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    motto: orm.Mapped[str] = orm.mapped_column(String(20), deferred=True)
    members: orm.Mapped[list["Member"]] = orm.relationship(
        order_by="Member.id", lazy="selectin", back_populates="team"
    )


class Member(Base):
    __tablename__ = "reload_members"
    __mapper_args__ = {"polymorphic_on": "kind", "polymorphic_identity": "member"}  # noqa: RUF012
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    team_id: orm.Mapped[int] = orm.mapped_column(ForeignKey(Team.id))
    kind: orm.Mapped[str] = orm.mapped_column(String(20))
    team: orm.Mapped[Team] = orm.relationship(back_populates="members")


class Captain(Member):
    __tablename__ = "reload_captains"
    __mapper_args__ = {"polymorphic_identity": "captain"}  # noqa: RUF012
    id: orm.Mapped[int] = orm.mapped_column(ForeignKey(Member.id), primary_key=True)
    wins: orm.Mapped[int]


async def new_session(client, **options):
    """Return a session on new tables, in which the first user has an order with one line.

    The first of two teams has two members.
    """
    async with client.engine.begin() as db:
        await db.run_sync(Base.metadata.drop_all)
        await db.run_sync(Base.metadata.create_all)
        users = [{"id": number, "credit": 0} for number in range(1, USERS + 1)]
        await db.execute(User.__table__.insert(), users)
        await client.sql(db, "INSERT INTO reload_orders VALUES (1, 1)")
        await client.sql(db, "INSERT INTO reload_lines VALUES (1, 1, 1)")
        await client.sql(db, "INSERT INTO reload_teams VALUES (1, 'first'), (2, 'second')")
        await client.sql(db, "INSERT INTO reload_members VALUES (1, 1, 'member'), (2, 1, 'member')")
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


def ids(objects):
    return [each.id for each in objects]


ODD_MEMBER = Member.id % 2 == 1
FILTERS = {
    "selectin": lambda limit: [orm.selectinload(User.orders.and_(Order.id < limit))],
    "joined": lambda limit: [orm.joinedload(User.orders.and_(Order.id.in_(range(limit))))],
    "subquery": lambda limit: [orm.subqueryload(User.orders.and_(Order.id < limit))],
    "criteria": lambda limit: [
        orm.selectinload(User.orders),
        orm.with_loader_criteria(Order, Order.id < limit),
    ],
    "lambda": lambda limit: [
        orm.selectinload(User.orders),
        orm.with_loader_criteria(Order, lambda order: order.id < limit),
    ],
}


@pytest.mark.parametrize("kind", FILTERS)
@case(ASYNC_SESSIONS)
async def test_each_object_keeps_its_own_filter(client, memory, name, kind):
    async with await new_session(client) as session:
        client.database.sql("INSERT INTO reload_orders VALUES (11, 1), (12, 2), (21, 2)")
        first = await session.get(User, 1, options=FILTERS[kind](10))
        second = await session.get(User, 2, options=FILTERS[kind](20))
        await session.commit()
        client.database.sql("INSERT INTO reload_orders VALUES (2, 1), (13, 2)")

        for _ in range(2):
            async with memory.lock(name).fenced(session):
                assert (ids(first.orders), ids(second.orders)) == ([1, 2], [12, 13])


@pytest.mark.parametrize("kind", FILTERS)
@case(["session-aiosqlite"])
async def test_objects_that_were_loaded_alike_share_their_queries(client, memory, name, kind):
    async with await new_session(client) as session:
        numbers = range(1, USERS + 1)
        users = [await session.get(User, it, options=FILTERS[kind](10)) for it in numbers]
        await session.commit()

        queries = record_queries(client)
        async with memory.lock(name).fenced(session):
            # The columns of two classes, and the original load.
            assert len(queries) == (3 if kind == "joined" else 4)
            assert ids(users[0].orders) == [1]


@case(ASYNC_SESSIONS)
async def test_a_nested_filter_and_an_expression_are_applied_again(client, memory, name):
    async with await new_session(client) as session:
        lines = orm.selectinload(User.orders).selectinload(Order.lines.and_(Line.items < 5))
        figure = orm.with_expression(User.figure, User.credit + 100)
        user = await session.get(User, 1, options=[lines, figure])
        await session.commit()
        client.database.sql("UPDATE reload_users SET credit = 5")
        client.database.sql("INSERT INTO reload_lines VALUES (1, 2, 2), (1, 3, 9)")

        async with memory.lock(name).fenced(session):
            assert sorted(line.items for line in user.orders[0].lines) == [1, 2]
            assert user.figure == 105


@case(["session-asyncpg"])
async def test_a_filter_outlasts_the_load_of_another_object(client, memory, name):
    async with await new_session(client) as session:
        team = await session.get(Team, 1, options=[orm.selectinload(Team.members.and_(ODD_MEMBER))])
        member = await session.get(Member, 2, options=[orm.joinedload(Member.team)])
        await session.commit()

        async with memory.lock(name).fenced(session):
            assert ids(member.team.members) == ids(team.members) == [1]


@case(["session-asyncpg"])
async def test_options_for_another_class_of_the_query_are_left_out(client, memory, name):
    async with await new_session(client) as session:
        options = [*FILTERS["selectin"](10), orm.selectinload(Order.lines)]
        query = select(User, Order).join(User.orders).options(*options)
        user, order = (await session.execute(query)).one()
        await session.commit()
        client.database.sql("INSERT INTO reload_orders VALUES (2, 1), (11, 1)")

        async with memory.lock(name).fenced(session):
            assert (ids(user.orders), len(order.lines)) == ([1, 2], 1)


ALIAS = orm.aliased(Team)
JOINED = select(Team).join(Team.members).where(ODD_MEMBER)
NOT_REPEATABLE = {
    "contains_eager": JOINED.options(orm.contains_eager(Team.members)),
    "chain": JOINED.options(orm.contains_eager(Team.members).selectinload(Member.team)),
    "alias": select(ALIAS).options(orm.selectinload(ALIAS.members.and_(ODD_MEMBER))),
    "parameter": select(Team).options(
        orm.joinedload(Team.members.and_(Member.id == bindparam("member")))
    ),
}


@pytest.mark.parametrize("kind", NOT_REPEATABLE)
@case(["session-asyncpg"])
async def test_a_filter_that_cannot_be_repeated_is_not_widened(client, memory, name, kind):
    async with await new_session(client) as session:
        teams = await session.scalars(NOT_REPEATABLE[kind], {"member": 1})
        (team,) = [it for it in teams.unique() if it.id == 1]
        assert ids(team.members) == [1]
        await session.commit()

        async with memory.lock(name).fenced(session):
            assert "members" not in vars(team)


LATER_LOADS = {
    "refresh": lambda session, user: session.refresh(user, ["orders"]),
    "access": lambda session, user: session.run_sync(lambda _: user.orders),
    "query": lambda session, _: session.scalar(
        select(User).filter_by(id=1).options(orm.selectinload(User.orders))
    ),
}


@pytest.mark.parametrize("kind", LATER_LOADS)
@case(["session-asyncpg"])
async def test_a_relationship_that_was_loaded_later_gets_new_objects(client, memory, name, kind):
    async with await new_session(client) as session:
        user = await session.get(User, 1, options=[orm.with_loader_criteria(Order, Order.id < 10)])
        await LATER_LOADS[kind](session, user)
        await session.commit()
        client.database.sql("INSERT INTO reload_orders VALUES (2, 1), (11, 1)")

        async with memory.lock(name).fenced(session):
            assert ids(user.orders) == [1, 2]


@case(["session-asyncpg"])
async def test_a_filter_that_was_applied_later_is_not_widened(client, memory, name):
    async with await new_session(client) as session:
        client.database.sql("INSERT INTO reload_orders VALUES (2, 2), (11, 2)")
        whole, filtered = await session.get(User, 1), await session.get(User, 2)
        await session.refresh(whole, ["orders"])
        await session.scalar(select(User).filter_by(id=2).options(*FILTERS["selectin"](10)))
        assert ids(filtered.orders) == [2]
        await session.commit()

        async with memory.lock(name).fenced(session):
            assert ids(whole.orders) == [1]
            assert "orders" not in vars(filtered)


@pytest.mark.parametrize("figure", [func.max(Order.id), func.count(), func.rank().over()])
@case(["session-asyncpg"])
async def test_an_expression_that_needs_its_query_is_left_unloaded(client, memory, name, figure):
    async with await new_session(client) as session:
        query = select(User).join(User.orders).group_by(User.id)
        user = await session.scalar(query.options(orm.with_expression(User.figure, figure)))
        await session.commit()

        async with memory.lock(name).fenced(session):
            assert "figure" not in vars(user)


@case(ASYNC_SESSIONS)
async def test_a_new_target_has_the_columns_of_its_subclass(client, memory, name):
    async with await new_session(client) as session:
        members = orm.selectinload(Team.members).selectin_polymorphic([Captain])
        teams = [await session.get(Team, 1, options=[members]), await session.get(Team, 2)]
        await session.commit()
        client.database.sql("INSERT INTO reload_members VALUES (3, 1, 'captain')")
        client.database.sql("INSERT INTO reload_members VALUES (4, 2, 'captain')")
        client.database.sql("INSERT INTO reload_captains VALUES (3, 30), (4, 40)")

        async with memory.lock(name).fenced(session):
            assert [team.members[-1].wins for team in teams] == [30, 40]


@case(ASYNC_SESSIONS)
async def test_a_new_target_has_the_deferred_columns_of_the_old(client, memory, name):
    async with await new_session(client) as session:
        team = orm.joinedload(Member.team).undefer(Team.motto)
        member = await session.get(Member, 1, options=[team])
        await session.commit()
        client.database.sql("UPDATE reload_members SET team_id = 2")

        async with memory.lock(name).fenced(session):
            assert member.team.motto == "second"


def remove_first_user(client, session, how):
    def hide(execution):
        if execution.is_select:
            criteria = orm.with_loader_criteria(User, User.id != 1)
            execution.statement = execution.statement.options(criteria)

    if how == "hidden":
        event.listen(session.sync_session, "do_orm_execute", hide)
    else:
        for table in "lines", "orders", "users":
            client.database.sql(f"DELETE FROM reload_{table}")


@pytest.mark.parametrize("how", ["deleted", "hidden"])
@case(ASYNC_SESSIONS)
async def test_an_object_without_a_row_can_be_read_and_not_changed(client, memory, name, how):
    async with await new_session(client) as session:
        options = [orm.selectinload(User.orders), orm.undefer(User.notes)]
        user = await session.get(User, 1, options=options)
        await session.commit()
        remove_first_user(client, session, how)

        for _ in range(2):
            async with memory.lock(name).fenced(session):
                assert user.credit == 0
            assert (user.credit, user.notes, ids(user.orders)) == (0, "none", [1])

        with pytest.raises(orm.exc.StaleDataError):
            async with memory.lock(name).fenced(session):
                user.credit += 1


@case(["session-asyncpg"])
async def test_get_does_not_find_an_object_without_a_row(client, memory, name):
    async with await new_session(client) as session:
        user = await session.get(User, 1, options=[orm.selectinload(User.orders)])
        await session.commit()
        remove_first_user(client, session, "deleted")

        async with memory.lock(name).fenced(session):
            assert await session.get(User, 1) is None
        assert (user.credit, ids(user.orders)) == (0, [1])


@case(["session-asyncpg"])
async def test_an_object_whose_row_is_back_can_be_changed(client, memory, name):
    async with await new_session(client) as session:
        user = await session.get(User, 1)
        await session.commit()
        remove_first_user(client, session, "deleted")
        async with memory.lock(name).fenced(session):
            pass

        client.database.sql("INSERT INTO reload_users VALUES (1, 5, 'back')")
        async with memory.lock(name).fenced(session):
            user.credit += 1
    assert client.database.sql("SELECT credit FROM reload_users") == 6
