"""What is proved about the compiled code, for every value of each input's type.

Each parameter of a claim is the function of that name in `harness.rs`. All other arithmetic here
is on unbounded integers, and `/` rounds down. Times are in microseconds. The drift bound is
rho = ppm / MILLION. D1, L1 and S24 are rules of docs/invariants.md.
"""

import inspect
from collections.abc import Callable
from dataclasses import dataclass

import z3

from .instructions import fits_unsigned, maximum, minimum
from .translation import Function

U64_MAX = 2**64 - 1
MILLION = 10**6
BILLION = 10**9
MAX_TTL = 365 * 24 * 60 * 60 * MILLION


@dataclass(frozen=True)
class Statement:
    given: list[z3.BoolRef]
    then: z3.BoolRef


Claim = Callable[..., Statement]

# Each claim, and the names of the functions that it uses.
CLAIMS: dict[Claim, list[str]] = {}


def claim(definition: Claim) -> Claim:
    CLAIMS[definition] = list(inspect.signature(definition).parameters)
    return definition


class Duration:
    """Any value of Rust's `Duration`."""

    def __init__(self, name: str) -> None:
        seconds, nanos = self.parts = z3.Ints(f"{name}_s {name}_ns")
        self.is_valid = z3.And(u64(seconds), nanos >= 0, nanos < BILLION)
        self.nanos = seconds * BILLION + nanos
        self.micros_down = self.nanos / 1000
        self.micros_up = divide_up(self.nanos, 1000)


def u64(*numbers: z3.ArithRef) -> z3.BoolRef:
    return z3.And(*(fits_unsigned(number, 64) for number in numbers))


def u32(number: z3.ArithRef) -> z3.BoolRef:
    return fits_unsigned(number, 32)


def divide_up(dividend: z3.ArithRef, divisor: int) -> z3.ArithRef:
    return (dividend + divisor - 1) / divisor


def saturated(number: z3.ArithRef) -> z3.ArithRef:
    return minimum(number, U64_MAX)


def drift_of(time: z3.ArithRef) -> z3.ArithRef:
    return divide_up(time * ppm, MILLION)


ttl, ppm, quantum, margin = z3.Ints("ttl ppm quantum margin")
start, end, span = z3.Ints("start end span")
duration = Duration("duration")


def always_returns(function: Function) -> Statement:
    """No panic, overflow or poison. This is proved for each function that a claim uses."""
    return Statement(
        given=[fits_unsigned(value.number, value.bits) for value in function.parameters],
        then=z3.Not(function.fails),
    )


# From a `Duration` to microseconds


@claim
def ttl_is_rounded_down(rounded_down: Function) -> Statement:
    return Statement(
        given=[duration.is_valid],
        then=rounded_down(*duration.parts) == saturated(duration.micros_down),
    )


@claim
def deduction_is_rounded_up(rounded_up: Function) -> Statement:
    return Statement(
        given=[duration.is_valid],
        then=rounded_up(*duration.parts) == saturated(duration.micros_up),
    )


@claim
def builder_rounds_ttl_down(configured_ttl: Function) -> Statement:
    return Statement(
        given=[duration.is_valid],
        then=configured_ttl(*duration.parts) == saturated(duration.micros_down),
    )


@claim
def builder_rounds_quantum_up(configured_quantum: Function) -> Statement:
    return Statement(
        given=[duration.is_valid],
        then=configured_quantum(*duration.parts) == saturated(duration.micros_up),
    )


@claim
def builder_rounds_margin_up(configured_margin: Function) -> Statement:
    return Statement(
        given=[duration.is_valid],
        then=configured_margin(*duration.parts) == saturated(duration.micros_up),
    )


@claim
def builder_rounds_grace_up(configured_grace: Function) -> Statement:
    return Statement(
        given=[duration.is_valid],
        then=configured_grace(*duration.parts) == saturated(duration.micros_up),
    )


# The usable part of a TTL


