"""Finds out what has become of a commit of SQLAlchemy, which also runs hooks and cleans up."""

from __future__ import annotations

import contextlib
import logging
import traceback
from typing import Any

from sqlalchemy.orm import Session

from .._process import log
from .commit import Commit
from .database import result_of
from .sqlalchemy_objects import Listeners, blocking, call_blocking


class RecordedCommit:
    """The commit of a block's transaction on a session or connection, blocking or not."""

    def __init__(
        self, client: object, connection: object, transaction: object, commit: Commit
    ) -> None:
        self._client = client
        self._connection = blocking(connection)
        self._transaction: Any = transaction
        self._commit = commit
        self._has_run_hooks = False

    async def run(self) -> None:
        with Listeners() as listeners:
            for name in "commit", "commit_twophase":
                listeners.add(self._connection, name, lambda *_: self._commit.begin())
            # These also run for a savepoint that the block has left open.
            if isinstance(blocking(self._client), Session):
                listeners.add(self._client, "after_commit", self._before_hooks, first=True)
                listeners.add(self._client, "after_commit", self._after_hooks)

            try:
                await result_of(self._transaction.commit())
            except BaseException as error:
                await self._record_failure(error)
                raise
            self._commit.succeed()

    def _before_hooks(self, _: Session) -> None:
        if self._commit.is_unknown:
            self._commit.succeed()

    def _after_hooks(self, _: Session) -> None:
        self._has_run_hooks = self._commit.has_succeeded

    async def _record_failure(self, error: BaseException) -> None:
        if _has_session_committed(self._transaction):
            self._commit.succeed()
        if self._has_run_hooks and isinstance(error, Exception):
            return  # Only the session's cleanup has failed.

        has_begun = self._commit.is_unknown
        if has_begun and _is_from_commit_hook(error):
            self._commit.withdraw()
        self._commit.fail(error)

        if has_begun:
            await call_blocking(self._client, self._abandon)

    def _abandon(self) -> None:
        """End the transaction of a failed commit, which SQLAlchemy would leave open."""
        self._connection.rollback()  # This only makes it forget the transaction.
        if self._connection.closed or self._connection.invalidated:
            return

        if not self._commit.is_unknown:
            with contextlib.suppress(Exception):
                self._connection.connection.rollback()
                return
        self._connection.invalidate()


async def tolerate_after_install(client: object, transaction: object, error: Exception) -> bool:
    """Log `error` if it came after a session had committed the token, and return whether it did.

    The caller would take the error of an `after_commit` hook to mean that its block has committed.
    """
    if not _has_session_committed(transaction):
        return False

    log(logging.WARNING, f"a session failed after it had installed a token: {error!r}", {})
    await call_blocking(client, blocking(transaction).close)
    return True


def _has_session_committed(transaction: object) -> bool:
    """No public event precedes the `after_commit` hooks of the session's class."""
    state = getattr(blocking(transaction), "_state", None)
    return getattr(state, "name", None) == "COMMITTED"


def _is_from_commit_hook(error: BaseException) -> bool:
    """An engine's `commit` hooks run after those of its connection, and before the commit."""
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    return any(
        caller.f_code.co_name == "_commit_impl"
        and callee.f_globals.get("__name__") == "sqlalchemy.event.attr"
        for caller, callee in zip(frames, frames[1:])
    )
