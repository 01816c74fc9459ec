"""The exploration's own connection to the database, outside of the application's pool."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

Rows = Sequence[Sequence[object]]


class OwnConnection(ABC):
    """Any thread may use it. It has a thread of its own, because most clients are tied to one."""

    def __init__(self) -> None:
        self._thread = ThreadPoolExecutor(1, "tenure-testing-database")

    def query(self, text: str, value: str | None = None) -> Rows:
        """Run a statement in a transaction of its own. `value` is that of its placeholder `$1`."""
        return self._thread.submit(self._query, text, value).result()

    def close(self) -> None:
        with self._thread:
            self._thread.submit(self._close).result()

    @abstractmethod
    def _query(self, text: str, value: str | None) -> Rows:
        """Connect if necessary, and run the statement."""

    @abstractmethod
    def _close(self) -> None:
        """Close the connection, if it was opened."""
