"""Fences that the store keeps."""

from __future__ import annotations

from ._arguments import decode
from ._connection import Connection
from ._process import request, request_async


class Fence:
    """A fence in the store, for tokens that arrive in requests. Name it after its lock.

    Each method raises `StaleToken` if the fence has seen a later holder. A later holder can still
    get in between a check and a write; only a check in the write's own transaction prevents that.
    """

    def __init__(self, store: Connection, name: bytes) -> None:
        self._store = store
        self._name = name

    def install(self, token: int) -> None:
        """Reject lower tokens from now on."""
        request(self._store.get().fence(self._name, token, read=False, install=True))

    async def install_async(self, token: int) -> None:
        """Like `install`, for asyncio."""
        store = await self._store.get_async()
        await request_async(store.fence(self._name, token, read=False, install=True))

    def admit(self, token: int) -> None:
        """Check a writer's token, and reject lower ones from now on."""
        request(self._store.get().fence(self._name, token, read=False, install=False))

    async def admit_async(self, token: int) -> None:
        """Like `admit`, for asyncio."""
        store = await self._store.get_async()
        await request_async(store.fence(self._name, token, read=False, install=False))

    def install_read(self, read_token: int) -> None:
        """Reject the writers before this reader from now on."""
        request(self._store.get().fence(self._name, read_token, read=True, install=True))

    async def install_read_async(self, read_token: int) -> None:
        """Like `install_read`, for asyncio."""
        store = await self._store.get_async()
        await request_async(store.fence(self._name, read_token, read=True, install=True))

    def admit_read(self, read_token: int) -> None:
        """Check that no writer came after this reader."""
        request(self._store.get().fence(self._name, read_token, read=True, install=False))

    async def admit_read_async(self, read_token: int) -> None:
        """Like `admit_read`, for asyncio."""
        store = await self._store.get_async()
        await request_async(store.fence(self._name, read_token, read=True, install=False))

    def __repr__(self) -> str:
        return f"<tenure.Fence {decode(self._name)!r}>"
