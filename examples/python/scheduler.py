"""A scheduler inside a service.

Every replica runs it, and the job succeeds once a day, also during a deployment:

    TENURE_STORE=redis://127.0.0.1:6379 REPORT_URL=http://127.0.0.1:8080/report python scheduler.py
"""

import asyncio
import logging
import os
import signal
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress

import httpx

import tenure

PERIOD_SECONDS = int(os.environ.get("PERIOD_SECONDS", "86400"))
RETRY_SECONDS = float(os.environ.get("RETRY_SECONDS", "300"))
AT_MOST_SECONDS = 3600

log = logging.getLogger("scheduler")


async def schedule(store: tenure.Store, name: str, job: Callable[[], Awaitable[None]]) -> None:
    """Request the job now, when a period begins, and every `RETRY_SECONDS`, until cancelled."""
    lock = store.lock(name, once_per=PERIOD_SECONDS, at_most=AT_MOST_SECONDS)
    while True:
        next_period = (time.time() // PERIOD_SECONDS + 1) * PERIOD_SECONDS
        try:
            async with lock:
                await job()
        except tenure.AlreadyDone:
            log.info("%s: not due", name)
        except Exception:
            log.exception("%s: failed", name)

        await asyncio.sleep(min(RETRY_SECONDS, next_period - time.time()))


async def send_report() -> None:
    async with httpx.AsyncClient(timeout=None) as client:
        response = await client.post(os.environ["REPORT_URL"])
        response.raise_for_status()


async def main() -> None:
    store = tenure.connect(os.environ["TENURE_STORE"], lazy=True)  # starts during an outage too
    scheduler = asyncio.create_task(schedule(store, "report", send_report))
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, scheduler.cancel)
    log.info("scheduler started")
    with suppress(asyncio.CancelledError):
        await scheduler
    await store.close_async()  # only now, because closing releases no lock


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO)
    asyncio.run(main())
