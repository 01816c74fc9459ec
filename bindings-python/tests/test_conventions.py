"""What Python's tools, and code written for other locks, expect of an object."""

import asyncio
import inspect
import typing
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import pytest

import tenure
from support import PASSWORD, free_port


def test_objects_can_be_inspected_and_mocked(memory, name):
    unreachable = tenure.connect(f"redis://127.0.0.1:{free_port()}", lazy=True)
    lock = memory.lock(name)
    for each in memory, lock, memory.lock(str), unreachable, unreachable.lock(name):
        assert inspect.getmembers(each)
        assert isinstance(mock.create_autospec(each), type(each))
    assert not hasattr(lock, "lease")
    with mock.create_autospec(lock) as lease:
        assert isinstance(lease, mock.Mock)


def test_every_public_annotation_can_be_evaluated():
    public = [getattr(tenure, name) for name in tenure.__all__]
    for kind in filter(inspect.isclass, public[:]):
        for name, member in inspect.getmembers(kind):
            member = getattr(member, "fget", member)
            is_public = not name.startswith("_") or name.endswith("__")
            if is_public and inspect.isfunction(member) and member.__module__.startswith("tenure"):
                public.append(member)
    hints = {each: typing.get_type_hints(each) for each in public}
    assert hints[tenure.Store.lock]["return"] == tenure.Lock[tenure.Lease]


def test_a_loss_that_is_rebuilt_from_its_arguments_claims_no_reason(memory, name):
    lease = memory.lock(name).acquire()
    lease.release()
    with pytest.raises(tenure.LeaseLost) as raised:
        lease.check()
    copy = tenure.LeaseLost(*raised.value.args)
    assert (str(copy), copy.reason) == (str(raised.value), "unknown")


def test_a_repr_names_its_object_and_no_secret(redis_store, redis_server, name):
    assert str(redis_server.tls_port) in repr(redis_store)
    assert PASSWORD not in repr(redis_store) + repr(tenure.connect(redis_server.url, lazy=True))
    with redis_store.lock(name) as lease:
        assert repr(lease) == f"<tenure.Lease {name!r} token {lease.token}, held>"
    for make in redis_store.lock, redis_store.election, redis_store.fence:
        assert name in repr(make(name))


def test_a_lock_knows_its_name_and_whether_it_is_held(store, name):
    for lock in (
        store.lock(name),
        store.rwlock(name).read,
        store.semaphore(name, 2),
        store.semaphore(name, 2, slots_only=True),
        store.multi_lock([name + "-b", name]),
    ):
        assert (lock.name, lock.locked(), lock.owned()) == (name, False, False)
        with lock as lease, ThreadPoolExecutor(1) as pool:
            assert (lock.locked(), asyncio.run(lock.locked_async()), lock.owned()) == (True,) * 3
            assert pool.submit(lambda it: (it.locked(), it.owned()), lock).result() == (True, False)
            lease.release()
            assert not lock.owned()
