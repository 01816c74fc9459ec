"""Removes each fence's row before a schedule first uses it, because tokens start at 1 again."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable


class FenceRows:
    """The fences of one schedule. Any thread may use it."""

    def __init__(self, remove: Callable[[bytes], bool]) -> None:
        self._remove = remove
        self._lock = threading.Lock()
        self._is_removed: dict[bytes, bool] = {}

    def prepare(self, names: Iterable[bytes] = ()) -> bool:
        """Remove the rows of new names, and any that had to wait. Return whether all are gone."""
        with self._lock:
            for name in names:
                self._is_removed.setdefault(name, False)

            for name, is_removed in self._is_removed.items():
                if not is_removed:
                    self._is_removed[name] = self._remove(name)
            return all(self._is_removed.values())
