"""The time guarantee for `Lease::detach`, and for the tickets that extend a detached grant.

This adds steps to `Queues`. It holds only if renewals keep earlier promises (S45). Any number of
processes may use copies of one ticket, and those do not exclude each other.
"""

from collections.abc import Callable

from z3 import (
    And,
    ArithRef,
    BoolRef,
    Consts,
    Exists,
    ExprRef,
    ForAll,
    FreshConst,
    FreshReal,
    Function,
    Implies,
    Or,
)

from .induction import Step
from .leases import is_valid, keeps_for, time_left
from .participants import Attempt, a
from .queues import STORE, Queues
from .state import DETACHED, ENDED, HELD, Extension, State, Time, margin

# The attempt whose nonce the ticket carries.
grant_of = Function("grant_of", Extension, Attempt)
# The process that uses the ticket. Only its clock and margin matter.
user = Function("user", Extension, Attempt)
# The send time, on the user's clock.
asked_at = Function("asked_at", Extension, Time)
# The usable part of the remaining TTL that the store reports.
remaining = Function("remaining", Extension, Time)

e, e2 = Consts("e e2", Extension)


class Tickets(Queues):
    def initial(self, s: State) -> list[BoolRef]:
        return [*super().initial(s), ForAll(e, ~s.extension_sent(e) & ~s.extension_replied(e))]

    def steps(self) -> list[Callable[[State], Step[State]]]:
        tickets = [self.send_extension, self.extend_ticket, self.end_ticket]
        return [self.detach, *tickets, *super().steps()]

    # The claims

    def theorems(self) -> list[Callable[[State], BoolRef]]:
        return [*super().theorems(), self.ticket_excludes_leases, self.ticket_excludes_tickets]

    def ticket_time_left(self, s: State, extension: ExprRef) -> ArithRef:
        """`Detached::time_left` counts from the send of the extension."""
        return time_left(s, user(extension), asked_at(extension) + remaining(extension))

    def is_relied_on(self, s: State, extension: ExprRef) -> BoolRef:
        return And(
            s.extension_replied(extension),
            s.phase(grant_of(extension)) == DETACHED,
            self.ticket_time_left(s, extension) > 0,
        )

    def ticket_excludes_leases(self, s: State) -> BoolRef:
        both = self.is_relied_on(s, e) & is_valid(s, a)
        return ForAll([e, a], Implies(both, grant_of(e) == a))

    def ticket_excludes_tickets(self, s: State) -> BoolRef:
        both = self.is_relied_on(s, e) & self.is_relied_on(s, e2)
        return ForAll([e, e2], Implies(both, grant_of(e) == grant_of(e2)))

    def has_holder(self, s: State) -> BoolRef:
        return Exists(e, self.is_relied_on(s, e))

    # The client's step

    def detach(self, s: State) -> Step[State]:
        """After this, no guard lets the machine send a request for the nonce."""
        client = FreshConst(Attempt)
        return Step([s.phase(client) == HELD], s._replace(phase=s.phase.set(client, to=DETACHED)))

    # Assumed: the ticket's users and the store

    def send_extension(self, s: State) -> Step[State]:
        extension = FreshConst(Extension)
        phase = s.phase(grant_of(extension))
        guard = [
            Or(phase == DETACHED, phase == ENDED),
            asked_at(extension) <= s.clock(user(extension)),
        ]
        return Step(guard, s._replace(extension_sent=s.extension_sent.set(extension, to=True)))

    def extend_ticket(self, s: State) -> Step[State]:
        """The store extends only the ticket's own grant, and never shortens it."""
        extension, expiry = FreshConst(Extension), FreshReal()
        guard = [
            s.extension_sent(extension),
            s.owner(STORE) == grant_of(extension),
            expiry >= s.time + remaining(extension) + margin(user(extension)),
            expiry >= s.expiry(STORE),
        ]
        after = s._replace(
            expiry=s.expiry.set(STORE, to=expiry),
            extension_replied=s.extension_replied.set(extension, to=True),
        )
        return Step(guard, after)

    def end_ticket(self, s: State) -> Step[State]:
        """All users stop relying on the grant. Only then does `send_release` apply to it."""
        client = FreshConst(Attempt)
        return Step([s.phase(client) == DETACHED], s._replace(phase=s.phase.set(client, to=ENDED)))

    # The induction hypothesis

    def invariants(self) -> list[Callable[[State], BoolRef]]:
        return [*super().invariants(), self.extensions_follow_detach, self.extensions_are_kept]

    def extensions_follow_detach(self, s: State) -> BoolRef:
        phase = s.phase(grant_of(e))
        follows = And(Or(phase == DETACHED, phase == ENDED), asked_at(e) <= s.clock(user(e)))
        return ForAll(e, Implies(s.extension_sent(e) | s.extension_replied(e), follows))

    def extensions_are_kept(self, s: State) -> BoolRef:
        is_kept = keeps_for(s, STORE, grant_of(e), self.ticket_time_left(s, e))
        return ForAll(e, Implies(self.is_relied_on(s, e), is_kept))
