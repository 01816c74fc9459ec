"""The warning of a wait that has lasted one TTL, with the default set-up of `logging`."""

from __future__ import annotations

import os
import subprocess
from typing import Any

import pytest

import tenure
from support import TIMEOUT, eventually, script

WARNING = "still waiting for the lock"

# Holds one lock, and then waits for the other service's.
SERVICE = """
    with store.lock(name + own, ttl=6):
        print("holding")
        input()
        store.lock(name + other, ttl=6).acquire()
"""

CROWD = """
    async def main():
        names = [f"{name}:{n % locks}" for n in range(10_000)]
        for each in set(names):
            await store.lock(each, ttl=3600).acquire_async()
        waits = [asyncio.ensure_future(store.lock(each, ttl=3).acquire_async()) for each in names]
        await asyncio.to_thread(input)
        # The last waits become overdue too.
        await asyncio.sleep(4)
        for wait in waits:
            wait.cancel()
    asyncio.run(main())
"""


def next_warning(process: Any) -> str:
    return next(line for line in process.stderr if WARNING in line)


@pytest.mark.parametrize("server", ["redis", "postgres"])
def test_two_services_that_wait_for_each_other_name_each_other(
    request: pytest.FixtureRequest, server: str, command: str, name: str
) -> None:
    url = request.getfixturevalue(f"{server}_url")
    first = script(SERVICE, url, name, "own, other = ':invoices', ':exports'")
    second = script(SERVICE, url, name, "own, other = ':exports', ':invoices'")
    with first as invoices, second as exports:
        for service in invoices, exports:
            assert service.stdout.readline() == "holding\n"
        for service in invoices, exports:
            print(file=service.stdin, flush=True)

        assert f"lock={name}:exports holder=pid {exports.pid} on " in next_warning(invoices)
        assert f"lock={name}:invoices holder=pid {invoices.pid} on " in next_warning(exports)
        listed = subprocess.check_output([command, "list", "--store", url, name], text=True)
        assert {str(invoices.pid), str(exports.pid)} <= set(listed.split())


@pytest.mark.parametrize(("locks", "warnings"), [(1, 1), (10_000, 10)])
def test_10000_waiters_log_a_few_lines(name: str, locks: int, warnings: int) -> None:
    with script(CROWD, f"memory://{name}", name, f"locks = {locks}") as process:
        for _ in range(warnings):
            next_warning(process)
        print(file=process.stdin, flush=True)
        errors = process.stderr.read()
        assert process.wait(TIMEOUT) == 0, errors
    assert WARNING not in errors


def test_a_waiting_writer_is_not_its_own_obstacle(postgres_url: str, name: str) -> None:
    writer = script("store.rwlock(name, ttl=3).write.acquire()", postgres_url, name)
    with tenure.connect(postgres_url) as store, store.rwlock(name).read, writer as process:
        assert "a writer is waiting" not in next_warning(process)


@pytest.mark.parametrize(
    "wait",
    [
        "store.lock(name, ttl=2)",
        "store.rwlock(name, ttl=2).read",
        "store.semaphore(name, 2, ttl=2)",
        "store.multi_lock([name[:-1], name], ttl=2)",
    ],
)
@pytest.mark.parametrize("scheme", ["postgres", "postgres+advisory"])
def test_each_kind_of_wait_warns_on_one_line(
    postgres_url: str, scheme: str, name: str, wait: str
) -> None:
    url = f"{scheme}://{postgres_url.partition('://')[2]}"
    hostile = "\n\x1b[2J\u2028\u202e"
    with tenure.connect(url) as store, store.lock(name + hostile, label=hostile + "end"):
        eventually(lambda: store.status(name + hostile).holders[0].label)
        with script(f"{wait}.acquire()", url, name + hostile) as process:
            line = next_warning(process)

    assert line.rstrip("\n").isprintable()
    assert f"lock={name}\\n\\x1b[2J\\xe2\\x80\\xa8\\xe2\\x80\\xae holder=pid {os.getpid()} " in line
    assert 'label "\\n\\u{1b}[2J\\u{2028}\\u{202e}end"' in line


def test_the_command_prints_only_its_own_line(command: str, folder_url: str, name: str) -> None:
    run = [command, "run", "-v", "--store", folder_url, "--ttl", "1s", "-w", "3s", name, "true"]
    with tenure.connect(folder_url).lock(name):
        errors = subprocess.run(run, capture_output=True, text=True, check=False).stderr
    assert f"pid {os.getpid()}" in errors
    assert WARNING not in errors
