"""Handing a lease to another process."""

import asyncio
import pickle
import subprocess

import pytest

import tenure
from support import eventually, is_free, output_of

HOUR = 3600


@pytest.mark.parametrize("server", ["redis_url", "postgres_url"])
def test_a_lease_outlasts_its_block_and_its_process(request, server, name):
    address = request.getfixturevalue(server)
    source = """
        with store.lock(name, ttl=600) as lease:
            print(lease.token, lease.detach().expose())
    """
    token, text = output_of(source, address, name)
    store, ticket = tenure.connect(address, lazy=True), tenure.Ticket(text)
    assert (ticket.name, ticket.token) == (name, int(token))
    assert HOUR / 2 < store.extend(text, HOUR) < HOUR
    assert not is_free(store, name)
    assert store.release(ticket)
    with store.lock(name, blocking=False):
        assert not store.release(ticket)
        with pytest.raises(tenure.LeaseLost) as ended:
            store.extend(ticket)
    assert ended.value.reason == "gone"


def test_a_detached_lease_has_ended_here_without_a_loss(memory):
    lock, losses = memory.lock("job", ttl=HOUR), []
    with pytest.raises(KeyError), lock as lease:
        lease.on_lost(losses.append)
        ticket = lease.detach()
        assert (lease.held, lease.should_stop, lock.owned()) == (False, True, False)
        for use in (lease.check, lease.detach):
            with pytest.raises(tenure.LeaseLost, match="detached"):
                use()
        assert not lease.release()
        raise KeyError
    assert memory.release(pickle.loads(pickle.dumps(ticket)))
    assert losses == []


def test_a_task_is_not_cancelled_by_its_own_detach(memory):
    async def main():
        async with memory.lock("job", ttl=HOUR) as lease:
            ticket = await lease.detach_async()
            assert await memory.extend_async(ticket) > HOUR / 2
            await asyncio.sleep(0.05)
        return await memory.release_async(ticket)

    assert asyncio.run(main())


def test_a_cancelled_detach_does_not_strand_the_lock(memory):
    async def main():
        async with memory.lock("job", ttl=HOUR) as lease:
            asyncio.get_running_loop().call_soon(asyncio.current_task().cancel)
            await lease.detach_async()

    with pytest.raises(asyncio.CancelledError):
        asyncio.run(main())
    eventually(lambda: is_free(memory, "job"))


def test_a_refused_lease_stays_held(memory, folder_url):
    acquires = {
        "does not support tickets": tenure.connect(folder_url).lock("job").acquire,
        "at_most": memory.lock("job", at_most=HOUR).acquire,
        "period": memory.lock("job", once_per=HOUR).acquire,
        "reader": memory.rwlock("job").read.acquire,
        "permit": memory.semaphore("job", 2).acquire,
        "several locks": memory.multi_lock(["job", "other"]).acquire,
        "leadership": memory.election("job").campaign("me").acquire,
    }
    for cause, acquire in acquires.items():
        with acquire() as lease:
            with pytest.raises(tenure.Unsupported, match=cause):
                lease.detach()
            assert lease.held


def test_nothing_shows_a_ticket(memory):
    ticket = memory.lock("job").acquire().detach()
    assert repr(ticket) == str(ticket) == "<tenure.Ticket 'job' token 1>"
    text = ticket.expose()
    for wrong in (text[:-5], text[1:], text + "\udc80"):
        with pytest.raises(tenure.InvalidArgument) as refusal:
            memory.release(wrong)
        assert text[8:24] not in str(refusal.value)
    with pytest.raises(TypeError):
        memory.release([text])


def test_another_address_matters_only_if_the_grant_is_not_found(redis_server, redis_store, name):
    plain = f"redis://:correct-horse@127.0.0.1:{redis_server.port}"
    ticket = redis_store.lock(name, ttl=HOUR).acquire().detach()
    for other in (f"{plain}/1", f"{plain}?prefix=shop:"):
        with pytest.raises(tenure.InvalidArgument, match="from another store"):
            tenure.connect(other).release(ticket)
    assert tenure.connect(plain).release(ticket)
    both = f"{redis_server.tls_port}.*{redis_server.port}"
    with pytest.raises(tenure.InvalidArgument, match=f"from another store.*{both}"):
        tenure.connect(plain).release(ticket)


def test_the_command_and_a_fair_waiter_hand_over_a_whole_ttl(
    command, redis_url, redis_client, name
):
    fair = f"{redis_url}&queue=fair"
    store = tenure.connect(fair)
    lease = store.lock(name, ttl=HOUR).acquire()
    acquire = [command, "acquire", "--store", fair, "--ttl", "1h", name]
    with subprocess.Popen(acquire, stdout=subprocess.PIPE) as waiter:
        try:
            eventually(lambda: redis_client.keys(f"__tenure:1:queue:*:{name}"))
        finally:
            lease.release()
        ticket = tenure.Ticket(waiter.communicate()[0])
    assert redis_client.ttl(name) > HOUR / 2
    record = f"__tenure:1:holder:*:{redis_client.get(name)[:32].decode()}"
    assert redis_client.keys(record)
    assert store.release(ticket)
    assert not redis_client.keys(record)


def test_closing_a_store_leaves_its_detached_lease(redis_url, redis_store, name):
    with tenure.connect(redis_url) as store:
        ticket = store.lock(name, ttl=HOUR).acquire().detach()
    with pytest.raises(tenure.TenureError) as refusal:
        store.release(ticket)
    assert refusal.value.kind == "closed"
    assert redis_store.release(ticket)
