"""What a type checker must infer, and reject, in a user's code. mypy checks it; it never runs."""

from datetime import datetime, timedelta

from typing_extensions import assert_type

import tenure

store = tenure.connect("memory://types")


@store.lock("job", ttl=timedelta(seconds=30), on_lost=lambda error: print(error))
def job(number: int) -> str:
    return str(number)


@store.lock(lambda order: f"order:{order}")
def ship(order: int) -> str:
    return str(order)


async def main() -> None:
    assert_type(job(1), str)
    job("1")  # type: ignore[arg-type]
    store.lock("job", ttl="30s")  # type: ignore[arg-type]
    store.lock("job", expire=30)  # type: ignore[call-arg]
    async with store.lock("job") as lease:
        assert_type(lease.token, int)
    with store.lock("job", period=(datetime.now().astimezone(), 2e9)) as lease:
        assert_type(lease.period, "tuple[datetime, datetime] | None")
    assert_type(ship(1), str)
    with store.semaphore("job", 4).acquire(timeout=1) as held:
        assert_type(held, tenure.Permit)
    with store.rwlock("job").read as reader:
        print(reader.token)  # type: ignore[attr-defined]
    with store.semaphore("job", 4) as permit:
        assert_type(permit.slot, int)
    with store.lock("job").fenced(object(), isolation_level="serializable", timeout=1) as db:
        db.execute("SELECT 1")
    async with tenure.fenced("job", 7, object()) as db:
        await db.execute("SELECT 1")
    tenure.fenced("job", "7", object())  # type: ignore[arg-type]
    tenure.lock_transaction(object(), "job", timeout=timedelta(seconds=1))
    await tenure.lock_transaction_async(object(), (1, 2), blocking=False)
    tenure.lock_transaction(object(), 7.0)  # type: ignore[arg-type]
