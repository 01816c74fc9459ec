"""Connecting on first use."""

import asyncio
import pickle

import pytest

import tenure
from support import PASSWORD, free_port, is_free


def test_nothing_fails_before_the_first_request():
    store = tenure.connect(f"redis://127.0.0.1:{free_port()}", lazy=True)
    job = store.lock("job")(pytest.fail)
    election, fence = store.election("job"), store.fence("job")
    for use in (
        job,
        store.rwlock("job").read.acquire,
        store.semaphore("job", 2).locked,
        store.multi_lock(["a", "b"]).try_acquire,
        election.campaign("here").acquire,
        lambda: asyncio.run(election.leader_async()),
        lambda: fence.admit(1),
        lambda: list(store.list()),
        lambda: store.guarantees,
    ):
        with pytest.raises(tenure.Unreachable) as raised:
            use()
        assert type(pickle.loads(pickle.dumps(raised.value))) is tenure.Unreachable


def test_the_self_check_runs_before_the_first_lock_until_it_passes(redis_url, redis_client, name):
    lock = tenure.connect(redis_url, lazy=True).lock(name, ttl=20)
    redis_client.config_set("maxmemory", "1gb", "maxmemory-policy", "allkeys-lru")
    try:
        with pytest.raises(tenure.UnsafeSettings), lock:
            pass
    finally:
        redis_client.config_set("maxmemory", "0", "maxmemory-policy", "noeviction")
    with lock:
        assert redis_client.exists(name)
    assert lock.ttl == 20


def test_tasks_that_come_first_together_share_one_connection(redis_url, redis_client):
    async def connections_for(tasks):
        before = redis_client.info("stats")["total_connections_received"]
        store = tenure.connect(redis_url, lazy=True)
        await asyncio.gather(*(store.status_async("job") for _ in range(tasks)))
        return redis_client.info("stats")["total_connections_received"] - before

    assert 0 < asyncio.run(connections_for(40)) < 20


@pytest.mark.parametrize(
    "relative", ["./locks", ".", " ./locks", "file:./locks", "sqlite:locks.db", "sqlite3://./a.db"]
)
def test_a_relative_address_is_that_of_the_call_to_connect(tmp_path, monkeypatch, name, relative):
    monkeypatch.chdir(tmp_path)
    store = tenure.connect(relative, lazy=True)
    assert list(tmp_path.iterdir()) == []
    with tenure.connect(relative).lock(name):
        (tmp_path / "other").mkdir()
        monkeypatch.chdir("other")
        assert not is_free(pickle.loads(pickle.dumps(store)), name)
        assert not is_free(store, name)


def test_relative_files_are_those_of_the_call_to_connect(tmp_path, monkeypatch, redis_server, name):
    folder = tmp_path / "a&b %41?#@é"
    folder.mkdir()
    (folder / "login").write_text(PASSWORD)
    (folder / "ca.pem").write_bytes(redis_server.certificate.read_bytes())
    monkeypatch.chdir(folder)
    url = f"rediss://127.0.0.1:{redis_server.tls_port}?ssl_ca_certs=ca.pem&password_file=login"
    store = tenure.connect(url, lazy=True)
    monkeypatch.chdir(tmp_path)
    assert is_free(store, name)


def test_a_password_in_place_of_its_file_is_not_shown():
    store = tenure.connect(f"redis://127.0.0.1:{free_port()}?password_file=hunter2", lazy=True)
    with pytest.raises(tenure.TenureError, match="password_file") as raised:
        store.status("job")
    assert "hunter2" not in str(raised.value)
