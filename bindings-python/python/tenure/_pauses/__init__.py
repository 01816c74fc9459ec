"""Drives an exploration for `tenure.testing`. The native module chooses the schedules."""
