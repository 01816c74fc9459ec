"""Which transactions the calling thread or task is in. This never loads Django."""

from __future__ import annotations

import functools
import os
import sys
from types import ModuleType

from .._frames import current_task
from .transaction import Transaction, of_this_thread


def has_django() -> bool:
    return "django.db" in sys.modules


def open_transactions() -> list[Transaction]:
    """Return the caller's transactions. From the first call on, their statements are noted."""
    if not has_django():
        return []

    transactions: list[Transaction] = _django().open_transactions()
    # These include connections that the program made itself. Tasks must not share their thread's.
    others = of_this_thread().difference(transactions)
    if others and current_task() is None:
        transactions.extend(in_this_process(others))
    return transactions


def begun_transactions() -> list[Transaction]:
    """Return the caller's transactions that may have run a statement, even if none was noted."""
    return list(_django().begun_transactions()) if has_django() else []


def keeps_advisory_lock(name: bytes) -> bool:
    """Return whether one of the caller's transactions keeps `name` on `postgres+advisory://`."""
    kept = (key for each in open_transactions() for key in each.session_names.copy())
    return any(its == name and store.address.lower().startswith("postgres") for store, its in kept)


def is_in_closed_transaction() -> bool:
    """Return whether the caller is in a transaction that has already been rolled back."""
    return has_django() and bool(_django().is_in_closed_transaction())


def in_this_process(transactions: set[Transaction]) -> list[Transaction]:
    """Leave out those of a forked child's parent."""
    return [each for each in transactions if each.process == os.getpid()]


@functools.cache
def _django() -> ModuleType:
    from . import on_django

    return on_django
