"""Runs replicas of `examples/python/scheduler.py` on Redis.

Their job is a request to the test, which decides how it ends.
"""

import contextlib
import socket
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

import pytest
import redis

import tenure
from support import ENDS_WITH_PARENT, TIMEOUT, eventually, free_port, is_free

EXAMPLE = Path(__file__).parents[2] / "examples/python/scheduler.py"

# A period from 1970 to 2033, then to 2096, so that none ends during a test.
LONG_PERIOD = 2_000_000_000
# A retry that never comes during a test, and one that comes at once.
NO_RETRY = 3600
QUICK_RETRY = 0.05


class Replica(NamedTuple):
    process: subprocess.Popen
    log: Path

    def printed(self, text: str) -> None:
        eventually(lambda: text in self.log.read_text())

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait(TIMEOUT) == 0, self.log.read_text()


class Run(NamedTuple):
    replica: Replica
    connection: socket.socket

    def end(self, status: int) -> None:
        self.connection.sendall(f"HTTP/1.1 {status} -\r\nContent-Length: 0\r\n\r\n".encode())


class Deployment(contextlib.ExitStack):
    """Replicas, their store, and the server that their job calls."""

    def __init__(self, folder: Path) -> None:
        super().__init__()
        self.folder = folder
        self.replicas: list[Replica] = []
        self.port = free_port()
        self.url = f"redis://127.0.0.1:{self.port}"
        self.reports = self.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.reports.settimeout(TIMEOUT)

    def start_redis(self) -> subprocess.Popen:
        """Start an empty server, always on the same port."""
        command = ["redis-server", "--bind", "127.0.0.1", "--port", str(self.port), "--save", ""]
        # Without these, clients wait for one TTL after a restart.
        command += ["--appendonly", "yes", "--appendfsync", "always"]
        server = self._start(command, cwd=tempfile.mkdtemp(dir=self.folder), stdout=subprocess.PIPE)
        assert any(b"Ready to accept connections" in line for line in server.stdout)
        return server

    def start(self, period: int = LONG_PERIOD, retry: float = NO_RETRY) -> Replica:
        number = len(self.replicas)
        settings = [
            f"TENURE_STORE={self.url}",
            f"REPORT_URL=http://127.0.0.1:{self.reports.getsockname()[1]}/{number}",
            f"PERIOD_SECONDS={period}",
            f"RETRY_SECONDS={retry}",
            "no_proxy=127.0.0.1",
        ]
        log = self.folder / f"replica-{number}.log"
        with log.open("w") as errors:
            process = self._start(["env", *settings, sys.executable, EXAMPLE], stderr=errors)

        replica = Replica(process, log)
        self.replicas.append(replica)
        replica.printed("scheduler started")
        return replica

    def next_run(self) -> Run:
        """Wait until a replica runs the job, which lasts until the test ends it."""
        connection = self.enter_context(self.reports.accept()[0])
        with connection.makefile() as request:
            _, path, _ = request.readline().split()
        return Run(self.replicas[int(path.removeprefix("/"))], connection)

    def assert_no_other_run(self) -> None:
        self.reports.setblocking(False)
        with pytest.raises(BlockingIOError):
            self.reports.accept()

    def _start(self, command: list, **options) -> subprocess.Popen:
        process = self.enter_context(subprocess.Popen([*ENDS_WITH_PARENT, *command], **options))
        self.callback(process.kill)
        return process


@pytest.fixture
def deployment(tmp_path):
    with Deployment(tmp_path) as deployment:
        yield deployment


def test_during_a_rolling_deployment_of_three_replicas_the_job_finishes_exactly_once(
    deployment: Deployment,
) -> None:
    deployment.start_redis()
    old = [deployment.start() for _ in range(3)]
    new = []
    run = deployment.next_run()

    # In the worst order, each step stops the replica that has just taken the job over.
    while old:
        new.append(deployment.start())
        leaving = run.replica if run.replica in old else old[0]
        leaving.stop()
        old.remove(leaving)
        if leaving == run.replica:
            run = deployment.next_run()

    run.end(200)
    for replica in new:
        if replica != run.replica:
            replica.printed("report: not due")
    for replica in new:
        replica.stop()
    deployment.assert_no_other_run()


def test_sigterm_ends_a_wait_and_releases_the_lock_of_a_running_job_without_recording_it(
    deployment: Deployment,
) -> None:
    deployment.start_redis()
    store = deployment.enter_context(tenure.connect(deployment.url))
    holder = deployment.start()
    deployment.next_run()
    waiter = deployment.start()
    with redis.Redis("127.0.0.1", deployment.port) as client:
        eventually(lambda: client.pubsub_channels("*report*"))  # It listens for a wake-up.
    waiter.stop()
    assert not is_free(store, "report")

    holder.stop()
    assert not store.status("report").held
    successor = deployment.start()
    assert deployment.next_run().replica == successor


def test_the_job_runs_again_in_each_period(deployment: Deployment) -> None:
    deployment.start_redis()
    replica = deployment.start(period=1)
    for _ in range(3):
        deployment.next_run().end(200)
    replica.stop()


def test_a_failed_job_is_retried_until_it_succeeds(deployment: Deployment) -> None:
    deployment.start_redis()
    replica = deployment.start(retry=QUICK_RETRY)
    deployment.next_run().end(500)
    replica.printed("report: failed")

    deployment.next_run().end(200)
    replica.printed("report: not due")
    replica.stop()
    deployment.assert_no_other_run()


def test_the_scheduler_outlasts_an_outage_of_the_store_at_start_up_and_later(
    deployment: Deployment,
) -> None:
    replica = deployment.start(retry=QUICK_RETRY)
    replica.printed("Unreachable")
    server = deployment.start_redis()
    deployment.next_run().end(200)
    replica.printed("report: not due")

    # The new server has no record, so the job is due again.
    server.kill()
    server.wait()
    deployment.start_redis()
    deployment.next_run().end(200)
    replica.stop()
