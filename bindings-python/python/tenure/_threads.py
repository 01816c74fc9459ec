"""Tenure's Python threads, also in a process in which gevent has replaced threads."""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable
from types import BuiltinFunctionType


def has_greenlets() -> bool:
    """Return whether `threading` has been patched to run greenlets."""
    return not isinstance(threading.get_ident, BuiltinFunctionType)


def is_gevent_worker() -> bool:
    """Return whether this is a real thread beside gevent's main one, as in its thread pool.

    Greenlets of the main thread cannot wake it, and its own do not run while it works or is idle.
    """
    gevent = sys.modules.get("gevent") if has_greenlets() else None
    return gevent is not None and not gevent.get_hub().main_hub


def start_thread(name: str, function: Callable[[], object]) -> None:
    """Start a daemon thread, or raise `RuntimeError`."""
    if is_gevent_worker():
        sys.modules["gevent.monkey"].get_original("_thread", "start_new_thread")(function, ())
    else:
        threading.Thread(target=function, name=name, daemon=True).start()
