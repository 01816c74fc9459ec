//! Fuzzes [`Lease`](tenure_core::Lease) with any sequence of inputs.

mod oracle;
mod recovery;
mod walk;

pub(crate) use walk::InputGenerator;
pub use walk::{Step, walk};

pub(crate) fn target(bytes: &[u8]) {
    walk(bytes, |_| {});
}
