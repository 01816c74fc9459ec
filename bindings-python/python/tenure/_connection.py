"""A store's connection, which may be opened on first use."""

from __future__ import annotations

import copy
import os
from collections.abc import Callable
from typing import Generic, TypeVar

from . import _native
from ._errors import TenureError, as_attribute_error
from ._process import prepare, request, request_async

T = TypeVar("T")


class Connection:
    """The native store, or the address at which to connect to it."""

    def __init__(self, address: str, native: _native.Store | None = None) -> None:
        self.native = native
        self.address = address
        self._closed = False
        # It resolves relative paths now, because the working directory may change.
        self._template = _native.Connector(address)
        # By process ID, because a child cannot complete its parent's attempt.
        self._connectors: dict[int, _native.Connector] = {}

    def get(self) -> _native.Store:
        if self.native is None:
            self.native = request(self._connector().connect())
        return self.native

    async def get_async(self) -> _native.Store:
        if self.native is None:
            self.native = await request_async(self._connector().connect())
        return self.native

    def close(self) -> _native.Operation[None]:
        """Begin to close the store, and return the operation that waits for the end."""
        self._closed = True
        prepare()
        return self._connector().close() if self.native is None else self.native.close()

    def connect_for_property(self) -> None:
        """Connect. A failure is also an `AttributeError`, which tools that list members expect."""
        try:
            self.get()
        except TenureError as error:
            raise as_attribute_error(error) from None

    @property
    def identity(self) -> object:
        """A value that is equal for two connections only if they have the same locks."""
        return self.address, self.get().scope

    def _connector(self) -> _native.Connector:
        connector = self._connectors.setdefault(os.getpid(), copy.copy(self._template))
        if self._closed:  # Perhaps by the parent of this process.
            connector.close()
        return connector


class Derived(Generic[T]):
    """A native object that is built from the store as soon as that is connected."""

    def __init__(self, connection: Connection, build: Callable[[_native.Store], T]) -> None:
        self.connection = connection
        self._build = build
        self._value = None if connection.native is None else build(connection.native)

    def get(self) -> T:
        if self._value is None:
            self._value = self._build(self.connection.get())
        return self._value

    async def get_async(self) -> T:
        await self.connection.get_async()
        return self.get()
