"""The context manager for a fenced transaction whose token is already known."""

from __future__ import annotations

from contextlib import AbstractAsyncContextManager
from types import TracebackType
from typing import Any

from .database import complete
from .holder import Holder
from .transaction import Transaction


class FencedBlock:
    """One fenced transaction, for `with` or `async with`.

    The steps are written once, as coroutines. On a blocking client they never suspend, so `with`
    runs them without an event loop.
    """

    def __init__(self, holder: Holder, transaction: Transaction) -> None:
        self._holder = holder
        self._transaction = transaction
        self._manager: AbstractAsyncContextManager[Any] | None = None

    def __enter__(self) -> Any:  # noqa: ANN401 - the type is the client's
        return complete(self._begin(is_async=False))

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        complete(self.__aexit__(kind, error, traceback))

    async def __aenter__(self) -> Any:  # noqa: ANN401
        return await self._begin(is_async=True)

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if self._manager is not None:
            await self._manager.__aexit__(kind, error, traceback)

    async def _begin(self, *, is_async: bool) -> object:
        self._transaction.use(is_async=is_async)
        self._manager = self._transaction.run(self._holder)
        return await self._manager.__aenter__()
