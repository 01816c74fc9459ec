"""Mistakes that are planted in a copy of core/src, one at a time. Each must refute its claim."""

from dataclasses import dataclass

from . import claims


@dataclass(frozen=True)
class Flaw:
    name: str
    file: str
    find: str
    replace: str
    refutes: claims.Claim


FLAWS = [
    Flaw(
        "a TTL is rounded up",
        file="micros.rs",
        find="micros.saturating_add(span.subsec_micros() as u64)",
        replace="micros.saturating_add(span.subsec_nanos().div_ceil(1_000) as u64)",
        refutes=claims.ttl_is_rounded_down,
    ),
    Flaw(
        "a deduction is rounded down",
        file="micros.rs",
        find="whole.plus(Self(has_fraction as u64))",
        replace="whole",
        refutes=claims.deduction_is_rounded_up,
    ),
    Flaw(
        "the builder rounds the TTL up",
        file="config.rs",
        find="term: Micros::of(self.term)",
        replace="term: Micros::rounded_up(self.term)",
        refutes=claims.builder_rounds_ttl_down,
    ),
    Flaw(
        "the builder rounds the quantum down",
        file="config.rs",
        find="Micros::rounded_up(self.quantum)",
        replace="Micros::of(self.quantum)",
        refutes=claims.builder_rounds_quantum_up,
    ),
    Flaw(
        "the builder rounds the margin down",
        file="config.rs",
        find="Micros::rounded_up(self.margin)",
        replace="Micros::of(self.margin)",
        refutes=claims.builder_rounds_margin_up,
    ),
    Flaw(
        "the builder rounds the grace period down",
        file="config.rs",
        find="Micros::rounded_up(self.grace_or_default())",
        replace="Micros::of(self.grace_or_default())",
        refutes=claims.builder_rounds_grace_up,
    ),
    Flaw(
        "the drift is rounded down",
        file="time.rs",
        find=".div_ceil(million.0)",
        replace=" / million.0",
        refutes=claims.usable_time_ends_before_expiry,
    ),
    Flaw(
        "the quantum is not subtracted",
        file="config.rs",
        find=".minus(self.quantum).minus(self.margin)",
        replace=".minus(self.margin)",
        refutes=claims.usable_time_ends_before_expiry,
    ),
    Flaw(
        "`usable` rounds the TTL up",
        file="config.rs",
        find="self.usable_micros(Micros::of(term))",
        replace="self.usable_micros(Micros::rounded_up(term))",
        refutes=claims.public_usable_time_follows_d1,
    ),
    Flaw(
        "`time_left` rounds the remaining TTL up",
        file="lease/detach.rs",
        find="Micros::of(remaining)",
        replace="Micros::rounded_up(remaining)",
        refutes=claims.detached_time_left_follows_d1,
    ),
    Flaw(
        "`time_left` rounds the margin down",
        file="lease/detach.rs",
        find="Micros::rounded_up(self.margin)",
        replace="Micros::of(self.margin)",
        refutes=claims.detached_time_left_follows_d1,
    ),
    Flaw(
        "`time_left` rounds the elapsed time down",
        file="lease/detach.rs",
        find="Micros::rounded_up(elapsed)",
        replace="Micros::of(elapsed)",
        refutes=claims.detached_time_left_follows_d1,
    ),
    Flaw(
        "a deadline that overflows never comes",
        file="time.rs",
        find="None => self,",
        replace="None => Self::NEVER,",
        refutes=claims.deadline_is_exact_or_immediate,
    ),
    Flaw(
        "`checked_add` saturates the span",
        file="time.rs",
        find="Micros::checked(span)?",
        replace="Micros::of(span)",
        refutes=claims.checked_add_is_exact_or_none,
    ),
    Flaw(
        "a timer that overflows panics",
        file="time.rs",
        find="self.micros.saturating_add(span.0)",
        replace="self.micros + span.0",
        refutes=claims.timer_is_exact_or_never,
    ),
]
