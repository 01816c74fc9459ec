"""Leader elections."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from typing import Optional

from . import _native
from ._arguments import Name, Settings, decode, encode
from ._connection import Derived
from ._lease import Leadership
from ._lock import Lock
from ._process import request, request_async
from ._target import Target
from ._wanted import Claim


@dataclass(frozen=True)
class Leader:
    """A leader as other clients see it. It may be out of date when it arrives."""

    token: int
    value: bytes


class Election:
    """An election, whose leader holds a lock and publishes a value such as its address."""

    def __init__(
        self, native: Derived[_native.Election], settings: Settings, name: bytes = b""
    ) -> None:
        self._name = name
        self._native = native
        self._settings = settings

    def campaign(self, value: Name) -> Lock[Leadership]:
        """Return a lock whose holder is the leader and publishes `value`."""
        election, encoded = self._native, encode("value", value)
        claim = Claim((self._name,))
        target = Target(
            election.connection, claim, lambda _: election.get().candidate(encoded), value=encoded
        )
        return Lock(target, self._settings, Leadership)

    def leader(self) -> Optional[Leader]:
        """Read the current leader from the store."""
        return _leader(request(self._native.get().leader()))

    async def leader_async(self) -> Optional[Leader]:
        """Like `leader`, for asyncio."""
        return _leader(await request_async((await self._native.get_async()).leader()))

    def observe(self) -> Iterator[Optional[Leader]]:
        """Yield each new leader and each new value, and `None` when the leader is gone."""
        observer = self._native.get().observe()
        while True:
            yield _leader(request(observer.changed()))

    async def observe_async(self) -> AsyncIterator[Optional[Leader]]:
        """Like `observe`, for asyncio."""
        observer = (await self._native.get_async()).observe()
        while True:
            yield _leader(await request_async(observer.changed()))

    def __repr__(self) -> str:
        return f"<tenure.Election {decode(self._name)!r}>"


def _leader(found: tuple[int, bytes] | None) -> Leader | None:
    return None if found is None else Leader(*found)
