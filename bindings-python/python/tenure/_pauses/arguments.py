"""Checks the arguments of an exploration."""

from __future__ import annotations

import inspect
from collections.abc import Awaitable, Callable
from typing import NamedTuple, Optional, Union

from .. import _native
from .._arguments import Duration, accepts, seconds
from .._errors import InvalidArgument
from .._fenced.database import class_names
from .._store import Store
from .database import Database
from .outcome import Outcome
from .runners import Work

_MAX_LIMIT = 2**32 - 1

# A side's function may take its store.
Function = Union[Callable[[Store], object], Callable[[], object]]
AsyncFunction = Union[Callable[[Store], Awaitable[object]], Callable[[], Awaitable[object]]]


class Callbacks(NamedTuple):
    setup: Callable[[], object]
    work: Work
    check: Callable[[Outcome, Outcome], object]
    rival: Work
    is_blocked: Optional[Callable[[], object]]

    @classmethod
    def of(
        cls,
        setup: Callable[[], object],
        work: Function,
        check: Callable[[Outcome, Outcome], object],
        rival: Function | None,
        is_blocked: Callable[[], object] | None,
    ) -> Callbacks:
        rival = work if rival is None else rival

        for name, function in zip(cls._fields, (setup, work, check, rival, is_blocked)):
            is_left_out = name == "is_blocked" and function is None
            if not (callable(function) or is_left_out):
                raise TypeError(f"{name} must be a function, not {type(function).__name__}")
        return cls(setup, _to_work(work), check, _to_work(rival), is_blocked)


def database_of(client: object, *, for_tasks: bool) -> Database | None:
    """Return the adapter for `client`. Only the library that it comes from is imported."""
    if client is None:
        return None

    if class_names(client, "sqlalchemy") & {"Engine", "AsyncEngine"}:
        from .on_sqlalchemy import SqlAlchemy

        return SqlAlchemy(client)

    if class_names(client, "django") & {"ConnectionProxy", "BaseDatabaseWrapper"}:
        from .on_django import Django

        if for_tasks:
            raise TypeError("Django's connections block: test the function with explore_pauses")
        return Django(client)

    raise TypeError(
        "database must be django.db.connection or an engine of SQLAlchemy, not "
        f"{type(client).__name__}: with another client, call checkpoint and pass is_blocked"
    )


def new_explorer(
    callbacks: Callbacks,
    database: Database | None,
    blocked_after: Duration | None,
    replay: str | None,
    max_schedules: int | None,
    timeout: Duration | None,
) -> _native.Explorer:
    if max_schedules is not None and not 0 < max_schedules <= _MAX_LIMIT:
        raise InvalidArgument(f"max_schedules must be from 1 to {_MAX_LIMIT}, not {max_schedules}")

    if blocked_after is None and database is not None:
        blocked_after = database.blocked_after

    return _native.Explorer(
        replay,
        max_schedules,
        seconds("timeout", timeout),
        seconds("blocked_after", blocked_after),
        callbacks.is_blocked is not None or database is not None,
        database is not None,
    )


def _to_work(function: Callable[..., object]) -> Work:
    """Return `function` as a function of the store, which it gets unless it takes no argument."""
    try:
        # A wrapper may take other arguments than what it wraps, or pass all of them on.
        signatures = [inspect.signature(function, follow_wrapped=it) for it in (False, True)]
    except (TypeError, ValueError):  # Some built-in functions have no signature.
        return function

    own, wrapped = signatures
    passes_on = any(each.kind is each.VAR_POSITIONAL for each in own.parameters.values())
    signature = wrapped if passes_on else own
    if accepts(signature) and not accepts(signature, None):
        return lambda _: function()
    return function
