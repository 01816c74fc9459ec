//! Checks that the tests of all SQL stores share.

mod admin;
pub mod lease;
mod read_fence;
mod readers;
pub mod session;

pub use admin::{holder, list_all, records_do_not_pile_up, works_before_the_upgrade};
pub use read_fence::follows_the_shared_fence;
pub use readers::{StoredRow, concurrent_readers_all_succeed, follows_the_vectors};
