"""Checks and converts what callers pass: names, durations, callbacks and the options of a lock."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable
from datetime import timedelta
from numbers import Integral, Real
from typing import Any, Optional, TypedDict, TypeVar, Union

from . import _native
from ._errors import InvalidArgument, LeaseLost

T = TypeVar("T")

Duration = Union[float, timedelta]
Name = Union[str, bytes]
Callback = Union[Callable[[T], object], Callable[[], object]]

_MAX_U32 = 2**32 - 1


class Options(TypedDict, total=False):
    """The keyword arguments that every kind of lock accepts. See `Store.lock`."""

    ttl: Optional[Duration]
    timeout: Optional[Duration]
    blocking: bool
    grace: Optional[Duration]
    at_most: Optional[Duration]
    attempt_timeout: Optional[Duration]
    drift_ppm: Optional[int]
    identify: Optional[bool]
    label: Optional[str]
    on_lost: Optional[Callback[LeaseLost]]
    on_stopping: Optional[Callback[float]]


class Settings:
    """`Options` after validation."""

    __slots__ = ("at_most", "blocking_timeout", "native", "on_lost", "on_stopping", "timeout")

    def __init__(self, options: Options) -> None:
        given: dict[str, Any] = {}
        for key, value in options.items():
            if key not in _CHECKS:
                known = ", ".join(_CHECKS)
                raise TypeError(f"unexpected keyword argument {key!r}; the options are {known}")
            given[key] = None if value is None else _CHECKS[key](key, value)

        blocking = given.pop("blocking", True)
        self.timeout = wait_limit(blocking, given.pop("timeout", None))
        self.blocking_timeout = self.timeout if blocking else None
        self.on_lost: Callable[[Any], object] | None = given.pop("on_lost", None)
        self.on_stopping: Callable[[Any], object] | None = given.pop("on_stopping", None)
        self.at_most: float | None = given.get("at_most")
        self.native = _native.Settings(**given)

    def wait_limit(self, blocking: bool | None, timeout: Duration | None) -> float | None:
        """Return the limit for an acquire with these arguments."""
        check_blocking(blocking)
        if timeout is None and blocking is None:
            return self.timeout
        if timeout is None and blocking:
            return self.blocking_timeout
        return wait_limit(blocking is None or blocking, seconds("timeout", timeout))


def seconds(argument: str, value: Duration | None) -> float | None:
    """Convert a duration to seconds."""
    if value is None:
        return None
    if isinstance(value, timedelta):
        value = value.total_seconds()
    elif isinstance(value, bool) or not isinstance(value, (int, float, Real)):
        raise TypeError(f"{argument} must be a number of seconds or a timedelta, not {value!r}")
    if not value >= 0:
        raise InvalidArgument(f"{argument} must be zero or more seconds, not {value}")
    return float(value)


def _parts_per_million(argument: str, value: object) -> int:
    """Check the type of a drift bound. The native module refuses one that is too large."""
    if isinstance(value, bool) or not isinstance(value, Integral):
        raise TypeError(f"{argument} must be a whole number of parts per million, not {value!r}")
    if value < 0:
        raise InvalidArgument(f"{argument} must be zero or more, not {value}")
    return min(int(value), _MAX_U32)


def _text(argument: str, value: object) -> str:
    if not isinstance(value, str):
        raise TypeError(f"{argument} must be str, not {type(value).__name__}")
    return value


def _truth(argument: str, value: object) -> bool:
    return bool(value)


def check_blocking(blocking: bool | None) -> None:
    """Refuse what may be meant as a timeout. `None` stands for the default."""
    if blocking is not None and (not isinstance(blocking, int) or blocking not in (0, 1)):
        raise TypeError(f"blocking must be a bool, not {blocking!r}; for a limit, pass timeout=")


def wait_limit(blocking: bool, limit: float | None) -> float | None:
    """Return how many seconds an acquire may wait, or `None` for no limit."""
    if blocking:
        return limit
    if limit:
        raise InvalidArgument("blocking=False does not wait, so it cannot have a timeout")
    return 0.0


def encode(argument: str, value: Name) -> bytes:
    """Convert a name or a value to the bytes that the store keeps."""
    if isinstance(value, str):
        return value.encode("utf-8", "surrogateescape")
    if isinstance(value, bytes):
        return value
    raise TypeError(f"{argument} must be str or bytes, not {type(value).__name__}")


def decode(name: bytes) -> str:
    """Convert a stored name to text, so that `encode` gives the same bytes again."""
    return name.decode("utf-8", "surrogateescape")


def callback(argument: str, function: Callable[..., object]) -> Callable[[Any], object]:
    """Return `function` as a function of one argument.

    A callback that cannot be called is refused now, because it would otherwise fail unnoticed at
    the moment when it has to stop the work.
    """
    if not callable(function) or any(map(_defers, (function, type(function).__call__))):
        raise TypeError(f"{argument} must be a plain function, because it runs on its own thread")
    try:
        signature = inspect.signature(function)
    except (TypeError, ValueError):  # Some built-in functions have no signature.
        return functools.partial(_call_with_or_without, function)
    takes_one, takes_none = accepts(signature, None), accepts(signature)
    if takes_one:
        return functools.partial(_call_with_or_without, function) if takes_none else function
    if takes_none:
        return lambda _: function()
    raise TypeError(f"{argument} must take one argument or none")


def _defers(function: object) -> bool:
    """Return whether a call of `function` returns without running its body."""
    tests = inspect.iscoroutinefunction, inspect.isgeneratorfunction, inspect.isasyncgenfunction
    return any(test(function) for test in tests)


def _call_with_or_without(function: Callable[..., object], argument: object) -> object:
    """Pass `argument`, unless a built-in function such as `_thread.interrupt_main` rejects it."""
    try:
        return function(argument)
    except TypeError as error:
        if error.__traceback__ and error.__traceback__.tb_next:  # Python code has run.
            raise
    return function()


def accepts(signature: inspect.Signature, *arguments: object) -> bool:
    try:
        signature.bind(*arguments)
    except TypeError:
        return False
    return True


# For each option, the function that checks and converts a value other than `None`.
_CHECKS: dict[str, Callable[[str, Any], Any]] = {
    "ttl": seconds,
    "timeout": seconds,
    "blocking": _truth,
    "grace": seconds,
    "at_most": seconds,
    "attempt_timeout": seconds,
    "drift_ppm": _parts_per_million,
    "identify": _truth,
    "label": _text,
    "on_lost": callback,
    "on_stopping": callback,
}
