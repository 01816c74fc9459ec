//! Hosts the machine of `tenure-fenced` with the standard library and tokio.
//!
//! A *call* is one request for a fenced transaction. Its *block* is the application's code, which
//! runs in the transaction once the fence has admitted the token.

mod call;
mod queue;
mod runner;

pub use tenure_fenced::*;

pub use self::{
    call::{OpenBlock, QueuedCall},
    queue::{FencedQueue, Turn},
    runner::{Failure, Lease, Row, Runner, Transaction},
};
