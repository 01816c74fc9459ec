"""psycopg and PostgreSQL's advisory locks."""

import psycopg
from party import LOCK, MAY_WAIT, PLACE, READS, play

session = psycopg.connect(f"postgres://postgres@127.0.0.1:{PLACE}/postgres", autocommit=True)
SUFFIX = "_shared" if READS else ""


def take():
    if MAY_WAIT:
        session.execute(f"SELECT pg_advisory_lock{SUFFIX}(%s)", [int(LOCK)])
        return True
    return session.execute(f"SELECT pg_try_advisory_lock{SUFFIX}(%s)", [int(LOCK)]).fetchone()[0]


play(take, lambda: session.execute(f"SELECT pg_advisory_unlock{SUFFIX}(%s)", [int(LOCK)]))
