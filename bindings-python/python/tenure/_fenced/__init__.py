"""Fenced transactions on the application's own database client."""

from .block import FencedBlock
from .call import Holder, Queues

__all__ = ["FencedBlock", "Holder", "Queues"]
