"""The argument `database` of `explore_pauses`: its points, timelines and detection of blocking."""

import asyncio
import re
import threading

import django.db
import pytest
import sqlalchemy
from sqlalchemy import event, text
from sqlalchemy.ext.asyncio import create_async_engine

import tenure
from pauses_bank import ADD, NAME
from tenure.testing import checkpoint, explore_pauses, explore_pauses_async

SERVERS = ["postgres", "mysql", "sqlite"]
OWN_SQL = re.compile(r"tenure_|WITH given|txid_current|PRAGMA|SET TRANSACTION|SET SESSION|BEGIN")

# Points of a deposit with one statement.
AFTER_INSTALL = 3
IN_BLOCK = 6
AFTER_COMMIT = 8


def nothing(*arguments):
    pass


def timeline(bank, replay, work=None, **options):
    """Return the timeline of one schedule. The first check is that of the run without a pause."""
    verdicts = iter([True, False])
    options = {"check": lambda *_: next(verdicts), "replay": replay, **options}
    return str(bank.failure(work, "it returned False", **options))


def steps_of(side, message):
    return re.findall(rf"^  (?:tokens? [\d, ]+)? +{side} (.*)", message, re.MULTILINE)


@pytest.mark.parametrize("server", SERVERS)
def test_a_deposit_passes_in_the_same_schedules_on_every_server(bank_on, server, caplog):
    assert bank_on(server).explore() == (74, 20)
    assert "lease was lost" not in caplog.text


@pytest.mark.parametrize("server", SERVERS)
def test_an_early_read_is_found_and_replayed(bank_on, server):
    bank = bank_on(server)
    found = bank.failure(bank.read_early, "the balance is 10")
    replayed = bank.failure(bank.read_early, "the balance is 10", replay=found.replay)

    assert str(replayed) == str(found)
    assert not OWN_SQL.search(str(found))


@pytest.mark.parametrize("server", SERVERS)
def test_tenures_statements_are_steps(bank_on, server):
    bank = bank_on(server)
    message = timeline(bank, f"{AFTER_INSTALL}.9.unaware")

    assert steps_of("A", message)[:6] == [
        'acquires "account:7"',
        "installs token 1",
        "is paused at point 3: after it installs token 1",
        "resumes, unaware of its loss",
        "is rejected",
        'releases "account:7"',
    ]
    assert steps_of("B", message) == [
        'acquires "account:7"',
        "installs token 2",
        "is admitted",
        f"passes point 5: before {ADD}",
        f"passes point 6: after {ADD}",
        "commits",
        'releases "account:7"',
        "returns",
    ]


def test_a_retry_around_the_longer_form_pays_twice_only_if_it_checks_the_lease(bank_on):
    def deposit(store, use=nothing):
        for _ in range(2):
            try:
                with store.lock(NAME) as lease, lease.fenced(bank.engine) as db:
                    use(lease)
                    return db.execute(ADD)
            except (tenure.LeaseLost, tenure.StaleToken):
                continue

    def checks(store):
        return deposit(store, tenure.Lease.check)

    bank = bank_on()
    assert bank.explore(deposit).schedules > 0
    assert bank.failure(checks, "the balance is 30").replay.endswith(".aware")


def test_a_cache_that_is_written_after_the_commit_is_found(bank_on):
    def deposit(store):
        with store.lock(NAME).fenced(bank.engine) as db:
            balance = db.scalar(text(f"{ADD} RETURNING balance"))
        cache["balance"] = balance

    bank, cache = bank_on(), {}
    # A holder that is paused in its transaction blocks the rival, and then finishes first.
    found = bank.failure(deposit, "False", check=lambda *_: cache["balance"] == bank.read())
    assert f"A is paused at point {AFTER_COMMIT}: after it commits" in str(found)


