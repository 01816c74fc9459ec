"""Times of day from the native module."""

from datetime import datetime, timedelta, timezone


def utc(unix_seconds: float) -> datetime:
    """Convert Unix seconds. Unlike `fromtimestamp`, this reaches the year 9999 on every system."""
    return datetime.fromtimestamp(0, timezone.utc) + timedelta(seconds=unix_seconds)
