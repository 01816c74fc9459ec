"""Fenced transactions on the application's own database client."""

from .block import FencedBlock
from .commit import warn_after_commit
from .database import complete
from .holder import Holder, LeaseState, TimeLimit, received_token
from .transaction import Transaction

__all__ = [
    "FencedBlock",
    "Holder",
    "LeaseState",
    "TimeLimit",
    "Transaction",
    "complete",
    "received_token",
    "warn_after_commit",
]
