"""Tells a function that names a lock from one that `@store.lock` was meant to protect."""

from __future__ import annotations

import dis
import inspect
import warnings
from collections.abc import Callable
from types import CodeType, FrameType
from typing import Generic, TypeVar

T = TypeVar("T")


class Naming(Generic[T]):
    """Builds a lock's target from the name that a function returns for the arguments of a call."""

    def __init__(
        self, function: Callable[..., object], build: Callable[[object], T], caller: FrameType
    ) -> None:
        self._function = function
        self._build = build
        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            raise self._missing_name()
        code = getattr(inspect.unwrap(function), "__code__", None)
        self._replaces_function = code in _being_decorated(caller)

    def __call__(self, /, *args: object, **kwargs: object) -> T:
        return self._build(self._function(*args, **kwargs))

    def require_decoration(self, argument: object, caller: FrameType) -> None:
        """Raise `TypeError` if a call of the lock was meant for the naming function itself."""
        if not callable(argument):
            raise self._missing_name()
        # This may also be a decoration without `@`, which is valid.
        if self._replaces_function and not _being_decorated(caller):
            warnings.warn(str(self._missing_name()), RuntimeWarning, stacklevel=3)

    def _missing_name(self) -> TypeError:
        name = getattr(self._function, "__name__", type(self._function).__name__)
        return TypeError(
            f"{name}() was passed as the name of a lock, and does not run under it: "
            'write @store.lock("name") or @store.multi_lock(["name", ...]) above it'
        )


def _being_decorated(frame: FrameType) -> list[CodeType]:
    """Return the code of the definitions whose decorators `frame` is applying."""
    # A definition's first line is that of its first decorator.
    return [
        code
        for code in frame.f_code.co_consts
        if isinstance(code, CodeType)
        and code.co_name != "<lambda>"
        and code.co_firstlineno <= frame.f_lineno
        and any(frame.f_lineno <= (line or 0) for _, line in dis.findlinestarts(code))
    ]
