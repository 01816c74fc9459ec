"""The meaning of the LLVM instructions that compute a value.

A value of type `iN` is an integer from 0 to 2^N - 1. Integers are used instead of bit vectors,
because the claims multiply and divide.

Flags such as `nuw` are not trusted. Where one does not hold, the result is *poison*, as in LLVM.
Poison spreads to whatever is computed from it, and the number of such a value means nothing.
"""

import operator
from dataclasses import dataclass

import z3

FALSE = z3.BoolVal(False)

ARITHMETIC = {"add": operator.add, "sub": operator.sub, "mul": operator.mul}
EQUALITIES = {"eq": operator.eq, "ne": operator.ne}
ORDERS = {"lt": operator.lt, "le": operator.le, "gt": operator.gt, "ge": operator.ge}


class Unsupported(Exception):
    """The IR contains something that the translation does not know."""


@dataclass(frozen=True)
class Value:
    bits: int
    number: z3.ArithRef
    poison: z3.BoolRef = FALSE

    @property
    def modulus(self) -> int:
        return 1 << self.bits

    @property
    def is_negative(self) -> z3.BoolRef:
        return self.number >= self.modulus // 2

    @property
    def signed(self) -> z3.ArithRef:
        return z3.If(self.is_negative, self.number - self.modulus, self.number)


def arithmetic(name: str, flags: list[str], a: Value, b: Value) -> Value:
    """`add`, `sub` and `mul`."""
    exact = ARITHMETIC[name](a.number, b.number)
    signed = ARITHMETIC[name](a.signed, b.signed)
    fits = fits_unsigned(exact, a.bits)
    violated = _violated(flags, nuw=fits, nsw=_fits_signed(signed, a.bits))
    # With `nuw`, a result that wraps is poison, so its number does not matter.
    number = exact if "nuw" in flags else z3.If(fits, exact, exact % a.modulus)
    return Value(a.bits, number, z3.Or(a.poison, b.poison, violated))


def division(name: str, a: Value, b: Value) -> Value:
    """`udiv` and `urem`. The caller rules out a divisor of zero."""
    number = a.number / b.number if name == "udiv" else a.number % b.number
    return Value(a.bits, number, z3.Or(a.poison, b.poison))


def logic(name: str, a: Value, b: Value) -> Value:
    """`and`, `or` and `xor` of single bits."""
    operation = {"and": z3.And, "or": z3.Or, "xor": z3.Xor}[name]
    return _bit(operation(a.number == 1, b.number == 1), z3.Or(a.poison, b.poison))


def complement(a: Value) -> Value:
    """`xor` with -1."""
    return Value(a.bits, a.modulus - 1 - a.number, a.poison)


def comparison(predicate: str, flags: list[str], a: Value, b: Value) -> Value:
    """`icmp`."""
    if predicate in EQUALITIES:
        holds = EQUALITIES[predicate](a.number, b.number)
    elif predicate.startswith("u"):
        holds = ORDERS[predicate[1:]](a.number, b.number)
    else:
        holds = ORDERS[predicate[1:]](a.signed, b.signed)
    violated = _violated(flags, samesign=a.is_negative == b.is_negative)
    return _bit(holds, z3.Or(a.poison, b.poison, violated))


def zero_extension(flags: list[str], a: Value, bits: int) -> Value:
    """`zext`."""
    violated = _violated(flags, nneg=z3.Not(a.is_negative))
    return Value(bits, a.number, z3.Or(a.poison, violated))


def truncation(flags: list[str], a: Value, bits: int) -> Value:
    """`trunc`."""
    violated = _violated(flags, nuw=fits_unsigned(a.number, bits), nsw=_fits_signed(a.signed, bits))
    number = a.number if "nuw" in flags else a.number % (1 << bits)
    return Value(bits, number, z3.Or(a.poison, violated))


def selection(condition: Value, a: Value, b: Value) -> Value:
    """`select`."""
    chosen = choice(condition.number == 1, a, b)
    return Value(a.bits, chosen.number, z3.Or(condition.poison, chosen.poison))


def choice(condition: z3.BoolRef, a: Value, b: Value) -> Value:
    """Returns `a` or `b`. Poison in the other one has no effect."""
    return Value(a.bits, z3.If(condition, a.number, b.number), z3.If(condition, a.poison, b.poison))


def intrinsic(name: str, a: Value, b: Value) -> Value:
    """The functions `llvm.NAME` that return one integer."""
    numbers = {
        "umin": minimum(a.number, b.number),
        "umax": maximum(a.number, b.number),
        "uadd.sat": minimum(a.number + b.number, a.modulus - 1),
        "usub.sat": maximum(a.number - b.number, 0),
    }
    if name not in numbers:
        raise Unsupported(f"unknown intrinsic `llvm.{name}`")
    return Value(a.bits, numbers[name], z3.Or(a.poison, b.poison))


def with_overflow(name: str, a: Value, b: Value) -> tuple[Value, Value]:
    """`llvm.uNAME.with.overflow`: the wrapped result, and whether it wrapped."""
    wrapped = arithmetic(name, [], a, b)
    exact = ARITHMETIC[name](a.number, b.number)
    return wrapped, _bit(z3.Not(fits_unsigned(exact, a.bits)), wrapped.poison)


def in_range(a: Value, start: int, end: int) -> Value:
    """The attribute `range`. It excludes `end`, and may wrap around."""
    start, end = start % a.modulus, end % a.modulus
    combine = z3.And if start <= end else z3.Or
    inside = combine(start <= a.number, a.number < end)
    return Value(a.bits, a.number, z3.Or(a.poison, z3.Not(inside)))


def minimum(a: z3.ArithRef, b: z3.ArithRef | int) -> z3.ArithRef:
    return z3.If(a < b, a, b)


def maximum(a: z3.ArithRef, b: z3.ArithRef | int) -> z3.ArithRef:
    return z3.If(a > b, a, b)


def fits_unsigned(number: z3.ArithRef, bits: int) -> z3.BoolRef:
    return z3.And(number >= 0, number < 1 << bits)


def _fits_signed(number: z3.ArithRef, bits: int) -> z3.BoolRef:
    return fits_unsigned(number + (1 << (bits - 1)), bits)


def _bit(condition: z3.BoolRef, poison: z3.BoolRef) -> Value:
    return Value(1, z3.If(condition, 1, 0), poison)


def _violated(flags: list[str], **meanings: z3.BoolRef) -> z3.BoolRef:
    """Returns the condition that one of `flags` does not hold."""
    for flag in flags:
        if flag not in meanings:
            raise Unsupported(f"unknown flag `{flag}`")
    return z3.Or(FALSE, *(z3.Not(meanings[flag]) for flag in flags))
