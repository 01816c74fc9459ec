//! Everything that an implementation of [`Store`] needs.
//!
//! A store executes one request at a time and reports its result. Deadlines, retries and cleanup
//! are the library's job. `tenure::memory` is the smallest complete example.

pub use tenure_core::{
    Detached, Failure, Input, Instant, Leader, NodeReply, NodeRequest, Nonce, Promise, ReadToken,
    Reply, RequestKind, Token, Waiting,
};
pub use tenure_store::*;
