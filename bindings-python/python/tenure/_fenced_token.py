"""Fenced transactions for a token that has come without its lease."""

from __future__ import annotations

from typing import Optional

from . import _native
from ._arguments import Duration, Name, encode
from ._fenced import FencedBlock, Transaction, received_token


def fenced(
    name: Name,
    token: int,
    database: object,
    *,
    isolation_level: Optional[str] = None,
    timeout: Optional[Duration] = None,
    idle_timeout: Optional[Duration] = None,
) -> FencedBlock:
    """Return a transaction that commits only if the lock `name` has had no writer after `token`.

    This is for a service that receives tokens from its callers, and for the holder of a `Ticket`.
    The other arguments and the outcomes are those of `Lock.fenced`, but no lock is acquired, and
    `timeout` is 60 s by default. Calls for one name wait for each other in this process, and cannot
    be nested on one database.

    The caller's own reads must be fenced too. Accept tokens only from callers that you trust,
    because the fence keeps the highest one, so that a huge one locks every holder out.
    """
    key = encode("name", name)
    if isinstance(token, bool) or not isinstance(token, int):
        raise TypeError(f"token must be int, not {type(token).__name__}")
    _native.FencedCall.check_claim(key, token)

    transaction = Transaction(database, isolation_level, timeout, idle_timeout)
    return FencedBlock(received_token(key, token), transaction)
