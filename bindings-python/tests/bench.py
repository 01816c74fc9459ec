"""Tenure beside redis-py's `Lock` and python-redis-lock: `bench.py REDIS_URL [ROUNDS SECONDS]`.

Prints Markdown. `TENURE_DELAYED_PORT` is the port of a relay that delays requests to that server.
"""

import asyncio
import multiprocessing
import os
import platform
import statistics
import sys
import time
import uuid
from functools import partial
from importlib.metadata import version
from urllib.parse import urlsplit

import redis
import redis.asyncio
import redis_lock

import tenure

PROCESSES, TTL = 8, 30
OURS = "Tenure"
OURS_NEW, OURS_ASYNC = "Tenure, a new lock for each block", "Tenure, asyncio"
PEERS = (
    f"redis-py {version('redis')} `Lock`",
    f"python-redis-lock {version('python-redis-lock')}",
)
PEER_NEW, PEER_ASYNC = "redis-py, a new lock for each block", "redis-py, asyncio"
COMPARISONS = (
    ("One lock", OURS, PEERS[0]),
    ("A new lock for each block", OURS_NEW, PEER_NEW),
    ("One lock, in asyncio", OURS_ASYNC, PEER_ASYNC),
)
PAIR_ROUNDS, PAIR_SECONDS = 15, 0.3


def in_a_thread(lock):
    def take_turns(end):
        grants = []
        while time.monotonic() < end:
            with lock:
                grants.append(time.monotonic())
        return grants

    return take_turns


def with_new_locks(new_lock):
    def take_turns(end):
        grants = []
        while time.monotonic() < end:
            with new_lock():
                grants.append(time.monotonic())
        return grants

    return take_turns


def in_a_task(lock):
    # One loop for all calls, because redis-py's connections belong to it.
    loop = asyncio.new_event_loop()

    async def take_turns(end):
        grants = []
        while time.monotonic() < end:
            async with lock:
                grants.append(time.monotonic())
        return grants

    return lambda end: loop.run_until_complete(take_turns(end))


# Each connects, and returns a function that takes turns until a time and lists its grants.
CONTENDERS = {
    OURS: lambda url, name: in_a_thread(tenure.connect(url).lock(name, ttl=TTL)),
    "Tenure, fair queue": lambda url, name: in_a_thread(
        tenure.connect(f"{url}?queue=fair").lock(name, ttl=TTL)
    ),
    OURS_NEW: lambda url, name: with_new_locks(partial(tenure.connect(url).lock, name, ttl=TTL)),
    OURS_ASYNC: lambda url, name: in_a_task(tenure.connect(url).lock(name, ttl=TTL)),
    PEERS[0]: lambda url, name: in_a_thread(redis.from_url(url).lock(name, timeout=TTL)),
    PEER_NEW: lambda url, name: with_new_locks(partial(redis.from_url(url).lock, name, TTL)),
    PEER_ASYNC: lambda url, name: in_a_task(redis.asyncio.from_url(url).lock(name, timeout=TTL)),
    PEERS[1]: lambda url, name: in_a_thread(redis_lock.Lock(redis.from_url(url), name, TTL)),
}


def client(contender, url, name, seconds, start, results):
    take_turns = CONTENDERS[contender](url, name)
    take_turns(time.monotonic() + 0.05)
    start.wait(60)
    end = time.monotonic() + seconds
    results.put([granted for granted in take_turns(end) if granted < end])


def holders(contender, url, processes, seconds):
    """Return which process got each grant of one lock, in order."""
    context = multiprocessing.get_context("fork")
    start, results = context.Barrier(processes), context.Queue()
    arguments = (contender, url, f"bench-{uuid.uuid4()}", seconds, start, results)
    clients = [context.Process(target=client, args=arguments) for _ in range(processes)]
    for each in clients:
        each.start()
    grants = [(at, who) for who in range(processes) for at in results.get(timeout=seconds + 60)]
    for each in clients:
        each.join()
    return [who for _, who in sorted(grants)]


def ratio(value):
    return f"{value:.2f}" if value < 0.1 else f"{value:.1f}"


def ratio_of_pairs(ours, peer, url):
    """Return the median ratio of rounds in which the two take turns."""

    def pairs(contender):
        return len(holders(contender, url, 1, PAIR_SECONDS))

    return statistics.median(pairs(ours) / pairs(peer) for _ in range(PAIR_ROUNDS))


def main(url, rounds="5", seconds="1"):
    rounds, seconds = int(rounds), float(seconds)
    samples = {contender: ([], []) for contender in CONTENDERS}
    for _ in range(rounds):
        for contender, (pairs, hand_offs) in samples.items():
            pairs.append(len(holders(contender, url, 1, seconds)) / seconds)
            order = holders(contender, url, PROCESSES, seconds)
            hand_offs.append(sum(a != b for a, b in zip(order, order[1:])) / seconds)
    medians = {name: list(map(statistics.median, both)) for name, both in samples.items()}
    best = [max(medians[peer][column] for peer in PEERS) for column in (0, 1)]

    title = f"CPython {platform.python_version()}"
    print(f"| {title} | pairs/s | of the faster peer | hand-offs/s | of the faster peer |")
    print("|---|---|---|---|---|")
    for name, figures in medians.items():
        cells = [f"{figure:.0f} | {ratio(figure / peer)}" for figure, peer in zip(figures, best)]
        print(f"| {name} | {' | '.join(cells)} |")

    delayed = url.replace(f":{urlsplit(url).port}", f":{os.environ['TENURE_DELAYED_PORT']}")
    print("\n| Tenure's pairs/s, of redis-py's | on loopback | with 0.5 ms of delay |")
    print("|---|---|---|")
    for title, ours, peer in COMPARISONS:
        ratios = [ratio_of_pairs(ours, peer, each) for each in (url, delayed)]
        print(f"| {title} | {ratios[0]:.2f} | {ratios[1]:.2f} |")


if __name__ == "__main__":
    main(*sys.argv[1:])
