"""The messages and the state of the models of the time guarantee.

Messages. A step adds a message to `sent` or `replied`, and nothing removes it. A later step may
use it any number of times or never, so messages can be late, lost, reordered and repeated.
Refusals and timeouts are left out, because a client may give up at any time.

Time. Times are real numbers. `State.time` is a reference clock that no client can read. It runs at
(1 - drift bound) times the rate of the fastest node's clock, so the drift bound says that no
client's clock is slower than it.

TTLs. A reply carries the usable part of its TTL (D1). The arithmetic proof shows that
    usable + margin <= (1 - drift bound) * (TTL - the store's clock resolution)
unless `usable` is zero, in which case the client never relies on it. A node that keeps a lock for
its TTL therefore keeps it for at least `usable + margin` of reference time: the node's clock
must advance by (TTL - resolution), and meanwhile the reference clock advances by at least
(1 - drift bound) times as much.
"""

from typing import NamedTuple

from z3 import (
    ArithRef,
    BoolSort,
    Const,
    Consts,
    DeclareSort,
    EnumSort,
    FreshReal,
    Function,
    RealSort,
)

from .logic import Table, table
from .participants import Attempt, Majority, Node

Time = RealSort()

Phase, (NEW, TRYING, QUEUED, HELD, DETACHED, ENDED) = EnumSort(
    "Phase", ["new", "trying", "queued", "held", "detached", "ended"]
)

# How far a reading of the client's clock may be behind that clock.
margin = Function("margin", Attempt, Time)
# The usable part of the configured TTL.
requested = Function("requested", Attempt, Time)

# LOCK stands for `Acquire`, `Enqueue` and a quorum's `Lock`. Any node may execute any request.
Kind, (LOCK, CLAIM, RENEW, RELEASE) = EnumSort("Kind", ["lock", "claim", "renew", "release"])
Request = DeclareSort("Request")
kind = Function("kind", Request, Kind)
sender = Function("sender", Request, Attempt)
sent_at = Function("sent_at", Request, Time)  # On the sender's clock.

# PLACE and HANDED are the grants of a `Claim`, with `Promise::Place` and `Promise::Term`.
Outcome, (GRANTED, RENEWED, ENQUEUED, PLACE, HANDED) = EnumSort(
    "Outcome", ["granted", "renewed", "enqueued", "place", "handed"]
)
Reply = DeclareSort("Reply")
outcome = Function("outcome", Reply, Outcome)
request_of = Function("request_of", Reply, Request)
node_of = Function("node_of", Reply, Node)
usable = Function("usable", Reply, Time)
ttl_start = Function("ttl_start", Reply, Time)  # In reference time. The client cannot see it.
as_of = Function("as_of", Reply, Time)  # On the client's clock. `None` is any very late time.

# A request that is made with a ticket, together with its reply.
Extension = DeclareSort("Extension")

# Variables for `ForAll` and `Exists`.
m = Const("m", Request)
r, r2 = Consts("r r2", Reply)


class State(NamedTuple):
    """`State()` is an arbitrary state."""

    time: ArithRef = FreshReal()

    # The clients. Times are on the client's own clock.
    clock: Table = table(Attempt, Time)
    phase: Table = table(Attempt, Phase)
    first_sent: Table = table(Attempt, Time)
    deadline: Table = table(Attempt, Time)  # Of the lease, or while QUEUED of the queue entry.
    abandoned: Table = table(Request, BoolSort())  # The client ignores replies to these.

    # The nodes. A node's lock is free from `expiry`, in reference time.
    owner: Table = table(Node, Attempt)
    expiry: Table = table(Node, Time)

    # The network.
    sent: Table = table(Request, BoolSort())
    replied: Table = table(Reply, BoolSort())
    extension_sent: Table = table(Extension, BoolSort())
    extension_replied: Table = table(Extension, BoolSort())

    # History, which no client reads.
    began: Table = table(Attempt, Time)  # The reference time of the first request.
    support: Table = table(Attempt, Majority)  # The nodes whose replies set the deadline.
    promised: Table = table(Attempt, Time)  # The reference time promised for the queue entry.
