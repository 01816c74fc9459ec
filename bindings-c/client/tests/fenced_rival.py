"""Checks that an example's deposits are fenced against Python's, while its lock is being broken.

It takes the database's URL, which is also the lock store, and the example's command without its
count of deposits.
"""

import subprocess
import sys

import psycopg
import tenure

LOCK = "account:7"
DEPOSITS = 40
TIMEOUT = 300

# The trigger widens the gap between a block's read and its write.
SCHEMA = """
    DROP TABLE IF EXISTS accounts;
    DELETE FROM tenure_v1_fence;
    CREATE TABLE accounts AS SELECT 7 AS id, 0::bigint AS balance;
    CREATE OR REPLACE FUNCTION linger() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN PERFORM pg_sleep(0.02); RETURN NULL; END';
    CREATE TRIGGER linger BEFORE UPDATE ON accounts EXECUTE FUNCTION linger()"""


def balance(db: psycopg.Connection) -> int:
    return db.execute("SELECT balance FROM accounts").fetchone()[0]


def take_over(store: tenure.Store, db: psycopg.Connection) -> tuple[int, int]:
    """Break the example's lock in its block, deposit, and return how often each was done."""
    in_block = "SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    if not db.execute(in_block).fetchall():
        return 0, 0

    broken = sum(store.break_lock(LOCK, holder.token) for holder in store.status(LOCK).holders)
    with store.lock(LOCK, timeout=TIMEOUT).fenced(db):
        db.execute("UPDATE accounts SET balance = %s", [balance(db) + 10])
    return broken, 1


def check_race(store: tenure.Store, db: psycopg.Connection, example: list[str]) -> None:
    results = []
    command = ["timeout", str(TIMEOUT), *example, str(DEPOSITS)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        while process.poll() is None:
            results.append(take_over(store, db))
        told = process.stdout.read().splitlines()

    broken, own = (sum(column) for column in zip(*results))
    committed = told.count("committed")
    print(f"{committed} deposits of the example, {own} of the rival, and {broken} broken leases")
    assert len(told) == DEPOSITS, told
    assert committed > 0, told
    assert broken > 0
    assert balance(db) == 10 * (committed + own)


def check_stale(db: psycopg.Connection, example: list[str]) -> None:
    with tenure.fenced(LOCK, 2**62, db):
        before = balance(db)

    run = subprocess.run([*example, "1"], check=False, capture_output=True, text=True, timeout=TIMEOUT)
    assert run.returncode == 1, run
    assert run.stdout.startswith("not committed"), run
    assert str(2**62) in run.stdout, run
    assert balance(db) == before


def main(url: str, *example: str) -> None:
    tenure.init(url)
    with psycopg.connect(url, autocommit=True) as db:
        db.execute(SCHEMA)
        check_race(tenure.connect(url), db, list(example))
        check_stale(db, list(example))


main(*sys.argv[1:])
