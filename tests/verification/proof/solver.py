"""Runs z3 so that a result depends on neither the clock nor chance."""

import z3

SEED = 1

# The limit for one query, in z3's own count of the work that it has done.
RESOURCE_LIMIT = 200_000_000


class Undecided(Exception):
    """z3 answered `unknown`. That neither proves a claim nor refutes a planted flaw."""


def find_model(name: str, *formulas: z3.BoolRef) -> z3.ModelRef | None:
    """Returns values that satisfy all `formulas`, or `None` if z3 proves that there are none."""
    solver = z3.Solver(ctx=formulas[0].ctx)
    solver.set(random_seed=SEED, rlimit=RESOURCE_LIMIT)
    solver.add(*formulas)
    result = solver.check()
    if result == z3.unknown:
        raise Undecided(f"z3 could not decide `{name}`: {solver.reason_unknown()}")
    return solver.model() if result == z3.sat else None
