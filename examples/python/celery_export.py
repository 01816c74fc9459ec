"""A Celery task that is unique from enqueue to finish: `celery -A celery_export worker`.

`enqueue` takes the lock and sends its ticket with the task, and the worker releases it.
"""

import os

from celery import Celery
from celery.result import AsyncResult

import tenure

app = Celery(broker=os.environ["CELERY_BROKER_URL"])
store = tenure.connect(os.environ["TENURE_STORE"], lazy=True)

# Nothing renews a detached lease, so it must cover the time in the queue, and then each step.
MAX_QUEUED, MAX_STEP = 600, 60


def enqueue(account: int) -> AsyncResult:
    """Queue an export, or raise `tenure.Busy` if one is queued or running."""
    with store.lock(f"export:{account}", ttl=MAX_QUEUED, blocking=False) as lease:
        ticket = lease.detach()
    try:
        # Celery logs a task's arguments, and the ticket is a secret.
        return export.apply_async((account, ticket.expose()), argsrepr=f"({account}, ticket)")
    except BaseException:
        store.release(ticket)
        raise


@app.task(name="export")
def export(account: int, text: str) -> int:
    ticket = tenure.Ticket(text)
    try:
        for page in (1, 2):
            # Raises LeaseLost if the task waited too long, or is delivered again after its end.
            store.extend(ticket, MAX_STEP)
            print(f"account {account}, page {page}, fencing token {ticket.token}")  # Your work.
    finally:
        was_held = store.release(ticket)
    if not was_held:
        raise RuntimeError("the lease ended during the last page, so another export may overlap")
    return ticket.token