def test_the_applications_own_commit_has_a_point(bank_on):
    def deposit(store):
        with store.lock(NAME), bank.engine.begin() as db:
            db.execute(ADD)

    bank = bank_on()
    steps = steps_of("A", timeline(bank, "3.1.unaware", deposit))
    assert steps[3:5] == ["commits", "is paused at point 3: after it commits"]


def test_the_hooks_are_removed_also_after_a_failure(bank_on):
    bank = bank_on()
    bank.failure(None, "returned False", check=lambda *_: False)

    assert not bank.engine.dispatch.before_cursor_execute
    assert not bank.engine.dispatch.after_cursor_execute
    assert "do_commit" not in vars(bank.engine.dialect)
    assert not [it for it in threading.enumerate() if it.name.startswith("tenure-testing-data")]
    bank.failure(None, "reached no checkpoint", database=None, setup=empty_fence(bank))


def empty_fence(bank):
    def reset():
        with bank.engine.begin() as db:
            db.execute(text("UPDATE accounts SET balance = 0; DELETE FROM tenure_v1_fence"))

    return reset


@pytest.mark.parametrize("size", [1, 2])
def test_a_small_pool_does_not_hang_it(bank_on, size):
    bank = bank_on(pool_size=size, max_overflow=0, pool_timeout=600)
    assert bank.explore(replay=f"{IN_BLOCK}.9.aware") == (1, 1)
    bank.failure(bank.read_early, "the balance is 10")


@pytest.mark.parametrize(
    ("server", "driver", "size"),
    [
        ("postgres", "asyncpg", 1),
        ("postgres", "psycopg", 2),
        ("mysql", "aiomysql", 2),
        ("sqlite", "aiosqlite", 2),
    ],
)
def test_a_task_is_blocked_by_the_other(bank_on, server, driver, size):
    async def main():
        async def deposit(store):
            async with store.lock(NAME).fenced(engine) as db:
                await db.execute(ADD)

        url = bank.database.url_for(driver)
        engine = create_async_engine(url, pool_size=size, max_overflow=0, pool_timeout=600)
        options = {"setup": bank.reset, "check": bank.matches, "replay": f"{IN_BLOCK}.9.aware"}
        try:
            return await explore_pauses_async(work=deposit, database=engine, **options)
        finally:
            await engine.dispose()

    bank = bank_on(server)
    assert asyncio.run(main()) == (1, 1)


@pytest.fixture
def with_django(bank_on):
    """Return a function that explores a deposit on one of Django's aliases."""

    def explore(server, alias, **options):
        def run(statement):
            with connection().cursor() as cursor:
                cursor.execute(statement)

        def deposit(store):
            with store.lock(NAME).fenced(connection()):
                run(ADD.text)

        def connection():
            return django.db.connections[alias]

        def reset():
            run("UPDATE accounts SET balance = 0")

        return bank_on(server).explore(deposit, setup=reset, database=connection(), **options)

    yield explore
    django.db.connections.close_all()


@pytest.mark.parametrize(
    ("server", "alias"), [("mysql", "mysql"), ("sqlite", "sqlite"), ("sqlite", "immediate")]
)
def test_django_is_blocked_on_the_other_servers(with_django, server, alias):
    assert with_django(server, alias, replay=f"{IN_BLOCK}.9.aware") == (1, 1)


@pytest.mark.parametrize("size", [1, 2])
def test_djangos_small_pool_does_not_hang_it(with_django, monkeypatch, size):
    connection = django.db.connections["default"]
    connection.close()
    pool = {"min_size": 1, "max_size": size, "timeout": 600}
    monkeypatch.setitem(connection.settings_dict["OPTIONS"], "pool", pool)
    try:
        assert with_django("postgres", "default", replay=f"{IN_BLOCK}.9.aware") == (1, 1)
    finally:
        connection.close()
        connection.close_pool()


