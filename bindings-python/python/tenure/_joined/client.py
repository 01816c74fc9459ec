"""What a transaction's lock needs from a database client."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Sequence

from .. import _native
from .._errors import Unsupported


class Client(ABC):
    """The application's client, for the length of one call."""

    is_async = False

    @abstractmethod
    async def execute(self, text: str) -> Sequence[object] | None:
        """Return the statement's first row, if it has one."""

    @abstractmethod
    async def driver_connection(self) -> object:
        """Return the driver's own connection, on which the statements run."""

    def has_pending_changes(self) -> bool:
        """Return whether the client would write what was decided on before this call."""
        return False

    async def forget_reads(self) -> None:  # noqa: B027
        """Discard what the client has cached, because the last holder may have changed it."""


def pool_error() -> TypeError:
    return TypeError(_native.TransactionLock.pool_message())


def require_postgres(vendor: str) -> None:
    """Refuse any other of an ORM's names for a database."""
    if vendor != "postgresql":
        raise Unsupported(_native.TransactionLock.other_database_message(vendor))
