"""Runs the Python examples of the repository's README, on Redis and PostgreSQL."""

import re
from pathlib import Path

import psycopg
import pytest
import sqlalchemy

import tenure
from support import is_free

README = (Path(__file__).parents[2] / "README.md").read_text()
LOCK, FENCE = re.findall(r"^```python\n(.*?)^```", README, re.MULTILINE | re.DOTALL)
REDIS = "redis://127.0.0.1:6379"
POSTGRES = "postgres://app@127.0.0.1:5432/app"


def run(example, replacements):
    for old, new in replacements.items():
        assert old in example, f"the example has no {old!r}"
        example = example.replace(old, new)

    names = {}
    try:
        exec(example, names)
    finally:
        if "store" in names:
            names["store"].close()


@pytest.fixture
def empty_database(postgres_url, name):
    """The address of a new database, which does not have Tenure's tables."""
    with psycopg.connect(postgres_url, autocommit=True) as admin:
        admin.execute(f'CREATE DATABASE "{name}"')
    return sqlalchemy.make_url(postgres_url).set(database=name).render_as_string(False)


def test_the_lock_is_acquired_and_released(redis_url, redis_store, capsys):
    run(LOCK, {REDIS: redis_url})

    assert re.fullmatch(r"working with token \d+\n", capsys.readouterr().out)
    assert is_free(redis_store, "nightly")


def test_the_work_stops_at_its_signal(redis_url):
    # A time limit gives the same signal as failed renewals: here after 1 s, with a minute to stop.
    limited = {"ttl=30": "ttl=600, grace=60, at_most=61", "range(20)": "range(600)"}
    with pytest.raises(SystemExit, match="told to stop"):
        run(LOCK, {REDIS: redis_url, **limited})


def test_the_fence_admits_each_holder_until_it_has_seen_a_later_one(empty_database):
    run(FENCE, {POSTGRES: empty_database})
    run(FENCE, {POSTGRES: empty_database})

    with psycopg.connect(empty_database, autocommit=True) as db:
        db.execute("SELECT tenure_install('account:7', %s)", [2**62])
        with pytest.raises(tenure.StaleToken):
            run(FENCE, {POSTGRES: empty_database})

        assert db.execute("SELECT balance FROM accounts").fetchall() == [(20,)]
