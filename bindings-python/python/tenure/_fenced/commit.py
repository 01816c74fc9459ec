"""The outcome of one block's commit, and what the caller is told about it."""

from __future__ import annotations

import contextlib
import logging
from collections.abc import Callable, Iterator

from .. import _native
from .._errors import CommitUnknown
from .._process import log
from .._quoting import quoted


class Commit:
    """Records the commit itself, because the client's cleanup can hide its outcome.

    That cleanup can fail after a success, and its error can replace that of a failure.
    """

    def __init__(
        self,
        name: str,
        is_refusal: Callable[[Exception], bool],
        on_success: Callable[[Commit], None],
    ) -> None:
        self.has_succeeded = False
        # True from the moment at which it is sent, until it has succeeded or has been refused.
        self.is_unknown = False
        self._name = name
        self._is_refusal = is_refusal
        self._on_success = on_success
        self._error: BaseException | None = None

    def begin(self) -> None:
        """Record that the commit is about to be sent."""
        self.is_unknown = True

    def succeed(self) -> None:
        """Record that the server has confirmed the commit."""
        self.has_succeeded = True
        self.is_unknown = False
        self._on_success(self)

    def withdraw(self) -> None:
        """Record that the commit was not sent after all."""
        self.is_unknown = False

    def fail(self, error: BaseException) -> None:
        """Record an error for the caller: of the commit, or of the application's hook after it."""
        if self._error is not None:
            return
        self._error = error
        if self.is_unknown and isinstance(error, Exception) and self._is_refusal(error):
            self.is_unknown = False

    @contextlib.contextmanager
    def sending(self) -> Iterator[None]:
        """Record the outcome of a call that does nothing but commit."""
        self.begin()
        try:
            yield
        except BaseException as error:
            self.fail(error)
            raise
        self.succeed()

    @contextlib.contextmanager
    def explaining(self) -> Iterator[None]:
        """Turn an error of the transaction or its cleanup into one that tells the outcome."""
        try:
            yield
        except Exception as last_error:
            if self.has_succeeded and self._error is None:
                self.report_cleanup(last_error)
                return

            error = last_error if self._error is None else self._error
            if self.is_unknown and isinstance(error, Exception):
                message = f"lock {quoted(self._name)}: {_native.FencedCall.COMMIT_UNKNOWN}"
                raise CommitUnknown(message) from error
            if error is last_error:
                raise
            raise error from error.__cause__

    def report_cleanup(self, error: Exception) -> None:
        """Log an error of the client that came after a success."""
        warn_after_commit(self._name, f"its connection or session then failed: {error!r}")


def warn_after_commit(name: str, problem: str) -> None:
    """Log what must not be raised, because the caller would take it for a failed transaction."""
    message = f"lock {quoted(name)}: the fenced transaction has committed, but {problem}"
    log(logging.WARNING, message, {"lock": name})
