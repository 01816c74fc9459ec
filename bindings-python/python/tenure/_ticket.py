"""The ticket of a detached lease."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Union

from . import _native
from ._arguments import decode
from ._errors import LeaseLost


class Ticket:
    """The right to extend or release one grant of a lock, with `Store.extend` and `Store.release`.

    A ticket is not a lease. Nothing renews it or signals its loss, and two processes with one
    ticket would be two holders with one token, so fence every write.

    It is a secret: `repr` and `str` show only the name and the token.
    """

    def __init__(self, text: Union[str, bytes]) -> None:
        """Parse the result of `expose`, or raise `InvalidArgument`."""
        if isinstance(text, str):
            text = text.encode(errors="replace")
        if not isinstance(text, bytes):
            raise TypeError(f"a ticket must be a Ticket, str or bytes, not {type(text).__name__}")
        self._native = _native.Ticket(text)

    @property
    def name(self) -> str:
        """The name of the lock."""
        return decode(self._native.name)

    @property
    def token(self) -> int:
        """The fencing token. Send it with every write."""
        return self._native.token

    def expose(self) -> str:
        """Return the text to pass to another process. Keep it out of logs and command lines."""
        return self._native.expose()

    def __reduce__(self) -> tuple[type[Ticket], tuple[str]]:
        return Ticket, (self.expose(),)

    def __repr__(self) -> str:
        return f"<tenure.Ticket {self.name!r} token {self.token}>"


AnyTicket = Union[Ticket, str, bytes]


def native_ticket(ticket: AnyTicket) -> _native.Ticket:
    return (ticket if isinstance(ticket, Ticket) else Ticket(ticket))._native


@contextlib.contextmanager
def loss_is_gone() -> Iterator[None]:
    """Give a `LeaseLost` from the store its reason."""
    try:
        yield
    except LeaseLost as error:
        error.reason = "gone"
        raise
