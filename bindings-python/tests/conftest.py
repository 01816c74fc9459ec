"""`cargo xtask test python` runs these tests, and provides the command and the databases."""

import contextlib
import uuid

import pytest
import redis

import tenure
from databases import bank, databases, django_account, holder, postgres  # noqa: F401 - fixtures
from django_bank import till  # noqa: F401 - a fixture
from fenced_cases import client, relay  # noqa: F401 - fixtures
from pauses_bank import bank_on  # noqa: F401 - a fixture
from support import PASSWORD, Redis, provided


def pytest_terminal_summary(terminalreporter):
    """List the failures and totals in the format of Rust's tests, which `cargo xtask` reads."""
    stats, write = terminalreporter.stats, terminalreporter.write_line
    failures = stats.get("failed", []) + stats.get("error", [])
    if failures:
        write("\nfailures:")
    for report in failures:
        write(f"\n---- {report.nodeid} ----")
        # The whole chain, since a timeout during clean-up can replace a failed assertion.
        for _, crash, _ in getattr(report.longrepr, "chain", []):
            write(f"Error: {crash.message if crash else 'unknown'}")
    result, passed = "FAILED" if failures else "ok", len(stats.get("passed", []))
    write(f"\ntest result: {result}. {passed} passed; {len(failures)} failed;")


@pytest.fixture(scope="session")
def command():
    return provided("TENURE_TEST_COMMAND")


@pytest.fixture(scope="session")
def postgres_url():
    url = provided("TENURE_TEST_POSTGRES_URL")
    tenure.init(url)
    return url


@pytest.fixture(scope="session")
def redis_server(tmp_path_factory):
    server = Redis(tmp_path_factory.mktemp("redis"))
    yield server
    server.stop()


@pytest.fixture
def redis_url(redis_server):
    return redis_server.url


@pytest.fixture
def redis_client(redis_server):
    with redis.Redis("127.0.0.1", redis_server.port, password=PASSWORD) as connection:
        yield connection


@pytest.fixture
def redis_store(redis_url):
    return tenure.connect(redis_url)


@pytest.fixture
def redlock_url(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        hosts = []
        for _ in range(3):
            server = Redis(tmp_path_factory.mktemp("redlock"))
            stack.callback(server.stop)
            hosts.append(f"127.0.0.1:{server.port}")
        yield f"redlock://:{PASSWORD}@{','.join(hosts)}"


@pytest.fixture
def folder_url(tmp_path):
    return str(tmp_path / "locks")


@pytest.fixture(params=["folder", "redis", "postgres"])
def address(request):
    return request.getfixturevalue(f"{request.param}_url")


@pytest.fixture
def store(address):
    return tenure.connect(address)


@pytest.fixture
def name():
    return f"test-{uuid.uuid4()}"


@pytest.fixture
def memory(name):
    return tenure.connect(f"memory://{name}")
