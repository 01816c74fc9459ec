//! Exports the core's arithmetic as functions of integers. It computes nothing of its own.
//!
//! This is compiled as a child of the core's `config` module, so it can use private fields.
//! A time is in microseconds, unless it is a pair of seconds (`_s`) and nanoseconds (`_ns`).

// A shared library needs a panic handler.
extern crate std;

use core::time::Duration;

use crate::{Detached, Drift, Instant, LeaseConfig, Nonce, Token, micros::Micros};

#[unsafe(no_mangle)]
extern "C" fn rounded_down(span_s: u64, span_ns: u32) -> u64 {
    Micros::of(duration(span_s, span_ns)).0
}

#[unsafe(no_mangle)]
extern "C" fn rounded_up(span_s: u64, span_ns: u32) -> u64 {
    Micros::rounded_up(duration(span_s, span_ns)).0
}

#[unsafe(no_mangle)]
extern "C" fn drift(span: u64, ppm: u32) -> u64 {
    Drift::from_ppm(ppm).of_micros(Micros(span)).0
}

#[unsafe(no_mangle)]
extern "C" fn usable(granted: u64, ppm: u32, quantum: u64, margin: u64) -> u64 {
    config(0, ppm, quantum, margin).usable_micros(Micros(granted)).0
}

#[unsafe(no_mangle)]
extern "C" fn max_lifetime(ttl: u64, ppm: u32, quantum: u64) -> u64 {
    config(ttl, ppm, quantum, 0).max_lifetime().0
}

#[unsafe(no_mangle)]
extern "C" fn total_margin(quantum: u64, margin: u64) -> u64 {
    config(0, 0, quantum, margin).total_margin().0
}

#[unsafe(no_mangle)]
extern "C" fn configured_ttl(span_s: u64, span_ns: u32) -> u64 {
    LeaseConfig::builder().ttl(duration(span_s, span_ns)).unchecked().term.0
}

#[unsafe(no_mangle)]
extern "C" fn configured_quantum(span_s: u64, span_ns: u32) -> u64 {
    LeaseConfig::builder().quantum(duration(span_s, span_ns)).unchecked().quantum.0
}

#[unsafe(no_mangle)]
extern "C" fn configured_margin(span_s: u64, span_ns: u32) -> u64 {
    LeaseConfig::builder().margin(duration(span_s, span_ns)).unchecked().margin.0
}

#[unsafe(no_mangle)]
extern "C" fn configured_grace(span_s: u64, span_ns: u32) -> u64 {
    LeaseConfig::builder().grace(duration(span_s, span_ns)).unchecked().grace.0
}

#[unsafe(no_mangle)]
extern "C" fn deadline_after(start: u64, span: u64) -> u64 {
    Instant::from_micros(start).deadline_after(Micros(span)).as_micros()
}

#[unsafe(no_mangle)]
extern "C" fn timer_after(start: u64, span: u64) -> u64 {
    Instant::from_micros(start).timer_after(Micros(span)).as_micros()
}

#[unsafe(no_mangle)]
extern "C" fn before(end: u64, span: u64) -> u64 {
    Instant::from_micros(end).before(Micros(span)).as_micros()
}

#[unsafe(no_mangle)]
extern "C" fn since(end: u64, start: u64) -> u64 {
    Instant::from_micros(end).since(Instant::from_micros(start)).0
}

#[unsafe(no_mangle)]
extern "C" fn checked_add(start: u64, span_s: u64, span_ns: u32, if_none: u64) -> u64 {
    let sum = Instant::from_micros(start).checked_add(duration(span_s, span_ns));
    sum.map_or(if_none, Instant::as_micros)
}

#[unsafe(no_mangle)]
extern "C" fn public_usable(span_s: u64, span_ns: u32, ppm: u32, quantum: u64, margin: u64) -> u64 {
    micros(config(0, ppm, quantum, margin).usable(duration(span_s, span_ns)))
}

#[unsafe(no_mangle)]
extern "C" fn time_left(
    remaining_s: u64,
    remaining_ns: u32,
    ppm: u32,
    margin_s: u64,
    margin_ns: u32,
    elapsed_s: u64,
    elapsed_ns: u32,
) -> u64 {
    let grant = Detached {
        nonce: Nonce::from_bytes([0; 16]),
        token: Token::MIN,
        ttl: Duration::ZERO,
        drift: Drift::from_ppm(ppm),
        margin: duration(margin_s, margin_ns),
    };
    micros(grant.time_left(duration(remaining_s, remaining_ns), duration(elapsed_s, elapsed_ns)))
}

/// Returns a configuration with any values, including those that the builder rejects.
fn config(ttl: u64, ppm: u32, quantum: u64, margin: u64) -> LeaseConfig {
    LeaseConfig {
        term: Micros(ttl),
        drift: Drift::from_ppm(ppm),
        quantum: Micros(quantum),
        margin: Micros(margin),
        ..LeaseConfig::default()
    }
}

/// Can return every `Duration`. The cap keeps `Duration::new` from panicking.
fn duration(seconds: u64, nanos: u32) -> Duration {
    Duration::new(seconds, nanos.min(999_999_999))
}

/// Rounds up, so that it hides no excess. An overflow is a panic, which fails the proof.
fn micros(span: Duration) -> u64 {
    span.as_secs() * 1_000_000 + u64::from(span.subsec_nanos().div_ceil(1_000))
}
