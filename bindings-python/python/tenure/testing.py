"""Tests your own code under every pause of a lock holder, and makes a holder lose its lease.

def test_deposit():
    tenure.testing.explore_pauses(setup=reset_account, work=deposit, check=balance_matches)
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Optional

from . import _native
from ._arguments import Duration, Name, encode
from ._pauses.arguments import AsyncFunction, Callbacks, Function, database_of, new_explorer
from ._pauses.director import Director
from ._pauses.outcome import ExplorationError, Outcome, Report
from ._pauses.runners import Tasks, Threads
from ._pauses.side import checkpoint, checkpoint_async
from ._process import request
from ._store import Store

__all__ = [
    "ExplorationError",
    "Outcome",
    "Report",
    "checkpoint",
    "checkpoint_async",
    "explore_pauses",
    "explore_pauses_async",
    "lose",
]


def explore_pauses(
    *,
    setup: Callable[[], object],
    work: Function,
    check: Callable[[Outcome, Outcome], object],
    rival: Optional[Function] = None,
    database: object = None,
    is_blocked: Optional[Callable[[], object]] = None,
    blocked_after: Optional[Duration] = None,
    replay: Optional[str] = None,
    max_schedules: Optional[int] = None,
    timeout: Optional[Duration] = None,
) -> Report:
    """Test `work` under every schedule of one expiry, or raise `ExplorationError`.

    For each schedule, this calls `setup`, runs `work` up to a `checkpoint`, and expires its lease.
    A rival then runs up to one of its own points. Both finish, and `check` gets their outcomes.
    Each schedule runs twice: the paused side learns of its loss when it resumes, or never does.

    setup: resets the data. Each schedule has a new store, whose tokens start at 1, so without
        `database` it must empty the fences too.
    work: takes its locks in the store that it is given, or in a lazy store, which stands for that
        one meanwhile. It may then take no argument. Each side has a thread of its own.
    check: gets the outcome of the paused side and that of the rival, and fails by raising an
        exception or returning `False`.
    rival: the function that takes the lock over. The default is `work`.
    database: `django.db.connection` or an engine of SQLAlchemy, which the work uses. The test then
        has a point before and after each statement and after each commit, and detects a blocked
        side. In each schedule it removes a name's row from the fence before that name's first use.
    is_blocked: returns whether any statement in the database is waiting for a lock. The paused
        side then resumes, because its transaction may be what the other side waits for.
    blocked_after: how much longer than its slowest step a side must take to count as blocked. The
        default is 0.5 s, or never with `is_blocked` or a `database` other than SQLite.
    replay: runs only the schedule that a failure has named.
    max_schedules, timeout: the test fails beyond these. The defaults are 10,000 and 5 minutes.
    """
    __tracebackhide__ = True  # pytest then shows the timeline, and not this function.
    callbacks = Callbacks.of(setup, work, check, rival, is_blocked)
    adapter = database_of(database, for_tasks=False)
    explorer = new_explorer(callbacks, adapter, blocked_after, replay, max_schedules, timeout)

    with Threads(adapter.end_thread if adapter else None) as threads:
        return Director(explorer, callbacks, adapter, threads).run()


async def explore_pauses_async(
    *,
    setup: Callable[[], object],
    work: AsyncFunction,
    check: Callable[[Outcome, Outcome], object],
    rival: Optional[AsyncFunction] = None,
    database: object = None,
    is_blocked: Optional[Callable[[], object]] = None,
    blocked_after: Optional[Duration] = None,
    replay: Optional[str] = None,
    max_schedules: Optional[int] = None,
    timeout: Optional[Duration] = None,
) -> Report:
    """Like `explore_pauses`, for work that awaits `checkpoint_async` or an asynchronous engine.

    Each side is a task in the running loop. The other functions run there too, and may be `async`.
    """
    __tracebackhide__ = True
    callbacks = Callbacks.of(setup, work, check, rival, is_blocked)
    adapter = database_of(database, for_tasks=True)
    explorer = new_explorer(callbacks, adapter, blocked_after, replay, max_schedules, timeout)

    director = Director(explorer, callbacks, adapter, Tasks(asyncio.get_running_loop()))
    try:
        return await asyncio.to_thread(director.run)
    finally:
        director.stop()


def lose(store: Store, name: Name) -> bool:
    """Make every holder of a lock in a `memory://NAME` store lose its lease at once.

    The lock is then free. Returns whether it was held. The holders report the reason
    `session_lost`. This does not wait for them, so a task can call it too.
    """
    if not isinstance(store, Store):
        raise TypeError(f"store must be a tenure.Store, not {type(store).__name__}")
    connection = store._connection.stand_in() or store._connection
    return request(_native.lose(connection.address, encode("name", name)))
