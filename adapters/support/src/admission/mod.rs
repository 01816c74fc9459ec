//! Admission control, which keeps a client's other requests from delaying its renewals and releases.
//!
//! An [`AcquireLimit`] and a [`BackgroundLimit`] hold those requests back in the client, for any store.
//!
//! A [`Scheduler`] also batches, for leases that share one connection. It sends a request at once
//! while the connection is nearly idle. Otherwise the request joins a queue, which one task sends in
//! batches, renewals first. Acquires are refused as [`Overloaded`](tenure_store::ErrorKind::Overloaded)
//! when their queue is full, when they have waited too long, or when renewing the leases already held
//! would take half of the connection's time.

mod acquire_limit;
mod background_limit;
mod capacity;
mod connection;
pub(crate) mod overload;
mod queue;
mod scheduler;

pub use acquire_limit::{AcquireLimit, Admitted};
pub use background_limit::BackgroundLimit;
pub use connection::{LeaseConnection, Operation, ROW_TIMEOUT, Request};
pub use scheduler::Scheduler;
