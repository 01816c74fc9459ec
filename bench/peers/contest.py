"""Eight threads take turns at one lock of a peer. Prints hand-offs (turns of another than the last) a second, the median
and the 99th percentile of their waits in microseconds, and the turns of the luckiest for each of the unluckiest."""

import os
import sys
import threading
import time

PEER, PORT = sys.argv[1], int(sys.argv[2])
CLIENTS, SECONDS = 8, 5


def redis_py():
    import redis

    lock = redis.Redis(port=PORT).lock("bench-peer", timeout=30)
    return lock.acquire, lock.release


def kazoo():
    from kazoo.client import KazooClient

    client = KazooClient(f"127.0.0.1:{PORT}")
    client.start()
    lock = client.Lock("/bench-peer")
    return lock.acquire, lock.release


def psycopg():
    import psycopg

    connection = psycopg.connect(f"host=127.0.0.1 port={PORT} user=postgres dbname=postgres", autocommit=True)
    return (
        lambda: connection.execute("SELECT pg_advisory_lock(8)"),
        lambda: connection.execute("SELECT pg_advisory_unlock(8)"),
    )


def take_turns(take, give, start, number):
    start.wait()
    end = time.monotonic() + SECONDS
    while (asked := time.monotonic()) < end:
        take()
        if (granted := time.monotonic()) < end:
            turns.append((number, granted - asked))
        give()


clients = [globals()[PEER]() for _ in range(CLIENTS)]
start = threading.Barrier(CLIENTS)
turns = []
threads = [threading.Thread(target=take_turns, args=(*client, start, number)) for number, client in enumerate(clients)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
every = sorted(wait for (last, _), (who, wait) in zip(turns, turns[1:]) if who != last)
counts = [sum(who == number for who, _ in turns) for number in range(CLIENTS)]
at = lambda part: every[len(every) * part // 100] * 1e6
print(len(every) / SECONDS, at(50), at(99), max(counts) / max(min(counts), 1), flush=True)
# Some clients have threads that would go on.
os._exit(0)
