"""The time guarantee for a `Lease` that waits in the queue of a single store.

This adds steps to `Leases`, so clients that poll may use the same lock. The order of the queue does
not matter for safety: the store may hand a free lock to any attempt. Nor does it matter whether an
entry still exists, so the state has only `promised`: how long the store said that it would last.
"""

from collections.abc import Callable

from z3 import (
    And,
    ArithRef,
    BoolRef,
    Const,
    ExprRef,
    ForAll,
    FreshConst,
    FreshReal,
    If,
    Implies,
    Or,
)

from .induction import Step
from .leases import (
    Leases,
    answers,
    before_deadline,
    client_of,
    has_reply,
    keeps_until,
    sends,
    time_left,
    ttl_starts_after,
    with_reply,
)
from .logic import Table, earlier, later
from .participants import Attempt, Node, a, n
from .state import (
    CLAIM,
    ENQUEUED,
    HANDED,
    HELD,
    LOCK,
    PLACE,
    QUEUED,
    RELEASE,
    RENEWED,
    TRYING,
    Reply,
    Request,
    State,
    kind,
    outcome,
    r,
    r2,
    request_of,
    sender,
)

STORE = Const("store", Node)


def grants_claim(s: State, reply: ExprRef) -> BoolRef:
    return has_reply(s, reply, PLACE) | has_reply(s, reply, HANDED)


def is_promised(s: State, client: ExprRef, deadline: ArithRef) -> BoolRef:
    return s.promised(client) >= s.time + time_left(s, client, deadline)


