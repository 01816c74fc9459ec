"""The limit for names in a fenced transaction, and how much of a name an error quotes."""

import psycopg
import pytest

import tenure
from fenced_cases import ON_SERVERS, ON_SQLITE, case, received, refusal

MAX_NAME = 4096
MAX_MESSAGE = 500


@case(ON_SERVERS)
async def test_fenced_keeps_the_limit_for_names(client, memory, name):
    longest = name.ljust(MAX_NAME, "n")
    async with client.fenced(received(longest, 1)):
        pass

    too_long = longest + "n"
    for holder in received(too_long, 1), memory.lock(too_long), memory.multi_lock([name, too_long]):
        error = await refusal(client, holder, tenure.InvalidArgument, f"{name}n.*4096 bytes")
        assert len(str(error)) < MAX_MESSAGE


@case(ON_SQLITE)
async def test_the_fences_of_sqlite_have_no_limit(client, name):
    async with client.fenced(received(name.ljust(MAX_NAME + 1, "n"), 1)):
        pass


def test_an_error_quotes_only_the_start_of_a_name(memory, postgres, name):
    long = name.ljust(MAX_NAME, "n")

    def assert_is_short(kind, call):
        with pytest.raises(kind, match=name) as caught:
            call()
        assert len(str(caught.value)) < MAX_MESSAGE

    with tenure.connect(postgres.url) as store:
        assert_is_short(tenure.InvalidArgument, lambda: store.lock(long * 100).acquire())
    assert_is_short(tenure.InvalidArgument, lambda: memory.multi_lock([long, long]).acquire())
    assert_is_short(TypeError, lambda: memory.rwlock(long).read.fenced(None))

    with psycopg.connect(postgres.url) as holder, psycopg.connect(postgres.url) as rival:
        tenure.lock_transaction(holder, long)
        assert_is_short(tenure.Busy, lambda: tenure.lock_transaction(rival, long, blocking=False))
