"""The clients and nodes of one lock. Each sort may have any number of elements."""

from z3 import BoolSort, Const, Consts, DeclareSort, Exists, ForAll, Function

# Everything that a client does with one nonce. No two attempts share a nonce (S12).
Attempt = DeclareSort("Attempt")

# One store. A `Lease` has one node, and a `Quorum` has several.
Node = DeclareSort("Node")

# A set of more than half of the nodes.
Majority = DeclareSort("Majority")
member = Function("member", Node, Majority, BoolSort())

# Variables for `ForAll` and `Exists`.
a, b = Consts("a b", Attempt)
n = Const("n", Node)
p, q = Consts("p q", Majority)

# This is all that the proofs know about majorities, so they hold for any number of nodes.
MAJORITIES_INTERSECT = ForAll([p, q], Exists(n, member(n, p) & member(n, q)))
