//! Tests your own code under every pause of a lock holder.
//!
//! [`explore_pauses`] pauses a function at each of its points, expires its lease, lets a rival take
//! the lock over, and checks your data afterwards. Enable the feature `testing` in
//! `[dev-dependencies]`.
//!
//! ```
//! use std::{cell::Cell, sync::Arc};
//!
//! use tenure::{Lock, Store, testing::{checkpoint, explore_pauses}};
//!
//! async fn deposit(store: Arc<dyn Store>, balance: &Cell<u32>) -> Result<(), Box<dyn std::error::Error>> {
//!     let _guard = Lock::new(store, "account")?.acquire().await?;
//!     let read = balance.get();
//!     checkpoint("between the read and the write").await;
//!     balance.set(read + 1); // No fence protects this write.
//!     Ok(())
//! }
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() {
//! let balance = Cell::new(0);
//! let result = explore_pauses(
//!     async || balance.set(0),
//!     async |store| deposit(store, &balance).await,
//!     async |_, _| assert_eq!(balance.get(), 2),
//! );
//! assert_eq!(result.await.unwrap_err().replay(), Some("1.1.unaware"));
//! # }
//! ```

mod checkpoint;
mod explore;
#[doc(hidden)]
pub mod explorer;
mod outcome;
mod participant;
mod side_store;

pub use self::{
    checkpoint::checkpoint,
    explore::{ExplorePauses, explore_pauses},
    outcome::{ExplorationError, Outcome, Report},
};
