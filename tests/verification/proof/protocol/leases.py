"""The time guarantee (T1) for a `Lease` that polls and for a `Quorum` of any size.

The guards of the client's steps are what the monitor checks on the shipped code. The guards of
`tick` and of the node's steps are assumptions. A client that crashes or pauses takes no step.
"""

from collections.abc import Callable
from enum import Enum

from z3 import (
    And,
    ArithRef,
    BoolRef,
    Exists,
    ExprRef,
    ForAll,
    FreshConst,
    FreshReal,
    If,
    Implies,
    Or,
)

from .induction import Model, Step
from .logic import Table, earlier, table
from .participants import MAJORITIES_INTERSECT, Attempt, Majority, Node, a, b, member, n
from .state import (
    DETACHED,
    ENDED,
    GRANTED,
    HELD,
    LOCK,
    NEW,
    RELEASE,
    RENEW,
    RENEWED,
    TRYING,
    Reply,
    Request,
    State,
    Time,
    as_of,
    kind,
    m,
    margin,
    node_of,
    outcome,
    r,
    request_of,
    requested,
    sender,
    sent_at,
    ttl_start,
    usable,
)


class Renewal(Enum):
    """The two contracts for a renewal. All nodes of a lock follow the same one."""

    KEEPS = "keep earlier promises"
    RESETS = "set the requested TTL"


def client_of(reply: ExprRef) -> ExprRef:
    return sender(request_of(reply))


def has_reply(s: State, reply: ExprRef, result: ExprRef) -> BoolRef:
    return s.replied(reply) & (outcome(reply) == result)


def time_left(s: State, client: ExprRef, deadline: ArithRef) -> ArithRef:
    """For how much longer the client's clock can give a reading before `deadline`."""
    return deadline + margin(client) - s.clock(client)


def before_deadline(s: State, client: ExprRef) -> BoolRef:
    return time_left(s, client, s.deadline(client)) > 0


def relies_on_lock(s: State, client: ExprRef) -> BoolRef:
    return Or(s.phase(client) == HELD, s.phase(client) == DETACHED)


def is_valid(s: State, client: ExprRef) -> BoolRef:
    """True whenever `held` can return the lease, and until the deadline after a detach."""
    return relies_on_lock(s, client) & before_deadline(s, client)


def keeps_for(s: State, node: ExprRef, client: ExprRef, duration: ArithRef) -> BoolRef:
    """The node keeps the lock for the client for `duration` from now."""
    return Implies(duration > 0, And(s.owner(node) == client, s.expiry(node) >= s.time + duration))


def keeps_until(s: State, node: ExprRef, client: ExprRef, deadline: ArithRef) -> BoolRef:
    return keeps_for(s, node, client, time_left(s, client, deadline))


def sends(s: State, request: ExprRef, expected: ExprRef) -> BoolRef:
    """The request is new, and its send time was read no later than now."""
    return And(
        kind(request) == expected, ~s.sent(request), sent_at(request) <= s.clock(sender(request))
    )


def answers(s: State, reply: ExprRef, expected: ExprRef, result: ExprRef) -> BoolRef:
    """The reply answers a request that was sent at any earlier time."""
    request = request_of(reply)
    return And(s.sent(request), kind(request) == expected, outcome(reply) == result)


def ttl_starts_after(s: State, reply: ExprRef, earliest: ArithRef) -> BoolRef:
    """The TTL starts no earlier than `earliest`, or else `as_of` is at least as old as the TTL."""
    ttl_age = s.time - ttl_start(reply)
    as_of_age = s.clock(client_of(reply)) - as_of(reply)
    return Or(ttl_start(reply) >= earliest, as_of_age >= ttl_age)


def with_reply(s: State, reply: ExprRef, expiry: ArithRef) -> State:
    """The state after a node has replied, and keeps the lock for that client until `expiry`."""
    return s._replace(
        owner=s.owner.set(node_of(reply), to=client_of(reply)),
        expiry=s.expiry.set(node_of(reply), to=expiry),
        replied=s.replied.set(reply, to=True),
    )


