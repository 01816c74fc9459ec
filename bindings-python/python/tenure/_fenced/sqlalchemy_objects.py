"""Uses SQLAlchemy's blocking and asynchronous objects alike."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import ExitStack
from typing import Any

from sqlalchemy import event
from sqlalchemy.orm import Session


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
        event.listen(blocking(target), name, listener, insert=first)
        self.callback(event.remove, blocking(target), name, listener)
