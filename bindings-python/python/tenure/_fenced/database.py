"""What a fenced transaction needs from a database client."""

from __future__ import annotations

import inspect
import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine, Hashable, Sequence
from contextlib import AsyncExitStack
from typing import Any, NamedTuple, TypeVar

from .._errors import Unsupported
from .commit import Commit

T = TypeVar("T")

# Ends each message about an open transaction, which may be that of another lease.
MULTI_LOCK_ADVICE = "; for two locks in one transaction, use a multi-lock"

# Makes sure that the open transaction is still the checked one, or raises an exception.
Verify = Callable[[], Coroutine[Any, Any, None]]

# The dialect's placeholders, which occur once each and in order.
PLACEHOLDER = re.compile(r"[$?](\d)")

_SERVERS = {"postgresql": "postgresql", "mysql": "mysql", "mariadb": "mysql", "sqlite": "sqlite"}

# What an address means if it leaves the host or the port out.
_DEFAULT_HOSTS = ("localhost", "127.0.0.1", "::1")
_DEFAULT_PORT = "3306"

# The flag in the status of MySQL's replies.
_SERVER_STATUS_IN_TRANS = 1


class Address(NamedTuple):
    """Identifies a database, as far as its client can tell."""

    host: str
    port: str
    name: str

    @classmethod
    def of(cls, host: object, port: object, name: object) -> Address:
        host = None if host in _DEFAULT_HOSTS else host
        port = None if str(port) == _DEFAULT_PORT else port
        return cls(str(host or ""), str(port or ""), str(name or ""))


class Database(ABC):
    """The application's client, for the length of one call."""

    server: str
    # Is equal for the clients that share a pool, an engine or an alias.
    client_key: Hashable
    # It is needed only on MySQL and SQLite.
    address: Address
    is_async = False
    # Whether a test framework turns each transaction into a savepoint of its own.
    is_in_test_transaction = False

    @property
    def number(self) -> int:
        """Is equal for two clients only if they use the same database.

        On PostgreSQL the machine asks the server about other clients. Elsewhere it cannot.
        """
        has_address = self.server != "postgresql" and not self._is_in_memory
        return hash(self.address if has_address else self.client_key) % 2**64

    @property
    def _is_in_memory(self) -> bool:
        name = self.address.name
        return self.server == "sqlite" and (not name or ":memory:" in name or "mode=memory" in name)

    async def connect(self, stack: AsyncExitStack) -> None:  # noqa: B027
        """Take a connection or session from a pool or factory. `stack` gives it back."""

    @abstractmethod
    async def begin(self, stack: AsyncExitStack, first_statement: str) -> object:
        """Begin a transaction that ends with `stack`, and return what the block gets.

        Raises `RuntimeError` if the client is in a transaction, or has pending changes.
        """

    @abstractmethod
    async def execute(self, text: str, values: Sequence[str]) -> Sequence[object]:
        """Return the statement's first row, or else its last insert ID as a row."""

    @abstractmethod
    def driver_connection(self) -> object:
        """Return the driver's own connection of the open transaction."""

    @abstractmethod
    def driver_error(self, error: Exception) -> BaseException | None:
        """Return the driver's exception that `error` is or wraps, if any."""

    async def before_block(self, before_hooks: Callable[[], None]) -> None:  # noqa: B027
        """Prepare the client for the block.

        If the application's hooks can begin another transaction after the commit, call
        `before_hooks` first.
        """

    @abstractmethod
    async def commit(self, transaction: AsyncExitStack, verify: Verify, commit: Commit) -> None:
        """Commit with `verify` as the last statement, and record the outcome in `commit`.

        `transaction` is the stack that `begin` got. Raises `RuntimeError` if the client is going to
        roll back.
        """

    def error_code(self, error: Exception) -> str | None:
        """Return the code of `error` for the dialect, or `None` if it is not the database's."""
        cause = self.driver_error(error)
        if cause is None:
            return None
        if self.server == "postgresql":
            return _sqlstate(cause)
        if self.server == "mysql":
            return _mysql_number(cause)
        return str(cause)


def _sqlstate(error: BaseException) -> str:
    fields = error.args[0] if error.args else None
    if isinstance(fields, dict):  # pg8000
        return str(fields.get("C", ""))
    return getattr(error, "sqlstate", None) or getattr(error, "pgcode", None) or ""


def _mysql_number(error: BaseException) -> str:
    # mysql-connector has `errno`, which is -1 for an error without a number.
    number = getattr(error, "errno", None) or (error.args[0] if error.args else None)
    return str(number) if isinstance(number, int) and number > 0 else ""


def server_of(vendor: str) -> str:
    """Convert an ORM's name for a database to the dialect's."""
    if vendor not in _SERVERS:
        raise Unsupported(f"fenced transactions need PostgreSQL, MySQL or SQLite, not {vendor}")
    return _SERVERS[vendor]


def is_in_transaction(driver: Any) -> bool | None:  # noqa: ANN401 - any driver's connection
    """Ask a driver's connection, because an ORM misses what was done behind its back."""
    if hasattr(getattr(driver, "info", None), "transaction_status"):  # psycopg 2 and 3
        active, in_transaction, in_error = 1, 2, 3
        return driver.info.transaction_status in (active, in_transaction, in_error)
    if hasattr(driver, "is_in_transaction"):  # asyncpg
        return bool(driver.is_in_transaction())
    if hasattr(driver, "in_transaction"):  # sqlite3, aiosqlite and mysql-connector
        return bool(driver.in_transaction)
    if hasattr(driver, "_in_transaction"):  # pg8000 has no public form.
        return bool(driver._in_transaction)
    if hasattr(driver, "server_status"):  # PyMySQL and aiomysql
        return bool(driver.server_status & _SERVER_STATUS_IN_TRANS)
    return None


def is_autocommit(driver: Any) -> bool:  # noqa: ANN401
    """Return whether a connection that has just written is in no transaction."""
    is_open = is_in_transaction(driver)
    if is_open is not None:
        return not is_open
    if hasattr(driver, "get_autocommit"):  # mysqlclient
        return bool(driver.get_autocommit())
    return getattr(driver, "autocommit", None) is True


def class_names(client: object, package: str) -> set[str]:
    """Return the names of the client's class and its bases that `package` defines."""
    classes = type(client).__mro__
    return {kind.__name__ for kind in classes if kind.__module__.partition(".")[0] == package}


async def enter(stack: AsyncExitStack, manager: Any) -> Any:  # noqa: ANN401
    """Enter a blocking or an asynchronous context manager."""
    if hasattr(manager, "__aenter__"):
        return await stack.enter_async_context(manager)
    return stack.enter_context(manager)


async def result_of(call: Any) -> Any:  # noqa: ANN401
    """Return the result of a blocking or an asynchronous call."""
    return await call if inspect.isawaitable(call) else call


def complete(coroutine: Coroutine[Any, Any, T]) -> T:
    """Return the result of a coroutine that never suspends."""
    try:
        coroutine.send(None)
    except StopIteration as stop:
        result: T = stop.value
        return result
    raise AssertionError("a blocking client has suspended its caller")
