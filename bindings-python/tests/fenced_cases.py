"""What the tables of cases for fenced transactions share."""

import functools
import threading

import pytest

from fenced_clients import CLIENTS

SHORT = 0.2

ON_POSTGRES = [name for name, (server, _) in CLIENTS.items() if server in ("postgres", "pgbouncer")]
ON_MYSQL = [name for name, (server, _) in CLIENTS.items() if server == "mysql"]
ON_SQLITE = [name for name, (server, _) in CLIENTS.items() if server == "sqlite"]


@pytest.fixture
def client(request, databases, name):
    server, create = CLIENTS[request.param]
    databases[server].add_counter(name)
    return create(databases[server])


def case(clients=tuple(CLIENTS)):
    """Make a coroutine function a test that runs on each of `clients`."""

    def decorate(function):
        @functools.wraps(function)
        def test(client, **fixtures):
            client.run(lambda: function(client, **fixtures))

        return pytest.mark.parametrize("client", clients, indirect=True)(test)

    return decorate


async def deposit(client, lease, **options):
    async with client.fenced(lease, **options) as db:
        await client.increment(db, lease.name)


async def refusal(client, lease, kind, match=None, **options):
    with pytest.raises(kind, match=match) as raised:
        async with client.fenced(lease, **options):
            pytest.fail("the block has run")
    return raised.value


class Paused:
    """A holder that stops inside its block, after its write."""

    def __init__(self, client, lease, **options):
        self.client = client
        self.has_written, self.may_resume = threading.Event(), threading.Event()
        self.job = client.start(self.run(lease, options))

    async def run(self, lease, options):
        async with self.client.fenced(lease, **options) as db:
            await self.client.increment(db, lease.name)
            self.has_written.set()
            await self.client.until(self.may_resume.is_set)

    async def __aenter__(self):
        await self.client.until(lambda: self.has_written.is_set() or self.job.done())
        return self

    async def __aexit__(self, *error):
        self.may_resume.set()
        await self.client.finish(self.job)