class Leases(Model[State]):
    def __init__(self, renewal: Renewal) -> None:
        self.renewal = renewal

    def arbitrary_state(self) -> State:
        return State()

    def axioms(self) -> list[BoolRef]:
        return [MAJORITIES_INTERSECT, ForAll(a, margin(a) >= 0)]

    def initial(self, s: State) -> list[BoolRef]:
        return [
            ForAll(a, s.phase(a) == NEW),
            ForAll(m, ~s.sent(m)),
            ForAll(r, ~s.replied(r)),
        ]

    def steps(self) -> list[Callable[[State], Step[State]]]:
        requests = [self.send_lock, self.send_renew, self.send_release]
        decisions = [self.acquire, self.extend, self.shorten, self.end]
        return [*decisions, *requests, self.tick, self.grant, self.renew, self.release]

    # The claim

    def theorems(self) -> list[Callable[[State], BoolRef]]:
        return [self.at_most_one_valid_lease]

    def at_most_one_valid_lease(self, s: State) -> BoolRef:
        return ForAll([a, b], Implies(is_valid(s, a) & is_valid(s, b), a == b))

    def has_holder(self, s: State) -> BoolRef:
        return Exists(a, is_valid(s, a))

    # The client's rules

    def grant_deadline(self, s: State, reply: ExprRef) -> ArithRef:
        """D1, D2: the reply to a LOCK counts from the nonce's first send."""
        return earlier(s.first_sent(client_of(reply)), as_of(reply)) + usable(reply)

    def reply_deadline(self, s: State, reply: ExprRef) -> ArithRef:
        """D1, D3: any other reply counts from the send of its own request."""
        return earlier(sent_at(request_of(reply)), as_of(reply)) + usable(reply)

    def may_extend(self, s: State, client: ExprRef) -> BoolRef:
        return before_deadline(s, client)

    def is_shortened_for(self, s: State, renewal: ExprRef) -> BoolRef:
        """D4: the deadline is no later than the one that this renewal asks for."""
        client = sender(renewal)
        return s.deadline(client) <= sent_at(renewal) + requested(client)

    def is_renewable(self, s: State, client: ExprRef) -> BoolRef:
        return s.phase(client) == HELD

    def may_release(self, s: State, client: ExprRef) -> BoolRef:
        return s.phase(client) == ENDED

    # The client's steps

    def send_lock(self, s: State) -> Step[State]:
        """A first try, a retry, or a holder's request to a node that rejoins its quorum."""
        request = FreshConst(Request)
        client = sender(request)
        is_first = s.phase(client) == NEW
        guard = [
            sends(s, request, LOCK),
            Or(is_first, s.phase(client) == TRYING, s.phase(client) == HELD),
        ]

        def set_if_first(old: Table, value: ExprRef) -> Table:
            return old.set(client, to=If(is_first, value, old(client)))

        after = s._replace(
            sent=s.sent.set(request, to=True),
            phase=set_if_first(s.phase, TRYING),
            first_sent=set_if_first(s.first_sent, sent_at(request)),
            began=set_if_first(s.began, s.time),
        )
        return Step(guard, after)

    def acquire(self, s: State) -> Step[State]:
        """D5: each node of a majority has granted the lock at least until the deadline."""
        client, majority, deadline = FreshConst(Attempt), FreshConst(Majority), FreshReal()
        is_vote = And(
            has_reply(s, r, GRANTED),
            client_of(r) == client,
            node_of(r) == n,
            deadline <= self.grant_deadline(s, r),
        )
        guard = [
            s.phase(client) == TRYING,
            ForAll(n, Implies(member(n, majority), Exists(r, is_vote))),
        ]
        after = s._replace(
            phase=s.phase.set(client, to=HELD),
            deadline=s.deadline.set(client, to=deadline),
            support=s.support.set(client, to=majority),
        )
        return Step(guard, after)

    def send_renew(self, s: State) -> Step[State]:
        request = FreshConst(Request)
        guard = [
            sends(s, request, RENEW),
            self.is_renewable(s, sender(request)),
            self.is_shortened_for(s, request),
        ]
        return Step(guard, s._replace(sent=s.sent.set(request, to=True)))

    def extend(self, s: State) -> Step[State]:
        """D5: each node of a majority has renewed at least until the new deadline."""
        client, majority, deadline = FreshConst(Attempt), FreshConst(Majority), FreshReal()
        is_vote = And(
            has_reply(s, r, RENEWED),
            client_of(r) == client,
            node_of(r) == n,
            ~s.abandoned(request_of(r)),
            deadline <= self.reply_deadline(s, r),
        )
        guard = [
            self.is_renewable(s, client),
            self.may_extend(s, client),
            ForAll(n, Implies(member(n, majority), Exists(r, is_vote))),
        ]
        after = s._replace(
            deadline=s.deadline.set(client, to=deadline),
            support=s.support.set(client, to=majority),
        )
        return Step(guard, after)

    def shorten(self, s: State) -> Step[State]:
        client, deadline = FreshConst(Attempt), FreshReal()
        guard = [deadline <= s.deadline(client)]
        return Step(guard, s._replace(deadline=s.deadline.set(client, to=deadline)))

    def end(self, s: State) -> Step[State]:
        """The client abandons the nonce permanently, for any reason."""
        client = FreshConst(Attempt)
        guard = [s.phase(client) != DETACHED]
        return Step(guard, s._replace(phase=s.phase.set(client, to=ENDED)))

    def send_release(self, s: State) -> Step[State]:
        request = FreshConst(Request)
        guard = [sends(s, request, RELEASE), self.may_release(s, sender(request))]
        return Step(guard, s._replace(sent=s.sent.set(request, to=True)))

    # Assumed: the clocks

    def is_within_drift_bound(self, on_client: ArithRef, on_reference: ArithRef) -> BoolRef:
        return on_client >= on_reference

    def tick(self, s: State) -> Step[State]:
        elapsed, clock = FreshReal(), table(Attempt, Time)
        guard = [
            elapsed >= 0,
            ForAll(a, self.is_within_drift_bound(clock(a) - s.clock(a), elapsed)),
        ]
        return Step(guard, s._replace(time=s.time + elapsed, clock=clock))

    # Assumed: the nodes

    def ttl_end(self, reply: ExprRef) -> ArithRef:
        """The earliest reference time at which the reply's TTL can run out."""
        return ttl_start(reply) + usable(reply) + margin(client_of(reply))

    def is_renewal(self, s: State, reply: ExprRef, old: ArithRef, new: ArithRef) -> BoolRef:
        """Whether a renewal with this reply may move an expiry from `old` to `new`."""
        if self.renewal is Renewal.KEEPS:
            contract = And(ttl_starts_after(s, reply, s.time), new >= old)
        else:
            contract = And(ttl_start(reply) == s.time, usable(reply) == requested(client_of(reply)))
        return And(answers(s, reply, RENEW, RENEWED), new >= self.ttl_end(reply), contract)

    def grant(self, s: State) -> Step[State]:
        """A node grants a free lock, or repeats a grant, whose TTL it need not restart."""
        reply, expiry = FreshConst(Reply), FreshReal()
        node, client = node_of(reply), client_of(reply)
        guard = [
            answers(s, reply, LOCK, GRANTED),
            Or(s.expiry(node) <= s.time, s.owner(node) == client),
            ttl_starts_after(s, reply, s.began(client)),
            expiry >= self.ttl_end(reply),
            expiry >= s.expiry(node),
        ]
        return Step(guard, with_reply(s, reply, expiry))

    def renew(self, s: State) -> Step[State]:
        return self.renew_with(s, FreshConst(Reply))

    def renew_with(self, s: State, reply: ExprRef) -> Step[State]:
        node, expiry = node_of(reply), FreshReal()
        guard = [
            s.owner(node) == client_of(reply),
            self.is_renewal(s, reply, s.expiry(node), expiry),
        ]
        return Step(guard, with_reply(s, reply, expiry))

    def release(self, s: State) -> Step[State]:
        request, node = FreshConst(Request), FreshConst(Node)
        guard = [s.sent(request), kind(request) == RELEASE, s.owner(node) == sender(request)]
        return Step(guard, s._replace(expiry=s.expiry.set(node, to=s.time)))

    # The induction hypothesis

    def invariants(self) -> list[Callable[[State], BoolRef]]:
        always: list[Callable[[State], BoolRef]] = [
            self.majority_keeps_each_lease,
            self.grants_are_kept,
            self.renewals_are_kept,
            self.first_send_is_old_enough,
            self.requests_match_phase,
            self.replies_match_requests,
        ]
        if self.renewal is Renewal.KEEPS:
            return always
        return [*always, self.late_renewal_is_harmless, self.renewals_have_requested_ttl]

    def majority_keeps_each_lease(self, s: State) -> BoolRef:
        supports = relies_on_lock(s, a) & member(n, s.support(a))
        return ForAll([a, n], Implies(supports, keeps_until(s, n, a, s.deadline(a))))

    def grants_are_kept(self, s: State) -> BoolRef:
        can_be_used = And(has_reply(s, r, GRANTED), s.phase(client_of(r)) == TRYING)
        is_kept = keeps_until(s, node_of(r), client_of(r), self.grant_deadline(s, r))
        return ForAll(r, Implies(can_be_used, is_kept))

    def renewals_are_kept(self, s: State) -> BoolRef:
        can_be_used = And(
            has_reply(s, r, RENEWED),
            is_valid(s, client_of(r)),
            ~s.abandoned(request_of(r)),
        )
        is_kept = keeps_until(s, node_of(r), client_of(r), self.reply_deadline(s, r))
        return ForAll(r, Implies(can_be_used, is_kept))

    def first_send_is_old_enough(self, s: State) -> BoolRef:
        age = s.clock(a) - s.first_sent(a)
        return ForAll(a, Implies(s.phase(a) == TRYING, age >= s.time - s.began(a)))

    def requests_match_phase(self, s: State) -> BoolRef:
        phase = s.phase(sender(m))
        matches = And(
            sent_at(m) <= s.clock(sender(m)),
            phase != NEW,
            Implies(phase == TRYING, kind(m) == LOCK),
            Implies(kind(m) == RELEASE, phase == ENDED),
        )
        return ForAll(m, Implies(s.sent(m), matches))

    def replies_match_requests(self, s: State) -> BoolRef:
        matches = And(
            s.sent(request_of(r)),
            Implies(outcome(r) == RENEWED, kind(request_of(r)) == RENEW),
        )
        return ForAll(r, Implies(s.replied(r), matches))

    def late_renewal_is_harmless(self, s: State) -> BoolRef:
        client = sender(m)
        is_short = s.deadline(client) <= s.clock(client) + requested(client)
        return ForAll(m, Implies(And(s.sent(m), kind(m) == RENEW), is_short))

    def renewals_have_requested_ttl(self, s: State) -> BoolRef:
        return ForAll(r, Implies(has_reply(s, r, RENEWED), usable(r) == requested(client_of(r))))
