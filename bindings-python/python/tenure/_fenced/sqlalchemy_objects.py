"""Uses SQLAlchemy's blocking and asynchronous objects alike."""

from __future__ import annotations

import re
from collections.abc import Callable
from contextlib import ExitStack
from typing import Any

import sqlalchemy
from sqlalchemy import event
from sqlalchemy.exc import InvalidRequestError
from sqlalchemy.orm import Session

# Before it, the connections of an engine with `execution_options` have no events.
_MIN_VERSION = (2, 0, 38)
_TOO_OLD = (
    "a fenced transaction on an engine with execution_options needs SQLAlchemy 2.0.38 or later, "
    f"but this is {sqlalchemy.__version__}: upgrade it"
)


def blocking(value: Any) -> Any:  # noqa: ANN401 - importing the asynchronous classes needs greenlet
    """Return the blocking object that an asynchronous one wraps, or else `value`."""
    for name in ("sync_session", "sync_connection", "sync_engine", "sync_transaction"):
        if hasattr(value, name):
            return getattr(value, name)
    return value


async def call_blocking(client: Any, function: Callable[[], object]) -> None:  # noqa: ANN401
    """Call a function that uses the blocking objects of a session or connection."""
    if blocking(client) is client:
        function()
    else:
        await client.run_sync(lambda _: function())


def has_pending_changes(session: Session) -> bool:
    """Return whether a flush would write what was decided on earlier."""
    return bool(session.new or session.dirty or session.deleted)


class Listeners(ExitStack):
    """Event listeners that are removed at its exit."""

    def add(
        self, target: object, name: str, listener: Callable[..., None], *, first: bool = False
    ) -> None:
        try:
            event.listen(blocking(target), name, listener, insert=first)
        except InvalidRequestError as error:
            if _version() < _MIN_VERSION:
                raise InvalidRequestError(_TOO_OLD) from error
            raise
        self.callback(event.remove, blocking(target), name, listener)


def _version() -> tuple[int, ...]:
    return tuple(int(number) for number in re.findall(r"\d+", sqlalchemy.__version__))
