//! Runs the self-check for conditional writes on a backend.

use tenure_dialects::record::{
    Operation, Step,
    probe::{self, Flaw},
};
use tenure_store::{ConnectError, ErrorKind, Finding, StoreError};

use super::{
    backend::{Backend, Key},
    store::send,
    throttling::retry_throttled,
};

/// Checks on a scratch record that the service enforces the conditions of writes.
///
/// A client that may read that record but not write it gets a warning instead, so that read-only
/// credentials can show a lock's status.
///
/// # Errors
///
/// [`ConnectError::Unsafe`] if the service ignores a condition or refuses a true one, and
/// [`ConnectError::Unreachable`] if a request fails.
pub async fn probe(backend: &impl Backend) -> Result<Option<Finding>, ConnectError> {
    let attempt = |operation| backend.background(send(backend, Key::Probe, operation));
    let (mut probe, mut step) = probe::start();
    loop {
        step = match step {
            Step::Send(operation) => match retry_throttled(|| attempt(operation)).await {
                Ok(answer) => probe.next(answer),
                Err(error)
                    if error.kind() == ErrorKind::Permission && operation != Operation::Read =>
                {
                    return Ok(Some(Finding::new(
                        "this client may not write the probe record, so it is not known whether \
                         the server enforces conditional writes; to take locks, grant it the \
                         rights that the store's page lists",
                    )));
                }
                Err(error) => return Err(ConnectError::Unreachable(error)),
            },
            // The outer result says whether the probe could run, and the inner one what it found.
            Step::Done(Ok(Ok(()))) => return Ok(None),
            Step::Done(Ok(Err(flaw @ Flaw::RejectsVersion))) => {
                if !backend.switch_version_form() {
                    return Err(ConnectError::Unsafe(format!(
                        "{backend} does not support conditional writes, so no lock could be renewed \
                         or released: {flaw}; upgrade the server, or use another store"
                    )));
                }
                (probe, step) = probe::start();
                continue;
            }
            Step::Done(Ok(Err(flaw))) => {
                return Err(ConnectError::Unsafe(format!(
                    "{backend} does not enforce conditional writes, so two clients could hold one \
                     lock: {flaw}; upgrade the server, remove any proxy that drops the \
                     conditions, or use another store"
                )));
            }
            Step::Done(Err(cause)) => {
                let error = StoreError::new(cause.failure(), format!("{backend}: {cause}"));
                return Err(ConnectError::Unreachable(error));
            }
        };
    }
}