class Queues(Leases):
    def axioms(self) -> list[BoolRef]:
        return [*super().axioms(), ForAll(n, n == STORE)]

    def steps(self) -> list[Callable[[State], Step[State]]]:
        client = [self.join_queue, self.send_claim, self.acquire_from_queue]
        entries = [self.enqueue, self.renew_entry, self.release_entry]
        grants = [self.hand_over, self.grant_place, self.grant_handed]
        return [*client, *entries, *grants, *super().steps()]

    # The client's rules

    def is_renewable(self, s: State, client: ExprRef) -> BoolRef:
        """`send_renew` and `extend` apply to a queue entry as they do to a lease."""
        return Or(s.phase(client) == HELD, s.phase(client) == QUEUED)

    def claim_deadline(self, s: State, reply: ExprRef, entry_deadline: ArithRef) -> ArithRef:
        """The lease ends with the entry, or with the hand-over's TTL if that ends earlier."""
        handed_deadline = earlier(entry_deadline, self.reply_deadline(s, reply))
        return If(outcome(reply) == PLACE, entry_deadline, handed_deadline)

    def abandons_renewals(self, reply: ExprRef) -> BoolRef:
        """An earlier renewal may have extended only the entry, which a hand-over replaces."""
        return outcome(reply) == HANDED

    # The client's steps

    def join_queue(self, s: State) -> Step[State]:
        reply = FreshConst(Reply)
        client = client_of(reply)
        guard = [has_reply(s, reply, ENQUEUED), s.phase(client) == TRYING]
        after = s._replace(
            phase=s.phase.set(client, to=QUEUED),
            deadline=s.deadline.set(client, to=self.grant_deadline(s, reply)),
        )
        return Step(guard, after)

    def send_claim(self, s: State) -> Step[State]:
        request = FreshConst(Request)
        guard = [sends(s, request, CLAIM), s.phase(sender(request)) == QUEUED]
        return Step(guard, s._replace(sent=s.sent.set(request, to=True)))

    def acquire_from_queue(self, s: State) -> Step[State]:
        reply, deadline = FreshConst(Reply), FreshReal()
        client = client_of(reply)
        guard = [
            grants_claim(s, reply),
            s.phase(client) == QUEUED,
            deadline <= self.claim_deadline(s, reply, s.deadline(client)),
        ]

        def abandoned(request: ExprRef) -> BoolRef:
            is_earlier = And(s.sent(request), sender(request) == client)
            return s.abandoned(request) | (is_earlier & self.abandons_renewals(reply))

        after = s._replace(
            phase=s.phase.set(client, to=HELD),
            deadline=s.deadline.set(client, to=deadline),
            abandoned=Table(abandoned),
        )
        return Step(guard, after)

    # Assumed: the store

    def enqueue(self, s: State) -> Step[State]:
        """A late copy of the request may create an entry again, even after the lease has ended."""
        reply = FreshConst(Reply)
        client = client_of(reply)
        guard = [answers(s, reply, LOCK, ENQUEUED), ttl_starts_after(s, reply, s.began(client))]
        after = s._replace(
            promised=s.promised.set(client, to=later(s.promised(client), self.ttl_end(reply))),
            replied=s.replied.set(reply, to=True),
        )
        return Step(guard, after)

    def promise_renewal(self, s: State, reply: ExprRef) -> Step[State]:
        client, promised = client_of(reply), FreshReal()
        guard = [self.is_renewal(s, reply, s.promised(client), promised)]
        after = s._replace(
            promised=s.promised.set(client, to=promised),
            replied=s.replied.set(reply, to=True),
        )
        return Step(guard, after)

    def renew_entry(self, s: State) -> Step[State]:
        """A renewal leaves the lock alone only if the client does not have it."""
        reply = FreshConst(Reply)
        has_lock = And(s.owner(STORE) == client_of(reply), s.time < s.expiry(STORE))
        entry = self.promise_renewal(s, reply)
        return Step([~has_lock, *entry.guard], entry.after)

    def renew(self, s: State) -> Step[State]:
        """The client cannot tell this reply from that of `renew_entry`, so it promises both."""
        reply = FreshConst(Reply)
        lock = self.renew_with(s, reply)
        entry = self.promise_renewal(lock.after, reply)
        return Step(lock.guard + entry.guard, entry.after)

    def release_entry(self, s: State) -> Step[State]:
        request = FreshConst(Request)
        guard = [s.sent(request), kind(request) == RELEASE]
        return Step(guard, s._replace(promised=s.promised.set(sender(request), to=s.time)))

    def hand_over(self, s: State) -> Step[State]:
        """A free lock passes to a waiter, for a time that may be shorter than its entry's."""
        after = s._replace(
            owner=s.owner.set(STORE, to=FreshConst(Attempt)),
            expiry=s.expiry.set(STORE, to=FreshReal()),
        )
        return Step([s.expiry(STORE) <= s.time], after)

    def place_end(self, s: State, client: ExprRef) -> ArithRef:
        return s.promised(client)

    def grant_place(self, s: State) -> Step[State]:
        """`Promise::Place`: the lock now lasts as long as was promised for the entry.

        In etcd and ZooKeeper the entry is the lock. Redis gives the lock a full TTL at this step.
        """
        reply, expiry = FreshConst(Reply), FreshReal()
        guard = [
            answers(s, reply, CLAIM, PLACE),
            s.owner(STORE) == client_of(reply),
            expiry >= self.place_end(s, client_of(reply)),
            expiry >= s.expiry(STORE),
        ]
        return Step(guard, with_reply(s, reply, expiry))

    def grant_handed(self, s: State) -> Step[State]:
        """`Promise::Term`: the lock has its own TTL, which may have started or even ended already.

        The Redis driver answers from a notification of any age, and sets `as_of` to the time of the
        `Enqueue`. `usable` stands for the TTL after the client has capped it at the entry's TTL.
        """
        reply, expiry = FreshConst(Reply), FreshReal()
        is_kept = And(s.owner(STORE) == client_of(reply), expiry >= self.ttl_end(reply))
        guard = [
            answers(s, reply, CLAIM, HANDED),
            ttl_starts_after(s, reply, s.time),
            Or(is_kept, self.ttl_end(reply) <= s.time),
            expiry >= s.expiry(STORE),
        ]
        after = s._replace(
            expiry=s.expiry.set(STORE, to=expiry),
            replied=s.replied.set(reply, to=True),
        )
        return Step(guard, after)

    # The induction hypothesis

    def invariants(self) -> list[Callable[[State], BoolRef]]:
        return [
            *super().invariants(),
            self.entries_are_promised,
            self.enqueues_are_promised,
            self.entry_renewals_are_promised,
            self.claim_grants_answer_claims,
            self.claims_are_kept,
            self.claims_are_kept_after_renewal,
        ]

    def entries_are_promised(self, s: State) -> BoolRef:
        return ForAll(a, Implies(s.phase(a) == QUEUED, is_promised(s, a, s.deadline(a))))

    def enqueues_are_promised(self, s: State) -> BoolRef:
        client = client_of(r)
        can_be_used = And(has_reply(s, r, ENQUEUED), s.phase(client) == TRYING)
        return ForAll(r, Implies(can_be_used, is_promised(s, client, self.grant_deadline(s, r))))

    def entry_renewals_are_promised(self, s: State) -> BoolRef:
        client = client_of(r)
        can_be_used = And(has_reply(s, r, RENEWED), s.phase(client) == QUEUED)
        return ForAll(r, Implies(can_be_used, is_promised(s, client, self.reply_deadline(s, r))))

    def claim_grants_answer_claims(self, s: State) -> BoolRef:
        return ForAll(r, Implies(grants_claim(s, r), kind(request_of(r)) == CLAIM))

    def claims_are_kept(self, s: State) -> BoolRef:
        client = client_of(r)
        can_be_used = And(grants_claim(s, r), s.phase(client) == QUEUED)
        deadline = self.claim_deadline(s, r, s.deadline(client))
        return ForAll(r, Implies(can_be_used, keeps_until(s, STORE, client, deadline)))

    def claims_are_kept_after_renewal(self, s: State) -> BoolRef:
        """The grant `r` stays safe if the renewal `r2` reaches the client first."""
        client = client_of(r)
        can_be_used = And(
            grants_claim(s, r),
            has_reply(s, r2, RENEWED),
            client_of(r2) == client,
            s.phase(client) == QUEUED,
            before_deadline(s, client),
        )
        deadline = self.claim_deadline(s, r, self.reply_deadline(s, r2))
        return ForAll([r, r2], Implies(can_be_used, keeps_until(s, STORE, client, deadline)))
