"""Proves the time guarantee and the order of a quorum's tokens. See docs/verification/proof.md."""

import sys
from typing import Any

from protocol.flaws import FLAWS, Flaw
from protocol.induction import Model, can_reach, can_violate_theorem, counterexamples
from protocol.leases import Leases, Renewal
from protocol.queues import Queues
from protocol.tickets import Tickets
from protocol.tokens import Tokens
from solver import Undecided

# A contradictory axiom or guard would make a proof vacuous. These runs take every step.
LEASE_RUNS = [
    "send_lock grant acquire shorten send_renew renew tick extend",
    "send_lock grant end send_release release send_lock grant acquire",
]
QUEUE_RUNS = [
    *LEASE_RUNS,
    "send_lock enqueue join_queue hand_over send_claim grant_handed acquire_from_queue",
    "send_lock enqueue join_queue send_renew renew_entry send_claim grant_place acquire_from_queue",
    "send_lock enqueue end send_release release_entry send_lock grant acquire",
]
TICKET_RUNS = [
    f"{run} detach send_extension extend_ticket"
    for run in [*QUEUE_RUNS, "send_lock grant acquire detach end_ticket send_lock grant acquire"]
]
TOKEN_RUNS = ["send_offer accept take_token restore send_offer accept take_token"]


def prove(title: str, model: Model[Any], runs: list[str]) -> None:
    if counterexample := next(counterexamples(model), None):
        sys.exit(f"FAILED  {title}: {counterexample}")
    for step in model.steps():
        if not any(step.__name__ in run.split() for run in runs):
            sys.exit(f"FAILED  {title}: no run takes the step {step.__name__}")
    for run in runs:
        if not can_reach(model, run, model.has_holder):
            sys.exit(f"FAILED  {title}: this run cannot end with a holder: {run}")
    size = f"{len(model.steps())} steps, {len(model.invariants())} invariants"
    print(f"proved  {title} ({size})", flush=True)


def catch(flaw: Flaw) -> None:
    name = type(flaw.model).__name__
    counterexample = next(counterexamples(flaw.model), None)
    if counterexample is None:
        sys.exit(f"FAILED  the proof accepts the planted flaw {name}")
    if not can_violate_theorem(flaw.model, flaw.run):
        sys.exit(f"FAILED  the planted flaw {name} does no harm in this run: {flaw.run}")
    print(f"caught  {name}: {counterexample}", flush=True)


def main() -> None:
    for renewal in Renewal:
        contract = f"if renewals {renewal.value}"
        prove(f"T1 for leases and quorums, {contract}", Leases(renewal), LEASE_RUNS)
        prove(f"T1 for queues, {contract}", Queues(renewal), QUEUE_RUNS)
    prove(f"T1 for tickets, if renewals {Renewal.KEEPS.value}", Tickets(Renewal.KEEPS), TICKET_RUNS)
    prove("S13 for quorums", Tokens(), TOKEN_RUNS)
    for flaw in FLAWS:
        catch(flaw)


if __name__ == "__main__":
    try:
        main()
    except Undecided as error:
        sys.exit(f"FAILED  {error}")
