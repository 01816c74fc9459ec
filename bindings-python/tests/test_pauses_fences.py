"""With `database`, each schedule removes the rows of the fences that it uses, and no others."""

import psycopg
import pytest
from sqlalchemy import text

import tenure
from pauses_bank import ADD, NAME, READ, WRITE
from tenure.testing import checkpoint

LEFT_OVER = 900
ODD_NAME = b"\xff'; %s \\ :name $1 ?\n"


def leave_fences(bank, *names):
    for name in names:
        with tenure.fenced(name, LEFT_OVER, bank.engine):
            pass


def has_left_over(bank, name):
    try:
        with tenure.fenced(name, LEFT_OVER - 1, bank.engine):
            return False
    except tenure.StaleToken:
        return True


@pytest.mark.parametrize("server", ["postgres", "mysql", "sqlite"])
def test_only_the_rows_of_the_names_in_use_are_removed(bank_on, server):
    def work(store):
        with store.multi_lock(["first", ODD_NAME]).fenced(bank.engine) as db:
            db.execute(ADD)
        with store.semaphore("exports", 1).fenced(bank.engine):
            pass
        with tenure.fenced("received", 5, bank.engine):
            pass
        store.lock("only asked").locked()

    def rival(store):
        with store.multi_lock(["first", "rival's"]).fenced(bank.engine) as db:
            db.execute(ADD)

    bank = bank_on(server)
    used = ["first", ODD_NAME, "exports~slot~0", "received", "rival's"]
    others = ["other", "first2", "exports~slot~1", "only asked"]
    leave_fences(bank, *used, *others)

    # The rival comes to its own name while the work has a transaction open.
    assert bank.explore(work, rival=rival, replay="7.20.unaware") == (1, 1)
    assert [name for name in used + others if has_left_over(bank, name)] == others


@pytest.mark.parametrize("is_atomic", [True, False])
def test_tenure_admit_needs_a_transaction(bank_on, is_atomic):
    def deposit(store):
        lease = store.lock(NAME).acquire()
        with bank.engine.begin() as db:
            db.execute(
                text("SELECT tenure_admit(:name, :token)"), {"name": NAME, "token": lease.token}
            )
            db.execute(WRITE, {"balance": db.scalar(READ) + 10})

    bank = bank_on(isolation_level="READ COMMITTED" if is_atomic else "AUTOCOMMIT")
    leave_fences(bank_on(), NAME)
    if is_atomic:
        assert bank.explore(deposit).blocked > 0
    else:
        bank.failure(deposit, "the balance is 10")


def test_a_row_is_removed_before_the_lease_reaches_a_client_without_hooks(bank_on):
    def work(store):
        lease = store.lock(NAME).acquire()
        other.execute("SELECT tenure_admit(%s, %s)", [NAME, lease.token])
        checkpoint()
        store.lock("another").acquire()
        other.execute("SELECT tenure_admit(%s, %s)", [NAME, lease.token])

    bank, kinds = bank_on(), set()
    leave_fences(bank, NAME)
    with psycopg.connect(bank.database.url, autocommit=True) as other:
        bank.explore(work, check=lambda paused, _: kinds.add(paused.kind))

    # The later grant has not removed the row again, which has the rival's token.
    assert kinds == {"returned", "stale_token"}


def test_a_resource_with_another_name_is_left_to_setup(bank_on):
    def work(store):
        with store.lock(NAME) as lease, bank.engine.begin() as db:
            db.execute(text("SELECT tenure_admit('other', :token)"), {"token": lease.token})

    bank = bank_on()
    leave_fences(bank, "other")
    bank.failure(work, "setup must remove the fence's row of each resource that is not named")


def test_a_database_needs_no_table_of_tenures(bank_on):
    def work(store):
        with store.lock(NAME), bank.engine.connect() as db:
            db.execute(text("SELECT 1"))

    bank = bank_on(connect_args={"options": "-c search_path=pg_catalog"})
    assert bank.explore(work, setup=lambda: None, check=lambda *_: None) == (12, 0)
