"""A quorum's tokens are unique and increase (S13). This needs no assumption about clocks.

An offer is the `guess` of a `Lock` or the `token` of a `Raise`. A client may offer any number. An
offer stays in the network, so any node may see it late, repeatedly or never. A real node also
requires that the client owns the lock, which only rules out some of these runs.
"""

from collections.abc import Callable
from typing import NamedTuple

from z3 import (
    And,
    ArithRef,
    BoolRef,
    BoolSort,
    Consts,
    DeclareSort,
    Exists,
    ExprRef,
    ForAll,
    FreshConst,
    FreshInt,
    Function,
    If,
    Implies,
    IntSort,
)

from .induction import Model, Step
from .logic import Table, table
from .participants import MAJORITIES_INTERSECT, Attempt, Majority, Node, a, b, member, n

Offer = DeclareSort("Offer")
offered_by = Function("offered_by", Offer, Attempt)
value = Function("value", Offer, IntSort())

o, o2 = Consts("o o2", Offer)


class State(NamedTuple):
    # The clients.
    has_begun: Table = table(Attempt, BoolSort())
    has_token: Table = table(Attempt, BoolSort())
    token: Table = table(Attempt, IntSort())

    # The nodes and the network.
    counter: Table = table(Node, IntSort())
    sent: Table = table(Offer, BoolSort())
    accepted: Table = table(Node, Offer, BoolSort())

    # History. `precedes(a, b)` means that `a` had its token before `b` sent its first request.
    precedes: Table = table(Attempt, Attempt, BoolSort())
    support: Table = table(Attempt, Majority)


def all_accepted(s: State, majority: ExprRef, client: ExprRef, token: ArithRef) -> BoolRef:
    is_vote = And(s.accepted(n, o), offered_by(o) == client, value(o) == token)
    return ForAll(n, Implies(member(n, majority), Exists(o, is_vote)))


class Tokens(Model[State]):
    def arbitrary_state(self) -> State:
        return State()

    def axioms(self) -> list[BoolRef]:
        return [MAJORITIES_INTERSECT]

    def initial(self, s: State) -> list[BoolRef]:
        return [
            ForAll(a, ~s.has_begun(a) & ~s.has_token(a)),
            ForAll(o, ~s.sent(o)),
            ForAll([n, o], ~s.accepted(n, o)),
            ForAll([a, b], ~s.precedes(a, b)),
        ]

    def steps(self) -> list[Callable[[State], Step[State]]]:
        return [self.send_offer, self.take_token, self.accept, self.restore]

    # The claims

    def theorems(self) -> list[Callable[[State], BoolRef]]:
        return [self.tokens_are_unique, self.tokens_increase]

    def tokens_are_unique(self, s: State) -> BoolRef:
        share = And(s.has_token(a), s.has_token(b), s.token(a) == s.token(b))
        return ForAll([a, b], Implies(share, a == b))

    def tokens_increase(self, s: State) -> BoolRef:
        return ForAll([a, b], Implies(s.precedes(a, b) & s.has_token(b), s.token(a) < s.token(b)))

    def has_holder(self, s: State) -> BoolRef:
        return Exists([a, b], s.precedes(a, b) & s.has_token(b))

    # The client's steps

    def send_offer(self, s: State) -> Step[State]:
        offer = FreshConst(Offer)
        client = offered_by(offer)

        def precedes(first: ExprRef, second: ExprRef) -> BoolRef:
            begins_now = And(second == client, ~s.has_begun(client))
            return If(begins_now, s.has_token(first), s.precedes(first, second))

        after = s._replace(
            sent=s.sent.set(offer, to=True),
            has_begun=s.has_begun.set(client, to=True),
            precedes=Table(precedes),
        )
        return Step([], after)

    def take_token(self, s: State) -> Step[State]:
        client, majority, token = FreshConst(Attempt), FreshConst(Majority), FreshInt()
        guard = [~s.has_token(client), all_accepted(s, majority, client, token)]
        after = s._replace(
            has_token=s.has_token.set(client, to=True),
            token=s.token.set(client, to=token),
            support=s.support.set(client, to=majority),
        )
        return Step(guard, after)

    # Assumed: the nodes

    def may_accept(self, token: ArithRef, counter: ArithRef) -> BoolRef:
        return token > counter

    def may_restore(self, old: ArithRef, new: ArithRef) -> BoolRef:
        return new >= old

    def accept(self, s: State) -> Step[State]:
        node, offer = FreshConst(Node), FreshConst(Offer)
        guard = [s.sent(offer), self.may_accept(value(offer), s.counter(node))]
        after = s._replace(
            counter=s.counter.set(node, to=value(offer)),
            accepted=s.accepted.set(node, offer, to=True),
        )
        return Step(guard, after)

    def restore(self, s: State) -> Step[State]:
        """A node restarts, or an operator sets its counter."""
        node, counter = FreshConst(Node), FreshInt()
        guard = [self.may_restore(s.counter(node), counter)]
        return Step(guard, s._replace(counter=s.counter.set(node, to=counter)))

    # The induction hypothesis

    def invariants(self) -> list[Callable[[State], BoolRef]]:
        return [
            self.counters_cover_accepted_offers,
            self.node_accepts_each_value_once,
            self.majority_accepted_each_token,
            self.later_offers_are_higher,
            self.history_is_consistent,
        ]

    def counters_cover_accepted_offers(self, s: State) -> BoolRef:
        return ForAll([n, o], Implies(s.accepted(n, o), s.counter(n) >= value(o)))

    def node_accepts_each_value_once(self, s: State) -> BoolRef:
        twice = And(s.accepted(n, o), s.accepted(n, o2), value(o) == value(o2))
        return ForAll([n, o, o2], Implies(twice, o == o2))

    def majority_accepted_each_token(self, s: State) -> BoolRef:
        return ForAll(a, Implies(s.has_token(a), all_accepted(s, s.support(a), a, s.token(a))))

    def later_offers_are_higher(self, s: State) -> BoolRef:
        is_later = And(s.precedes(a, offered_by(o)), member(n, s.support(a)), s.accepted(n, o))
        return ForAll([a, n, o], Implies(is_later, value(o) > s.token(a)))

    def history_is_consistent(self, s: State) -> BoolRef:
        return And(
            ForAll([n, o], Implies(s.accepted(n, o), s.sent(o))),
            ForAll(o, Implies(s.sent(o), s.has_begun(offered_by(o)))),
            ForAll([a, b], Implies(s.precedes(a, b), s.has_token(a))),
        )
