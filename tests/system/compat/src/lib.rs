//! The stores and the command driver that both compatibility checks use. See the README.

mod command;
mod dump;
mod fleet;
mod stores;

pub use command::{Running, Tenure, poll};
pub use fleet::compete;
pub use stores::{Deployment, FORMAT_2_STORES, STORES, Store};

/// Returns lock names that a store has to escape or hash: one with special characters, one long.
#[must_use]
pub fn awkward_names() -> [String; 2] {
    ["Größe {a}/b:c %~'d'".to_owned(), "long-".repeat(52)]
}
