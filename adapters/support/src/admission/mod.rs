//! Batching and admission control for leases that share one connection.
//!
//! A [`Scheduler`] sends a request at once while the connection is nearly idle. Otherwise the request
//! joins a queue, which one task sends in batches, renewals first. Acquires are refused as
//! [`Overloaded`](tenure_store::ErrorKind::Overloaded) when their queue is full, when they have waited
//! too long, or when renewing the leases already held would take half of the connection's time.

mod capacity;
mod connection;
mod queue;
mod scheduler;

pub use connection::{LeaseConnection, Operation, ROW_TIMEOUT, Request};
pub use scheduler::Scheduler;
