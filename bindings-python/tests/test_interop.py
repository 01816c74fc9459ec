"""Python excludes, and is excluded by, the command and redis-py."""

import subprocess

from support import TIMEOUT, is_free, program


def test_the_command(store, address, name, command):
    run = [command, "run", "--store", address]
    attempt = [*run, "--no-wait", name, "--", "true"]
    with store.lock(name) as lease:
        assert subprocess.run(attempt, capture_output=True, check=False).returncode == 75
    with program(*run, name, "--", "sh", "-c", "echo $TENURE_TOKEN; read line") as job:
        assert int(job.stdout.readline()) > lease.token
        assert not is_free(store, name)
        job.communicate("\n", TIMEOUT)
    assert is_free(store, name)


def test_the_lock_of_redis_py(redis_store, redis_client, name):
    theirs = redis_client.lock(name, timeout=TIMEOUT, blocking=False)
    with redis_store.lock(name):
        assert not theirs.acquire()
    assert theirs.acquire()
    assert not is_free(redis_store, name)
    theirs.release()
    assert is_free(redis_store, name)
