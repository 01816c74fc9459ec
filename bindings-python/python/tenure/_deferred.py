"""Detects a decorated function whose body would run after the lock's release.

The function alone does not tell: one decorator returns a generator unfinished, and another turns it
into a list. So each call's result is searched for the unfinished body.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import gc
import inspect
from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from types import (
    AsyncGeneratorType,
    CodeType,
    CoroutineType,
    FrameType,
    FunctionType,
    GeneratorType,
    MappingProxyType,
    MethodType,
    ModuleType,
)

_DEFERRED = inspect.CO_GENERATOR | inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR

# Limits on a search: how many references deep it goes, and how many objects it visits per level.
_MAX_DECORATORS = 32
_MAX_RESULT_DEPTH = 5
_MAX_WIDTH = 256


def deferred_bodies(function: object) -> frozenset[CodeType]:
    """Return the code of the generator and coroutine functions that `function` wraps."""
    wrapped = _search(function, _wrapped_by, _MAX_DECORATORS)
    codes = (one.__code__ for one in wrapped if type(one) is FunctionType and one is not function)
    return frozenset(code for code in codes if code.co_flags & _DEFERRED)


def refuse_unfinished(bodies: frozenset[CodeType], result: object) -> None:
    """Raise `TypeError` if `result` could start or resume one of `bodies` later."""
    if not bodies:
        return
    for part in _search(result, _parts_of, _MAX_RESULT_DEPTH):
        frame = _frame_of(part)
        code = part.__code__ if type(part) is FunctionType else frame and frame.f_code
        if code in bodies:
            if isinstance(result, asyncio.Future):
                result.cancel()
            elif isinstance(result, (GeneratorType, CoroutineType)):
                result.close()
            raise TypeError(
                f"the body of {code.co_name}() would run after the release, because it is a "
                "generator or a coroutine: use `with` or `async with` inside it"
            )


def _search(
    start: object, neighbours: Callable[[object], Iterable[object]], depth: int
) -> Iterator[object]:
    """Yield `start` and what it leads to, breadth first."""
    # The values keep the objects alive, so that no id is used twice.
    seen = {id(start): start}
    level = [start]
    yield start
    for _ in range(depth):
        found = (other for one in level for other in neighbours(one) if id(other) not in seen)
        level = [seen.setdefault(id(other), other) for other in islice(found, _MAX_WIDTH)]
        yield from level


def _wrapped_by(wrapper: object) -> list[object]:
    """Return the callables that `wrapper` may pass its calls on to."""
    if isinstance(wrapper, functools.partial):
        return [wrapper.func]
    if isinstance(wrapper, MethodType):
        return [wrapper.__func__]
    if isinstance(wrapper, type):
        return []
    if (wrapped := getattr(wrapper, "__wrapped__", None)) is not None:
        overloads = getattr(wrapper, "registry", None)  # Those of `functools.singledispatch`.
        return [wrapped, *(overloads.values() if isinstance(overloads, MappingProxyType) else ())]
    # The rest finds the target of a decorator that does not use `functools.wraps`.
    if type(wrapper) is FunctionType:
        # A function that is referred to by its own name is a helper, and not a wrapped function.
        closure = [(name, value) for name, value in _closure_of(wrapper).items() if callable(value)]
        enclosed = (value for name, value in closure if getattr(value, "__name__", None) != name)
        defaults = [*(wrapper.__defaults__ or ()), *(wrapper.__kwdefaults__ or {}).values()]
        return [*enclosed, *filter(callable, defaults)]
    attributes = getattr(wrapper, "__dict__", {}).values()
    return [inspect.getattr_static(type(wrapper), "__call__", None), *filter(callable, attributes)]


def _parts_of(whole: object) -> Iterable[object]:
    """Return what `whole` refers to, except through global names."""
    kind = type(whole)
    if issubclass(kind, (type, ModuleType, FrameType, asyncio.AbstractEventLoop)):
        return ()
    if type(whole) is FunctionType:
        return () if _takes_a_lock(whole.__globals__) else _closure_of(whole).values()
    if (frame := _frame_of(whole)) is not None:
        return () if _takes_a_lock(frame.f_globals) else list(frame.f_locals.values())
    return gc.get_referents(whole)


def _takes_a_lock(module: dict[str, object]) -> bool:
    """Return whether this module has the lock wrappers, behind which nothing runs unlocked."""
    return module.get("__name__") == f"{__package__}._lock"


def _frame_of(value: object) -> FrameType | None:
    """Return the frame of a generator or coroutine that has not finished."""
    if type(value) is GeneratorType:
        return value.gi_frame
    if type(value) is CoroutineType:
        return value.cr_frame
    return value.ag_frame if type(value) is AsyncGeneratorType else None


def _closure_of(function: FunctionType) -> dict[str, object]:
    variables = {}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or ()):
        with contextlib.suppress(ValueError):  # The variable has no value yet.
            variables[name] = cell.cell_contents
    return variables
