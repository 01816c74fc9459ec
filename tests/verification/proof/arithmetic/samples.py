"""Compares a translated function with its machine code, to detect a wrong translation."""

import ctypes
import random

import z3

from .translation import Function

SEED = 1
SAMPLES = 100
C_TYPES = {32: ctypes.c_uint32, 64: ctypes.c_uint64}

# The code rounds or saturates next to these numbers. Below zero is the type's maximum.
BOUNDARIES = [0, 10**3, 10**6, 10**9, 2**64 // 10**6, 2**63]


def find_difference(name: str, function: Function, library: ctypes.CDLL) -> str | None:
    """Describes a sample for which the results differ. The function must never panic."""
    native = library[name]
    native.argtypes = [C_TYPES[parameter.bits] for parameter in function.parameters]
    native.restype = ctypes.c_uint64
    generator = random.Random(SEED)
    for _ in range(SAMPLES):
        inputs = [_sample(generator, parameter.bits) for parameter in function.parameters]
        expected = native(*inputs)
        translated = z3.simplify(function(*map(z3.IntVal, inputs))).as_long()
        if translated != expected:
            return f"for {inputs}, the code returns {expected} and its translation {translated}"
    return None


def _sample(generator: random.Random, bits: int) -> int:
    near_boundary = (generator.choice(BOUNDARIES) + generator.randint(-1, 1)) % (1 << bits)
    any_magnitude = generator.getrandbits(generator.randint(1, bits))
    # Without small deductions, the usable time would nearly always be zero.
    small = generator.randrange(10**4)
    return generator.choice([near_boundary, any_magnitude, small])
