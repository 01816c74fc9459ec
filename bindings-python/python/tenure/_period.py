"""The options of a job that runs once per period."""

from __future__ import annotations

from datetime import datetime, timezone
from typing import NamedTuple, Optional, Union

from . import _native
from ._arguments import Duration, seconds
from ._errors import InvalidArgument

Time = Union[datetime, float]

# The end of the year 9999. A later time is probably in milliseconds, and would block the job.
_LATEST = 253_402_300_799

_NO_OPTIONS = (None,) * 5


class Schedule(NamedTuple):
    """The options of a period after validation."""

    native: _native.Period
    # The name of the option that defines the periods, and its values in seconds.
    rule: tuple[object, ...]
    due: Optional[float]
    # Whether only a successful run is recorded.
    retries: bool

    def repeats(self, earlier: Schedule, period: tuple[float, float]) -> bool:
        """Return whether a request now would be for the `period` that `earlier` has selected."""
        if self.rule != earlier.rule or self.retries != earlier.retries:
            return False
        start, end = period
        due = datetime.now(timezone.utc).timestamp() if self.due is None else self.due
        return self.rule[0] == "period" or start <= due < end


def schedule_of(
    once_per: Duration | None,
    at_least: Duration | None,
    period: tuple[Time, Time] | None,
    offset: Duration | None,
    due: datetime | None,
    retry: bool,
) -> Schedule | None:
    """Check the options of `Store.lock`, and return their period if they have one."""
    if retry and (once_per, at_least, period, offset, due) == _NO_OPTIONS:
        return None

    kinds = {"once_per": once_per, "at_least": at_least, "period": period}
    given = [name for name, value in kinds.items() if value is not None]
    if len(given) > 1:
        raise InvalidArgument(f"{' and '.join(given)} exclude each other")
    if once_per is None and (offset is not None or (period is None and not retry)):
        raise InvalidArgument("offset and retry need once_per; retry also works with period")
    if due is not None and not isinstance(due, datetime):
        raise TypeError(f"due must be a datetime, not {due!r}")
    at = None if due is None else _unix_seconds("due", due)
    if period is not None:
        if not isinstance(period, (tuple, list)) or len(period) != 2:
            raise TypeError(f"period must be a pair of a start and an end, not {period!r}")
        start, end = (_unix_seconds("period", bound) for bound in period)
        native = _native.Period.between(start, end, at, retry)
        return Schedule(native, ("period", start, end), at, retry)
    if (length := seconds("once_per", once_per)) is not None:
        shift = seconds("offset", offset) or 0
        native = _native.Period.every(length, shift, at, retry)
        return Schedule(native, ("once_per", length, shift), at, retry)
    if (interval := seconds("at_least", at_least)) is not None:
        return Schedule(_native.Period.at_least(interval, at), ("at_least", interval), at, False)
    if due is not None:
        raise InvalidArgument("due needs once_per, at_least or period")
    return None


def _unix_seconds(argument: str, time: Time) -> float:
    """Convert a time. A naive `datetime` is in the machine's zone."""
    if isinstance(time, bool) or not isinstance(time, (datetime, int, float)):
        raise TypeError(f"{argument} takes datetimes or Unix seconds, not {time!r}")
    number = time.timestamp() if isinstance(time, datetime) else time
    if not 0 <= number <= _LATEST:
        raise InvalidArgument(f"{argument} must not be before 1970 or after 9999, as {time} is")
    return number
