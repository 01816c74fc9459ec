//! [`Lease`](tenure_core::Lease) under any sequence of inputs.

mod oracle;
mod recovery;
mod walk;

pub(crate) use walk::InputGenerator;
pub use walk::{Step, walk};

pub(crate) fn target(bytes: &[u8]) {
    walk(bytes, |_| {});
}
