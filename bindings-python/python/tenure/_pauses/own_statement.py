"""The statement of a fenced call that is being sent, which a timeline names instead of its SQL."""

from __future__ import annotations

import re
from contextvars import ContextVar
from enum import Enum, auto
from typing import NamedTuple


class Purpose(Enum):
    # It limits PostgreSQL's wait for the next statement. A test's own hooks get no point at it,
    # because replays that 0.1.4 printed count their points without it.
    LIMIT_WAIT = auto()
    # It locks a fence's row, to install or check a token, and so it may wait for the other side.
    LOCK_FENCE = auto()
    # It follows the block, and only the commit follows it.
    END_BLOCK = auto()
    OTHER = auto()


class OwnStatement(NamedTuple):
    text: str
    purpose: Purpose
    # Such as "the statement that installs token 2".
    description: str

    def replace_in(self, label: str) -> str | None:
        """Return `label` with the description instead of the SQL, or `None` if it has no SQL."""
        # The client has rewritten the placeholders, and the label may have only the beginning.
        first_word = self.text.split()[0]
        found = re.search(rf"\b{re.escape(first_word)}\b", label, re.IGNORECASE)
        return label[: found.start()] + self.description if found else None


being_sent: ContextVar[OwnStatement | None] = ContextVar("tenure_testing_statement", default=None)
