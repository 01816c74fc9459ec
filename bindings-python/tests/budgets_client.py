"""The psycopg client whose round trips `cargo xtask budgets` counts: budgets_client.py URL

xtask/src/budgets/counts/client.rs describes the commands that it reads.
"""

import sys

import psycopg

import tenure

with psycopg.connect(sys.argv[1], autocommit=True, prepare_threshold=None) as connection:
    print("done", flush=True)
    for command in sys.stdin:
        is_locked = {"transaction": False, "locked": True}[command.strip()]
        with connection.transaction():
            if is_locked:
                tenure.lock_transaction(connection, "counted")
            connection.execute("UPDATE counter SET total = total + 1")
        print("done", flush=True)
