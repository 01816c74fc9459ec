"""Leader elections."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass

from . import _native
from ._arguments import Name, Settings, encode
from ._lease import Leadership
from ._lock import Lock
from ._process import request, request_async


@dataclass(frozen=True)
class Leader:
    """A leader as other clients see it. It may be out of date when it arrives."""

    token: int
    value: bytes


class Election:
    """An election, whose leader holds a lock and publishes a value such as its address."""

    def __init__(self, native: _native.Election, settings: Settings) -> None:
        self._native = native
        self._settings = settings

    def campaign(self, value: Name) -> Lock[Leadership]:
        """Return a lock whose holder is the leader and publishes `value`."""
        return Lock(self._native.candidate(encode("value", value)), self._settings, Leadership)

    def leader(self) -> Leader | None:
        """Read the current leader from the store."""
        return _leader(request(self._native.leader()))

    async def leader_async(self) -> Leader | None:
        """Like `leader`, for asyncio."""
        return _leader(await request_async(self._native.leader()))

    def observe(self) -> Iterator[Leader | None]:
        """Yield each new leader and each new value, and `None` when the leader is gone."""
        observer = self._native.observe()
        while True:
            yield _leader(request(observer.changed()))

    async def observe_async(self) -> AsyncIterator[Leader | None]:
        """Like `observe`, for asyncio."""
        observer = self._native.observe()
        while True:
            yield _leader(await request_async(observer.changed()))


def _leader(found: tuple[int, bytes] | None) -> Leader | None:
    return None if found is None else Leader(*found)
