//! Conversions between Python's plain values and Tenure's types.

use std::{
    fmt::Debug,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

/// Converts seconds that Python has checked to be zero or more. Infinity becomes the maximum.
pub(crate) fn duration(seconds: f64) -> Duration {
    Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX)
}

/// Converts Unix seconds that Python has checked to lie between 1970 and 9999.
pub(crate) fn system_time(unix_seconds: f64) -> SystemTime {
    UNIX_EPOCH + duration(unix_seconds)
}

pub(crate) fn unix_seconds(time: SystemTime) -> f64 {
    time.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs_f64()
}

/// Returns the name of an enum's variant in snake case. It also covers variants that are added later.
pub(crate) fn variant_name(variant: impl Debug) -> String {
    let mut name = String::new();
    for letter in format!("{variant:?}").chars() {
        if letter.is_ascii_uppercase() && !name.is_empty() {
            name.push('_');
        }
        name.push(letter.to_ascii_lowercase());
    }
    name
}
