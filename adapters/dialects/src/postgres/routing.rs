//! Keeps a `SELECT` away from the standbys behind a load balancer.

/// Concatenates the parts of a `SELECT`, after a locking clause that has no table and never runs.
///
/// Pgpool-II sends such a statement to the primary, and does not cache it. A leading comment or a
/// volatile function has that effect only with some of its settings.
macro_rules! on_primary {
    ($($part:expr),* $(,)?) => {
        concat!("WITH on_primary AS (SELECT FOR SHARE)\n", $($part),*)
    };
}
pub(crate) use on_primary;

/// The same prefix, for the statements of Tenure's own drivers. Not a stable API.
#[doc(hidden)]
pub const ON_PRIMARY: &str = on_primary!();
