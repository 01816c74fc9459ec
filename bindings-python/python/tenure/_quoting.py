"""Quotes a lock's name in a message."""

from __future__ import annotations

# The native library quotes as many bytes.
_MAX_QUOTED = 200


def quoted(name: object) -> str:
    """Return the `repr` of a name or a key, or only of its start if it is long."""
    if isinstance(name, str) and len(name) > _MAX_QUOTED:
        return repr(name[:_MAX_QUOTED] + "...")
    if isinstance(name, bytes) and len(name) > _MAX_QUOTED:
        return repr(name[:_MAX_QUOTED] + b"...")
    return repr(name)
