"""Inductive proofs about a model of the protocol. See docs/verification/proof.md."""
