"""A Python holder for python_test.go. It takes a database's URL and a lock's name.

Each line of its input is a verb and a token, for which it increments the counter in a fenced
transaction. `hurry` gives up soon, and `pause` waits in the block for another line.
"""

import sys
import uuid

import sqlalchemy

import tenure

DRIVERS = {"postgres": "postgresql+psycopg", "mysql": "mysql+pymysql"}


def engine_for(url: str) -> sqlalchemy.Engine:
    scheme, rest = url.split("://")
    if scheme == "sqlite":
        return sqlalchemy.create_engine(f"sqlite:///{rest}")
    return sqlalchemy.create_engine(f"{DRIVERS[scheme]}://{rest}")


def deposit(engine: sqlalchemy.Engine, name: str, verb: str, token: int) -> None:
    lock = tenure.connect(f"memory://{uuid.uuid4()}").lock(name, ttl=3600)
    for _ in range(token - 1):
        with lock:
            pass

    with lock.fenced(engine, timeout=0.2 if verb == "hurry" else None) as db:
        total = db.execute(sqlalchemy.text("SELECT total FROM counters")).scalar()
        db.execute(sqlalchemy.text("UPDATE counters SET total = :total"), {"total": total + 1})
        if verb == "pause":
            print("paused", flush=True)
            sys.stdin.readline()


def main(url: str, name: str) -> None:
    engine = engine_for(url)
    while line := sys.stdin.readline():
        verb, token = line.split()
        try:
            deposit(engine, name, verb, int(token))
        except (tenure.StaleToken, tenure.FenceTimeout) as error:
            print(type(error).__name__, flush=True)
        else:
            print("committed", flush=True)


main(*sys.argv[1:])
