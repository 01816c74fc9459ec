"""How each kind of database shows a blocked statement, and removes a fence's row."""

from __future__ import annotations

import hashlib
import re
from abc import ABC, abstractmethod

from .. import _native
from .._errors import Unsupported
from .._fenced.database import is_in_transaction
from .own_connection import OwnConnection
from .side import Side


class Server(ABC):
    def __init__(self, own: OwnConnection) -> None:
        self._own = own

    @abstractmethod
    def has_waiter(self) -> bool:
        """Return whether a statement is waiting for a lock."""

    @abstractmethod
    def remove_fence(self, name: bytes) -> bool:
        """Remove the row of the fence `name`, if any. Return `False` if that must wait."""

    def must_wait(self, statement: str, driver: object) -> bool:
        """Return whether `statement` would wait for a lock, unseen by `has_waiter`."""
        return False

    def note_statement(self, side: Side, statement: str, driver: object) -> None:  # noqa: B027
        """Learn of a statement that `side` is about to send on the connection `driver`."""

    def _remove_by_key(self, delete: str, find_table: str, name: bytes) -> bool:
        try:
            self._own.query(delete, hashlib.sha256(name).hexdigest())
        except Exception:
            # An application that keeps its fences in its own tables need not have Tenure's.
            if self._own.query(find_table):
                raise
        return True


class Postgres(Server):
    _WAITERS = """SELECT 1 FROM pg_stat_activity
        WHERE datname = current_database() AND cardinality(pg_blocking_pids(pid)) > 0"""
    _DELETE = """DELETE FROM tenure_v1_fence WHERE key = decode(CAST($1 AS text), 'hex')
        AND set_config('lock_timeout', '30s', true) IS NOT NULL"""
    _FIND_TABLE = "SELECT 1 WHERE to_regclass('tenure_v1_fence') IS NOT NULL"

    def has_waiter(self) -> bool:
        return bool(self._own.query(self._WAITERS))

    def remove_fence(self, name: bytes) -> bool:
        return self._remove_by_key(self._DELETE, self._FIND_TABLE, name)


class Mysql(Server):
    # `INNODB_TRX` is a cache that is not refreshed while something polls it.
    _STATUS = "SHOW ENGINE INNODB STATUS"
    # The next line names the table, with its database.
    _WAIT = re.compile(r"^-+ TRX HAS BEEN WAITING .*\n(.*)", re.MULTILINE)
    _COUNT_WAITS = "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'"
    _DELETE = "DELETE FROM tenure_v1_fence WHERE key_hash = UNHEX($1)"
    _FIND_TABLE = "SHOW TABLES LIKE 'tenure_v1_fence'"

    def __init__(self, own: OwnConnection) -> None:
        super().__init__(own)
        self._name = str(own.query("SELECT DATABASE()")[0][0])
        self._may_read_status = True
        try:
            own.query(self._STATUS)
        except Exception:  # noqa: BLE001 - each driver has its own class for a missing privilege
            self._may_read_status = False

    def has_waiter(self) -> bool:
        if not self._may_read_status:
            return str(self._own.query(self._COUNT_WAITS)[0][-1]) != "0"

        status = str(self._own.query(self._STATUS)[0][-1])
        return any(self._name in lock for lock in self._WAIT.findall(status))

    def remove_fence(self, name: bytes) -> bool:
        return self._remove_by_key(self._DELETE, self._FIND_TABLE, name)


class Sqlite(Server):
    """SQLite does not show who waits. So the sides' statements tell who has locked the file."""

    _WRITE = re.compile(
        r"\s*(INSERT|UPDATE|DELETE|REPLACE|BEGIN\s+(IMMEDIATE|EXCLUSIVE))\b", re.IGNORECASE
    )
    _DELETE = "DELETE FROM tenure_records WHERE id = $1"

    def __init__(self, own: OwnConnection) -> None:
        super().__init__(own)
        # The side and the connection of the latest write.
        self._writer: tuple[Side, object] | None = None

        own.query("PRAGMA busy_timeout = 0")
        _, _, file = own.query("PRAGMA database_list")[0]
        if not file:
            raise Unsupported(
                "database must be a file, because the sides cannot wait for each other in SQLite's "
                'memory; in Django, set DATABASES[...]["TEST"]["NAME"]'
            )

    def has_waiter(self) -> bool:
        return False

    def remove_fence(self, name: bytes) -> bool:
        try:
            self._own.query(self._DELETE, _native.fence_record(name))
        except Exception as error:
            if "database is locked" in str(error):
                return False
            if "no such table" not in str(error):
                raise
        return True

    def must_wait(self, statement: str, driver: object) -> bool:
        return bool(self._WRITE.match(statement)) and self._locked_by() not in (None, driver)

    def note_statement(self, side: Side, statement: str, driver: object) -> None:
        if self._WRITE.match(statement):
            self._writer = side, driver
        elif self._locked_by() is None:
            self._writer = None  # Its connection's next transaction may only read.

    def _locked_by(self) -> object:
        """Return the connection that has written in its open transaction, if any."""
        if (writer := self._writer) is None:
            return None

        side, driver = writer
        try:
            return driver if not side.has_ended and is_in_transaction(driver) else None
        except Exception:  # noqa: BLE001 - the connection is closed
            return None


SERVERS: dict[str, type[Server]] = {"postgresql": Postgres, "mysql": Mysql, "sqlite": Sqlite}
