"""Keeps an exclusive lease that ends inside a transaction of Django until that transaction ends.

Otherwise the next holder would read the data from before the commit.
"""

from .caller import keeps_advisory_lock
from .closing import defer_close
from .ticket import TicketRelease
from .use import Use

__all__ = ["TicketRelease", "Use", "defer_close", "keeps_advisory_lock"]
