"""The closing of a store inside a transaction."""

from __future__ import annotations

from .._connection import Connection
from .._process import request
from . import caller
from .transaction import Transaction


def defer_close(connection: Connection) -> bool:
    """Close `connection` after the caller's transactions that keep a lease of its store.

    Return false if there are none. Closing at once would lose the lease, and roll them back.
    """
    if connection.native is None or connection.stand_in():
        return False

    store = connection.describe().identity
    keepers = {each for each in caller.open_transactions() if store in each.stores}

    def close_after_last(ended: Transaction) -> None:
        keepers.discard(ended)
        if not keepers:
            request(connection.close())

    for transaction in keepers:
        transaction.after_end.append(close_after_last)
    return bool(keepers)
