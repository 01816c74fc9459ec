"""Who holds a lock."""

import asyncio
import os
import socket
from datetime import datetime, timedelta, timezone

from support import eventually, is_free


def test_status_names_a_holder_that_opted_in(store, name):
    assert not store.status(name).held
    with store.lock(name, label="nightly backup") as lease:
        eventually(lambda: store.status(name).holders[0].label)
        (holder,) = asyncio.run(store.status_async(name)).holders
    assert (holder.token, holder.label) == (lease.token, "nightly backup")
    assert (holder.host, holder.pid) == (socket.gethostname(), os.getpid())
    assert abs(datetime.now(timezone.utc) - holder.since) < timedelta(minutes=5)


def test_list_yields_the_held_locks_with_a_prefix(store, name):
    async def names():
        return {status.name async for status in store.list_async(name + ":")}

    with store.multi_lock([name + ":a", name + ":b", name]):
        expected = {name + ":a", name + ":b"}
        assert {status.name for status in store.list(name + ":")} == expected
        assert asyncio.run(names()) == expected


def test_break_frees_only_the_grant_with_that_token(redis_store, name):
    lease = redis_store.lock(name).acquire()
    assert not redis_store.break_lock(name, lease.token + 1)
    assert not is_free(redis_store, name)
    assert asyncio.run(redis_store.break_lock_async(name, lease.token))
    assert is_free(redis_store, name)
    lease.release()


def test_application_data_is_named_and_not_broken(redis_store, redis_client, name):
    redis_client.set(name, "ab" * 16 + ":7")
    assert not redis_store.break_lock(name, 7)
    assert redis_client.exists(name)
    (warning,) = redis_store.status(name).warnings
    assert f'the key "{name}" never expires' in warning