@claim
def drift_is_rounded_up(drift: Function) -> Statement:
    return Statement(
        given=[u64(span), u32(ppm)],
        then=drift(span, ppm) == saturated(drift_of(span)),
    )


@claim
def usable_time_follows_d1(usable: Function) -> Statement:
    capped = minimum(ttl, MAX_TTL)
    formula = capped - drift_of(capped) - quantum - margin
    return Statement(
        given=[u64(ttl, quantum, margin), u32(ppm)],
        then=usable(ttl, ppm, quantum, margin) == maximum(formula, 0),
    )


@claim
def usable_time_ends_before_expiry(usable: Function) -> Statement:
    """What the protocol's proof assumes: usable + margin <= (1 - rho) * (ttl - quantum)."""
    time = usable(ttl, ppm, quantum, margin)
    return Statement(
        given=[u64(ttl, quantum, margin), u32(ppm), time > 0],
        then=(time + margin) * MILLION <= (MILLION - ppm) * (ttl - quantum),
    )


@claim
def public_usable_time_follows_d1(
    public_usable: Function, usable: Function, rounded_down: Function
) -> Statement:
    time = public_usable(*duration.parts, ppm, quantum, margin)
    return Statement(
        given=[duration.is_valid, u64(quantum, margin), u32(ppm)],
        then=time == usable(rounded_down(*duration.parts), ppm, quantum, margin),
    )


@claim
def lifetime_follows_l1(max_lifetime: Function) -> Statement:
    return Statement(
        given=[u64(ttl, quantum), u32(ppm)],
        then=max_lifetime(ttl, ppm, quantum) == saturated(ttl + drift_of(ttl) + quantum),
    )


# Detached grants


@claim
def detached_margin_includes_quantum(total_margin: Function) -> Statement:
    return Statement(
        given=[u64(quantum, margin)],
        then=total_margin(quantum, margin) == saturated(quantum + margin),
    )


@claim
def detached_time_left_follows_d1(
    time_left: Function, drift: Function, rounded_down: Function, rounded_up: Function
) -> Statement:
    """The claims above give the exact results of the other three functions."""
    remaining, margins, elapsed = Duration("remaining"), Duration("margin"), Duration("elapsed")
    time = time_left(*remaining.parts, ppm, *margins.parts, *elapsed.parts)
    promised = rounded_down(*remaining.parts)
    deducted = drift(promised, ppm) + rounded_up(*margins.parts) + rounded_up(*elapsed.parts)
    return Statement(
        given=[remaining.is_valid, margins.is_valid, elapsed.is_valid, u32(ppm)],
        then=time == maximum(promised - deducted, 0),
    )


# Instants never wrap (S24)


@claim
def deadline_is_exact_or_immediate(deadline_after: Function) -> Statement:
    return Statement(
        given=[u64(start, span)],
        then=deadline_after(start, span) == z3.If(start + span <= U64_MAX, start + span, start),
    )


@claim
def timer_is_exact_or_never(timer_after: Function) -> Statement:
    return Statement(
        given=[u64(start, span)],
        then=timer_after(start, span) == saturated(start + span),
    )


@claim
def earlier_instant_is_exact_or_zero(before: Function) -> Statement:
    return Statement(
        given=[u64(end, span)],
        then=before(end, span) == maximum(end - span, 0),
    )


@claim
def elapsed_time_is_exact_or_zero(since: Function) -> Statement:
    return Statement(
        given=[u64(start, end)],
        then=since(end, start) == maximum(end - start, 0),
    )


@claim
def checked_add_is_exact_or_none(checked_add: Function) -> Statement:
    """The harness returns `if_none` for `None`. No `Some` can equal all values of that."""
    if_none = z3.Int("if_none")
    exact = start + duration.micros_down
    return Statement(
        given=[u64(start, if_none), duration.is_valid],
        then=checked_add(start, *duration.parts, if_none)
        == z3.If(exact <= U64_MAX, exact, if_none),
    )