def test_mysql_needs_no_privilege(bank_on, databases):
    root = databases["mysql"]
    bank = bank_on("mysql")
    for host in "localhost", "127.0.0.1":
        root.sql(f"CREATE USER IF NOT EXISTS 'explorer'@'{host}'")
        for table in "accounts", "tenure_v1_fence":
            root.sql(f"GRANT ALL ON {table} TO 'explorer'@'{host}'")

    bank.engine = sqlalchemy.create_engine(bank.engine.url.set(username="explorer"))
    assert bank.explore(replay=f"{IN_BLOCK}.9.aware") == (1, 1)


def test_a_received_token_waits_in_the_process_for_the_other_side(bank_on):
    def deposit(store):
        lease = store.lock("lock").acquire()
        with tenure.fenced(NAME, lease.token, bank.engine) as db:
            db.execute(ADD)
        lease.release()

    bank = bank_on()
    steps = steps_of("B", timeline(bank, f"{IN_BLOCK}.9.unaware", deposit))
    assert steps[1:4] == ["is blocked by A", "installs token 2", "is admitted"]


def test_is_blocked_and_blocked_after_see_what_the_database_does_not(bank_on):
    def deposit(store):
        with store.lock(NAME) as lease:
            if not mutex.acquire(blocking=False):
                is_waiting.set()
                mutex.acquire()
            try:
                with lease.fenced(bank.engine) as db:
                    db.execute(ADD)
            finally:
                is_waiting.clear()
                mutex.release()

    bank, mutex, is_waiting = bank_on(), threading.Lock(), threading.Event()
    assert bank.explore(deposit, replay="1.1.unaware", is_blocked=is_waiting.is_set) == (1, 1)
    assert bank.explore(deposit, replay="1.1.unaware", blocked_after=0.1) == (1, 1)
    assert bank.explore(replay=f"{IN_BLOCK}.9.aware", is_blocked=lambda: False) == (1, 1)


def test_own_hooks_keep_their_schedules_and_replays(bank_on):
    def is_blocked():
        query = "SELECT count(*) FROM pg_stat_activity WHERE cardinality(pg_blocking_pids(pid)) > 0"
        with bank.engine.connect() as db:
            return db.scalar(text(query)) > 0

    bank = bank_on()
    for when in "before", "after":
        event.listen(
            bank.engine,
            f"{when}_cursor_execute",
            lambda _, __, statement, *rest, when=when: checkpoint(f"{when} {statement}"),
        )

    options = {"database": None, "setup": empty_fence(bank), "is_blocked": is_blocked}
    assert bank.explore(**options) == (168, 80)
    assert bank.failure(bank.read_early, "the balance is 10", **options).replay == "1.2.unaware"

    message = timeline(bank, "4.1.unaware", **options)
    assert "A is paused at point 4: after the statement that installs token 1" in message
    assert "B installs token 2" in message
    assert not OWN_SQL.search(message)

    bank.failure(None, "must empty the fence's table", **{**options, "setup": bank.reset})


def test_work_on_another_engine_is_not_taken_for_a_test(bank_on):
    bank_on().failure(None, "no statement through the given database", database=bank_on().engine)


def test_an_unusable_database_is_refused(bank_on):
    def explore(database):
        explore_pauses(setup=nothing, work=nothing, check=nothing, database=database)

    engine = bank_on().engine
    with engine.connect() as connection, pytest.raises(TypeError, match="not Connection: with"):
        explore(connection)
    with pytest.raises(tenure.Unsupported, match="must be a file"):
        explore(sqlalchemy.create_engine("sqlite://"))
    with django.db.transaction.atomic(), pytest.raises(RuntimeError, match="TransactionTestCase"):
        explore(django.db.connection)

    options = {"setup": nothing, "work": nothing, "check": nothing}
    with pytest.raises(TypeError, match="test the function with explore_pauses"):
        asyncio.run(explore_pauses_async(**options, database=django.db.connection))

    engine.dialect.name = "oracle"
    with pytest.raises(tenure.Unsupported, match="PostgreSQL, MySQL or SQLite, not oracle"):
        explore(engine)
    django.db.connections.close_all()
