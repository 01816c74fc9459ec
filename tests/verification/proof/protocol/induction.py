"""What a model consists of, and how it is proved."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Generic, TypeVar

from z3 import And, BoolRef, Context, Not

from solver import find_model

S = TypeVar("S")


@dataclass(frozen=True)
class Step(Generic[S]):
    """An atomic step. A `Fresh...` value in it may be anything that satisfies the guard."""

    guard: list[BoolRef]
    after: S


class Model(ABC, Generic[S]):
    """A transition system with states of type `S`. Its steps may happen in any order."""

    @abstractmethod
    def arbitrary_state(self) -> S:
        """Returns a state about which nothing is known."""

    @abstractmethod
    def axioms(self) -> list[BoolRef]:
        """Returns the assumptions that do not depend on the state."""

    @abstractmethod
    def initial(self, s: S) -> list[BoolRef]:
        """Returns what is true before the first step."""

    @abstractmethod
    def steps(self) -> list[Callable[[S], Step[S]]]:
        """Returns everything that can happen."""

    @abstractmethod
    def theorems(self) -> list[Callable[[S], BoolRef]]:
        """Returns the claims about every reachable state."""

    @abstractmethod
    def invariants(self) -> list[Callable[[S], BoolRef]]:
        """Returns the induction hypothesis. It is proved too, so a reader need not trust it."""

    @abstractmethod
    def has_holder(self, s: S) -> BoolRef:
        """Returns whether the theorems apply to some client in `s`."""


def is_possible(name: str, *formulas: BoolRef) -> bool:
    # A new context keeps the search independent of earlier queries.
    return find_model(name, And(*formulas).translate(Context())) is not None


def counterexamples(model: Model[S]) -> Iterator[str]:
    """Describes each part of the induction that z3 refutes. If there is none, it is a proof."""
    s, axioms = model.arbitrary_state(), model.axioms()

    def refute(
        where: str, given: list[BoolRef], claims: list[Callable[[S], BoolRef]], state: S
    ) -> Iterator[str]:
        for claim in claims:
            name = f"{claim.__name__} fails {where}"
            if is_possible(name, *axioms, *given, Not(claim(state))):
                yield name

    hypothesis = [invariant(s) for invariant in model.invariants()]
    yield from refute("initially", model.initial(s), model.invariants(), s)
    yield from refute("despite the invariants", hypothesis, model.theorems(), s)
    for take in model.steps():
        step = take(s)
        # If the step leaves an invariant's formula unchanged, the hypothesis already states it.
        affected = [
            invariant
            for invariant, before in zip(model.invariants(), hypothesis, strict=True)
            if not invariant(step.after).eq(before)
        ]
        yield from refute(f"after {take.__name__}", hypothesis + step.guard, affected, step.after)


def can_reach(model: Model[S], run: str, goal: Callable[[S], BoolRef]) -> bool:
    """Returns whether the steps named in `run` can lead from an initial state to `goal`."""
    steps = {take.__name__: take for take in model.steps()}
    s = model.arbitrary_state()
    conditions = model.axioms() + model.initial(s)
    for name in run.split():
        step = steps[name](s)
        conditions += step.guard
        s = step.after
    return is_possible(run, *conditions, goal(s))


def can_violate_theorem(model: Model[S], run: str) -> bool:
    return can_reach(model, run, lambda s: Not(And([claim(s) for claim in model.theorems()])))
