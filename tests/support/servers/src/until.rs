//! Polls for a state that servers announce by no event.

use std::{thread::sleep, time::Duration};

use anyhow::{Result, bail};

/// At least two minutes, because the machine may be busy.
const POLLS: usize = 6_000;
const PAUSE: Duration = Duration::from_millis(20);

/// Waits until `condition` is true.
///
/// # Errors
///
/// `condition` fails, or stays false. The error then quotes `what`.
pub fn until(what: &str, mut condition: impl FnMut() -> Result<bool>) -> Result<()> {
    for _ in 0..POLLS {
        if condition()? {
            return Ok(());
        }
        sleep(PAUSE);
    }
    bail!("timed out waiting until {what}")
}
