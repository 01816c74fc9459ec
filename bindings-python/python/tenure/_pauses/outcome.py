"""How a side and a whole exploration end."""

from __future__ import annotations

import sys
from dataclasses import dataclass
from typing import Any, NamedTuple, Optional

from .._errors import AlreadyDone, Busy, FenceTimeout, LeaseLost, StaleToken

_CAUSED_BY_A_PAUSE = (StaleToken, LeaseLost, FenceTimeout, Busy, AlreadyDone)

# The SQLSTATE of `tenure_admit` for a stale token.
_STALE_TOKEN_STATE = "TN001"

# A chain of causes can be a cycle.
_MAX_CAUSES = 20


@dataclass(frozen=True)
class Outcome:
    """How a function under test has ended."""

    kind: str
    """`returned`, `stale_token`, `lease_lost`, `fence_timeout`, `busy` or `already_done`.

    After `lease_lost`, whatever the function had written stays written."""

    value: Any = None
    """What it returned."""

    error: Optional[BaseException] = None
    """What it raised."""

    @property
    def ok(self) -> bool:
        """Whether it returned."""
        return self.kind == "returned"


class Report(NamedTuple):
    """What an exploration that passed has covered."""

    schedules: int
    blocked: int
    """The number of schedules in which one side had to wait for the other."""


class ExplorationError(AssertionError):
    """An exploration has found a fault, or has not tested everything."""

    __module__ = "tenure.testing"

    replay: Optional[str] = None
    """The schedule that failed, for the argument of this name, if the failure belongs to one."""


def kind_of(error: BaseException) -> str | None:
    """Return the kind of outcome that `error` is or wraps, or `None` if it is unexpected."""
    if sys.version_info >= (3, 11) and isinstance(error, BaseExceptionGroup):  # noqa: F821
        kinds = [kind_of(member) for member in error.exceptions]
        return None if None in kinds else kinds[0]

    # `__context__` does not count: it may be an outcome whose handler has a bug.
    cause: BaseException | None = error
    for _ in range(_MAX_CAUSES):
        if isinstance(cause, _CAUSED_BY_A_PAUSE):
            return cause.kind
        if _STALE_TOKEN_STATE in (getattr(cause, "sqlstate", None), getattr(cause, "pgcode", None)):
            return StaleToken.kind
        cause = getattr(cause, "__cause__", None)
    return None


def describe_error(error: BaseException) -> str:
    return encodable(f"{type(error).__name__}: {error}".removesuffix(": "))


def encodable(text: str) -> str:
    """Escape unpaired surrogates, which the native module does not take."""
    return text.encode(errors="backslashreplace").decode()


def describe_value(value: object) -> str:
    """Only a plain value is shown, because the `repr` of another may query the database."""
    return repr(value) if type(value) in (bool, int, float, str) else ""
