"""`tenure.fenced`, which takes a name and a token instead of a lease."""

import os
import warnings

import psycopg
import pytest
from sqlalchemy import event

import tenure
from fenced_cases import BOTH_KINDS, SHORT, Paused, case, deposit, received, refusal
from tenure._fenced import holder as holders


@case()
async def test_a_received_token_shares_the_fence_of_its_lock(client, holder, name):
    await deposit(client, received(name, 2))
    await deposit(client, received(name, 2))
    await refusal(client, holder(1), tenure.StaleToken)

    await deposit(client, holder(3))
    await refusal(client, received(name.encode(), 2), tenure.StaleToken, "3 is installed")
    assert client.database.total(name) == 3


@case(BOTH_KINDS)
async def test_a_ticket_has_all_that_it_takes(client, memory, name):
    old = memory.lock(name).acquire().detach()
    await deposit(client, received(old.name, old.token))
    memory.release(old)

    await deposit(client, memory.lock(name))
    await refusal(client, received(old.name, old.token), tenure.StaleToken)
    assert client.database.total(name) == 2


@pytest.mark.parametrize(
    ("lock", "token", "kind"),
    [
        ("job", True, TypeError),
        ("job", "7", TypeError),
        ("job", 7.0, TypeError),
        ("job", None, TypeError),
        ("job", 0, tenure.InvalidArgument),
        ("job", -1, tenure.InvalidArgument),
        ("job", 2**63, tenure.InvalidArgument),
        ("job", 2**200, tenure.InvalidArgument),
        ("", 7, tenure.InvalidArgument),
        (7, 7, TypeError),
    ],
)
def test_a_bad_name_or_token_is_refused(postgres, lock, token, kind):
    with psycopg.connect(postgres.url) as connection, pytest.raises(kind, match=r"name|token"):
        tenure.fenced(lock, token, connection)


@case(BOTH_KINDS)
async def test_calls_for_one_name_wait_without_a_connection(client, name):
    async with Paused(client, received(name, 1)):
        calls = [client.start(deposit(client, received(name, 1))) for _ in range(20)]
        later = received(name, 2)
        waiting = refusal(client, later, tenure.FenceTimeout, "this name", timeout=SHORT)
        await client.finish(client.start(waiting))

        # The pool's other connection is free for another name.
        async with client.fenced(received(f"{name}-other", 1)):
            pass

    for call in calls:
        await client.finish(call)
    assert client.database.total(name) == 21


@case(["session-psycopg"])
async def test_each_call_installs_its_token_first(client, name):
    endings = []
    event.listen(client.engine, "commit", lambda _: endings.append("commit"))
    event.listen(client.engine, "rollback", lambda _: endings.append("rollback"))

    # This reference keeps the queue, as a waiting call would.
    waiting = holders.received_token(name.encode(), 1)
    await deposit(client, received(name, 1))
    await deposit(client, received(name, 2))
    del waiting
    assert endings == ["commit"] * 4


@case(BOTH_KINDS)
async def test_nesting_is_refused_also_with_a_lease_of_that_name(client, memory, holder, name):
    token, lease = received(name, 1), holder(1)
    with memory.multi_lock([f"a-{name}", name]).acquire() as both:
        for outer, inner in (token, token), (token, lease), (lease, token), (both, token):
            async with client.fenced(outer):
                await refusal(client, inner, RuntimeError, "cannot be nested", timeout=SHORT)

    async with client.fenced(lease):
        await refusal(client, holder(2), tenure.FenceTimeout, timeout=SHORT)
        async with client.fenced(received(f"{name}-other", 1)) as db:
            await client.increment(db, name)
    assert client.database.total(name) == 1


def test_a_child_that_is_forked_inside_a_block_waits_only_in_the_database(postgres, name):
    with psycopg.connect(postgres.url) as connection, tenure.fenced(name, 1, connection):
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", DeprecationWarning)  # The parent has threads.
            child = os.fork()

        if child == 0:
            try:
                with psycopg.connect(postgres.url) as own, tenure.fenced(name, 2, own, timeout=30):
                    own.execute("UPDATE counters SET total = 5 WHERE name = %s", [name])
            finally:
                os._exit(0)

    os.waitpid(child, 0)
    assert postgres.total(name) == 5
