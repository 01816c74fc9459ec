//! Fuzzes [`Quorum`](tenure_core::Quorum) with any sequence of inputs.

mod oracle;
mod walk;

pub(crate) use walk::input;
pub use walk::{Step, walk};

/// The first byte chooses between three and five nodes.
pub(crate) fn target(bytes: &[u8]) {
    match bytes.split_first() {
        Some((size, rest)) if size % 2 == 0 => {
            walk::<3>(rest, |_| {});
        }
        Some((_, rest)) => {
            walk::<5>(rest, |_| {});
        }
        None => {}
    }
}
