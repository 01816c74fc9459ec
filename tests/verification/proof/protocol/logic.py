"""The notation that the models use in addition to z3's.

A formula over z3 values uses `&` for "and", `|` for "or" and `~` for "not".
`s._replace(x=y)` is the state `s` with the field `x` changed.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from z3 import And, ExprRef, FreshFunction, If, SortRef


@dataclass(frozen=True)
class Table:
    """An immutable map with a value for every key. Read it as `table(key)`."""

    read: Callable[..., ExprRef]

    def __call__(self, *key: ExprRef) -> ExprRef:
        return self.read(*key)

    def set(self, *key: ExprRef, to: ExprRef | bool) -> Table:
        """Returns a copy that differs only at `key`."""

        def read(*other: ExprRef) -> ExprRef:
            is_key = And([left == right for left, right in zip(key, other, strict=True)])
            return If(is_key, to, self(*other))

        return Table(read)


def table(*sorts: SortRef) -> Table:
    """`table(K, V)` maps each K to an arbitrary V."""
    return Table(FreshFunction(*sorts))


def earlier(first: ExprRef, second: ExprRef) -> ExprRef:
    return If(first <= second, first, second)


def later(first: ExprRef, second: ExprRef) -> ExprRef:
    return If(first >= second, first, second)
