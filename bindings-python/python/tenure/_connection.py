"""A store's connection, which may be opened on first use."""

from __future__ import annotations

import copy
import os
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any, Generic, NamedTuple, Optional, TypeVar
from weakref import WeakKeyDictionary

from . import _native
from ._errors import TenureError, as_attribute_error
from ._process import prepare, request, request_async

T = TypeVar("T")

# Returns what a lazy store stands for in this thread or task, if that is a side of an exploration.
find_stand_in: ContextVar[Callable[[], StandIn | None]] = ContextVar(
    "tenure_stand_in", default=lambda: None
)


class Identity(NamedTuple):
    """It is equal for two connections only if they have the same locks."""

    address: str
    scope: Optional[str]


class Description(NamedTuple):
    """What the locks of a connected store need to know about it."""

    identity: Identity
    # Whether its locks last as long as a connection.
    has_sessions: bool


class Connection:
    """The native store, or the address at which to connect to it."""

    # It is called at each use, and after each grant, before the holder gets the lease.
    on_use: Callable[[], None] | None = None

    def __init__(self, address: str, native: _native.Store | None = None) -> None:
        self.native = native
        self.address = address
        self._is_lazy = native is None
        self._closed = False
        self._description: Description | None = None
        # It resolves relative paths now, because the working directory may change.
        self._template = _native.Connector(address)
        # By process ID, because a child cannot complete its parent's attempt.
        self._connectors: dict[int, _native.Connector] = {}

    def stand_in(self) -> StandIn | None:
        """Return the connection that the calling thread or task uses instead of this one."""
        return find_stand_in.get()() if self._is_lazy else None

    def get(self) -> _native.Store:
        if stand_in := self.stand_in():
            return stand_in.get()
        if self.native is None:
            self.native = request(self._connector().connect())
        return self.native

    async def get_async(self) -> _native.Store:
        if stand_in := self.stand_in():
            return stand_in.get()
        if self.native is None:
            self.native = await request_async(self._connector().connect())
        return self.native

    def close(self) -> _native.Operation[None]:
        """Begin to close the store, and return the operation that waits for the end."""
        if self.stand_in():
            # This store outlasts the side, and the side's other lazy stores share the stand-in.
            return copy.copy(self._template).close()

        self._closed = True
        prepare()
        return self._connector().close() if self.native is None else self.native.close()

    def connect_for_property(self) -> None:
        """Connect. A failure is also an `AttributeError`, which tools that list members expect."""
        try:
            self.get()
        except TenureError as error:
            raise as_attribute_error(error) from None

    def describe(self) -> Description:
        if stand_in := self.stand_in():
            return stand_in.describe()
        if self._description is None:
            store = self.get()
            (_, tenancy, *_), _ = store.guarantees()
            identity = Identity(self.address, store.scope)
            self._description = Description(identity, has_sessions=tenancy == "session")
        return self._description

    def _connector(self) -> _native.Connector:
        connector = self._connectors.setdefault(os.getpid(), copy.copy(self._template))
        if self._closed:  # Perhaps by the parent of this process.
            connector.close()
        return connector


class StandIn(Connection):
    """The store of one side of an exploration, which that side also gets for each lazy store."""

    on_use: Callable[[], None]

    def __init__(self, address: str, native: _native.Store, on_use: Callable[[], None]) -> None:
        super().__init__(address, native)
        self.on_use = on_use
        # What the objects of lazy stores have built from it.
        self.derived: WeakKeyDictionary[Derived[Any], Any] = WeakKeyDictionary()

    def get(self) -> _native.Store:
        self.on_use()
        return super().get()


class Derived(Generic[T]):
    """An object that is built from a connection as soon as that is connected."""

    def __init__(self, connection: Connection, build: Callable[[Connection], T]) -> None:
        self.connection = connection
        self._build = build
        is_connected = connection.native is not None and not connection.stand_in()
        self._value = build(connection) if is_connected else None

    def get(self) -> T:
        if stand_in := self.connection.stand_in():
            if self not in stand_in.derived:
                stand_in.derived[self] = self._build(stand_in)
            value: T = stand_in.derived[self]
            return value

        if self._value is None:
            self._value = self._build(self.connection)
        return self._value

    async def get_async(self) -> T:
        await self.connection.get_async()
        return self.get()
