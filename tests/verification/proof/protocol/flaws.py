"""Planted flaws, which show that the proofs can fail. Each one changes one rule of a model."""

from dataclasses import dataclass
from typing import Any

from z3 import ArithRef, BoolRef, BoolVal, Exists, ExprRef, ForAll, Or

from .induction import Model
from .leases import Leases, Renewal, client_of
from .logic import earlier
from .participants import MAJORITIES_INTERSECT, member, n, p
from .queues import Queues
from .state import DETACHED, ENDED, TRYING, State, as_of, request_of, sent_at, ttl_start, usable
from .tickets import Tickets, remaining
from .tokens import Tokens

ANY_NODE_SUFFICES = ForAll(p, Exists(n, member(n, p)))


class GrantCountsFromReply(Leases):
    def grant_deadline(self, s: State, reply: ExprRef) -> ArithRef:
        return earlier(s.clock(client_of(reply)), as_of(reply)) + usable(reply)


class RenewalCountsFromReply(Leases):
    def reply_deadline(self, s: State, reply: ExprRef) -> ArithRef:
        return earlier(s.clock(client_of(reply)), as_of(reply)) + usable(reply)


class RetryCountsFromOwnSend(Leases):
    def grant_deadline(self, s: State, reply: ExprRef) -> ArithRef:
        return self.reply_deadline(s, reply)


class CurrentNonceIsReleased(Leases):
    def may_release(self, s: State, client: ExprRef) -> BoolRef:
        return Or(s.phase(client) == ENDED, s.phase(client) == TRYING)


class NoShorteningBeforeRenewal(Leases):
    def is_shortened_for(self, s: State, renewal: ExprRef) -> BoolRef:
        return BoolVal(True)


class StoreRenewsWithAnyTtl(Leases):
    def is_renewal(self, s: State, reply: ExprRef, old: ArithRef, new: ArithRef) -> BoolRef:
        return super().is_renewal(s, reply, s.time, new)


class NoMarginForClockResolution(Leases):
    def ttl_end(self, reply: ExprRef) -> ArithRef:
        return ttl_start(reply) + usable(reply)


class ClockExceedsDriftBound(Leases):
    def is_within_drift_bound(self, on_client: ArithRef, on_reference: ArithRef) -> BoolRef:
        return on_client >= 0.999 * on_reference


class LeaseOnMinority(Leases):
    def axioms(self) -> list[BoolRef]:
        others = [axiom for axiom in super().axioms() if axiom is not MAJORITIES_INTERSECT]
        return [ANY_NODE_SUFFICES, *others]


class EntryRenewalExtendsHandOver(Queues):
    def abandons_renewals(self, reply: ExprRef) -> BoolRef:
        return BoolVal(False)


class AsOfIsIgnored(Queues):
    def reply_deadline(self, s: State, reply: ExprRef) -> ArithRef:
        return sent_at(request_of(reply)) + usable(reply)


class ExpiredLeaseIsExtended(Queues):
    def may_extend(self, s: State, client: ExprRef) -> BoolRef:
        return BoolVal(True)


class PlaceIsShorterThanEntry(Queues):
    def place_end(self, s: State, client: ExprRef) -> ArithRef:
        return s.time


class DetachedNonceIsReleased(Tickets):
    def may_release(self, s: State, client: ExprRef) -> BoolRef:
        return Or(s.phase(client) == ENDED, s.phase(client) == DETACHED)


class TicketIgnoresElapsedTime(Tickets):
    def ticket_time_left(self, s: State, extension: ExprRef) -> ArithRef:
        return remaining(extension)


class LateRenewalShortensTicket(Tickets):
    def __init__(self) -> None:
        super().__init__(Renewal.RESETS)


class TokenOnMinority(Tokens):
    def axioms(self) -> list[BoolRef]:
        return [ANY_NODE_SUFFICES]


class NodeAcceptsEqualToken(Tokens):
    def may_accept(self, token: ArithRef, counter: ArithRef) -> BoolRef:
        return token >= counter


class NodeLosesCounter(Tokens):
    def may_restore(self, old: ArithRef, new: ArithRef) -> BoolRef:
        return new == 0


@dataclass(frozen=True)
class Flaw:
    model: Model[Any]
    # Steps that lead to two holders, or to a token out of order.
    run: str


KEEPS, RESETS = Renewal.KEEPS, Renewal.RESETS
ACQUIRE = "send_lock grant acquire"
TAKEOVER = f"tick {ACQUIRE}"
JOIN = "send_lock enqueue join_queue"
HANDED = "hand_over tick send_claim grant_handed acquire_from_queue"
PLACE = "hand_over send_claim grant_place acquire_from_queue"
TICKET = "detach send_extension extend_ticket"
TOKEN = "send_offer accept take_token"

FLAWS = [
    Flaw(GrantCountsFromReply(KEEPS), f"send_lock grant tick acquire {ACQUIRE}"),
    Flaw(RenewalCountsFromReply(KEEPS), f"{ACQUIRE} send_renew renew tick extend {TAKEOVER}"),
    Flaw(RetryCountsFromOwnSend(KEEPS), f"send_lock grant tick {ACQUIRE} {TAKEOVER}"),
    Flaw(CurrentNonceIsReleased(KEEPS), f"send_lock grant send_release release acquire {ACQUIRE}"),
    Flaw(NoShorteningBeforeRenewal(RESETS), f"{ACQUIRE} send_renew renew {TAKEOVER}"),
    Flaw(StoreRenewsWithAnyTtl(KEEPS), f"{ACQUIRE} send_renew renew {TAKEOVER}"),
    Flaw(NoMarginForClockResolution(KEEPS), f"{ACQUIRE} {TAKEOVER}"),
    Flaw(ClockExceedsDriftBound(KEEPS), f"{ACQUIRE} {TAKEOVER}"),
    Flaw(LeaseOnMinority(KEEPS), f"{ACQUIRE} {ACQUIRE}"),
    Flaw(
        EntryRenewalExtendsHandOver(KEEPS),
        f"{JOIN} send_renew renew_entry {HANDED} extend {TAKEOVER}",
    ),
    Flaw(AsOfIsIgnored(KEEPS), f"{JOIN} {HANDED} {TAKEOVER}"),
    Flaw(
        ExpiredLeaseIsExtended(KEEPS), f"{ACQUIRE} send_renew {TAKEOVER} enqueue renew_entry extend"
    ),
    Flaw(PlaceIsShorterThanEntry(KEEPS), f"{JOIN} {PLACE} {TAKEOVER}"),
    Flaw(DetachedNonceIsReleased(KEEPS), f"{ACQUIRE} detach send_release release {ACQUIRE}"),
    Flaw(TicketIgnoresElapsedTime(KEEPS), f"{ACQUIRE} {TICKET} {TAKEOVER}"),
    Flaw(LateRenewalShortensTicket(), f"{ACQUIRE} send_renew {TICKET} renew {TAKEOVER}"),
    Flaw(TokenOnMinority(), f"{TOKEN} {TOKEN}"),
    Flaw(NodeAcceptsEqualToken(), f"{TOKEN} {TOKEN}"),
    Flaw(NodeLosesCounter(), f"{TOKEN} restore {TOKEN}"),
]
