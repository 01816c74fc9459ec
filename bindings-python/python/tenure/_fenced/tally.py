"""Counts the commits of a lease's fenced transactions, for the errors that report its loss."""

from __future__ import annotations

import builtins
import threading
import weakref

from .. import _native
from .._errors import LeaseLost
from .._frames import current_owner
from .commit import Commit

# Python 3.11 and later.
_GROUP = getattr(builtins, "BaseExceptionGroup", ())


class Tally:
    """Any thread may use it. Reading takes no lock, which a fork could leave locked."""

    def __init__(self) -> None:
        self._calls = 0
        self._committed = 0
        self._has_unknown = False
        # The commits of the blocks that have begun, and the thread or task of each.
        self._open: dict[Commit, object] = {}
        self._counting = threading.Lock()
        # The lease's errors, and their messages without the figures.
        self._errors: weakref.WeakKeyDictionary[LeaseLost, str] = weakref.WeakKeyDictionary()

    @property
    def has_only_commits(self) -> bool:
        """Whether there were calls, and each has committed."""
        return 0 < self._calls == self._committed

    def record_call(self) -> None:
        with self._counting:
            self._calls += 1

    def open(self, commit: Commit) -> None:
        """Record that the calling thread or task is about to run a block."""
        self._open[commit] = current_owner()

    def close(self, commit: Commit) -> None:
        """Count the outcome of `commit`, unless that has been done."""
        if commit not in self._open:
            return
        if commit.has_succeeded:
            with self._counting:
                self._committed += 1
        if commit.is_unknown:
            self._has_unknown = True
        del self._open[commit]

    def annotate(self, error: LeaseLost) -> None:
        """Put the present figures into an error of the lease."""
        # A block goes on after a loss, so that of another thread or task may still commit.
        caller = current_owner()
        blocks = self._open.copy().items()
        may_commit = any(commit.is_unknown or owner != caller for commit, owner in blocks)

        error.commit_unknown = may_commit or self._has_unknown
        error.committed = self._committed
        figures = _native.FencedCall.describe_commits(error.committed, error.commit_unknown)
        message = self._errors.setdefault(error, str(error))
        error.args = (message + figures,)

    def update(self, error: BaseException | None) -> None:
        """Make the figures current, if `error` is or contains an error of the lease."""
        if isinstance(error, LeaseLost) and error in self._errors:
            self.annotate(error)
        elif isinstance(error, _GROUP):
            for member in error.exceptions:
                self.update(member)
