use std::time::Duration;

use crate::gate::Gate;

/// A failure to inject into one request.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Fault {
    /// Fails with `NotSent`. The request is not executed.
    NotSent,
    /// Fails with `Refused`. The request is not executed.
    Refuse {
        /// Whether a retry is pointless.
        permanent: bool,
        /// How long to wait before a retry.
        retry_after: Option<Duration>,
    },
    /// Fails with `Unknown`. The request is not executed.
    LoseRequest,
    /// Fails with `Unknown` after the first of a grant's two steps, so the lease is taken but has
    /// no token yet. Any other request is executed in full.
    StopHalfway,
    /// Fails with `Unknown` after the request is executed.
    LoseAnswer,
    /// Delays the request until the gate opens. It is then executed even if the caller has stopped
    /// waiting.
    HoldRequest(Gate),
    /// Executes the request at once, and delays the response until the gate opens.
    HoldAnswer(Gate),
}
