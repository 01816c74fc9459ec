//! Replays every recorded trace, and reports a hash of each one's outputs.
//!
//! `cargo xtask determinism` checks that the report is the same natively, on wasm32 and on
//! thumbv7m.
#![no_std]

use core::fmt;

use sha2::{Digest as _, Sha256};

/// The name and the content of each trace, embedded by the build script.
const TRACES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/traces.rs"));

/// Writes one line for each trace: its name, the number of outputs, and their SHA-256. If the
/// replay fails, the reason takes the place of the number.
///
/// # Errors
///
/// Writing to `out` fails.
pub fn report(out: &mut impl fmt::Write) -> fmt::Result {
    for (name, trace) in TRACES {
        let mut hash = Sha256::new();
        match tenure_vectors::replay(trace, |output| hash.update(output)) {
            Ok(replayed) => write!(out, "{name} {} ", replayed.outputs)?,
            Err(difference) => write!(out, "{name} {difference}: ")?,
        }
        for byte in hash.finalize() {
            write!(out, "{byte:02x}")?;
        }
        out.write_char('\n')?;
    }
    Ok(())
}
