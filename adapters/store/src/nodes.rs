use std::{pin::Pin, time::Duration};

use tenure_core::{NodeReply, NodeRequest};

use crate::{LockName, StoreError};

/// The independent servers of a store that grants a lock by majority, as RedLock does.
///
/// The rules for [`Store::execute`](crate::Store::execute) also apply to [`ask`](Self::ask).
pub trait Nodes: Send + Sync {
    /// Returns the number of nodes, from 1 to 9. It must not change.
    fn count(&self) -> u8;

    /// Executes one request on one node. Nothing is sent before the future is first polled.
    fn ask<'a>(&'a self, call: NodeCall<'a>) -> NodeFuture<'a>;
}

/// The future returned by [`Nodes::ask`].
pub type NodeFuture<'a> = Pin<Box<dyn Future<Output = Result<NodeReply, StoreError>> + Send + 'a>>;

/// One request from a [`Quorum`](tenure_core::Quorum) to a node.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "drivers build it")]
pub struct NodeCall<'a> {
    /// The node's index, from 0 to [`count`](Nodes::count) − 1.
    pub node: u8,
    /// The lock's name.
    pub lock: &'a LockName,
    /// The request to execute.
    pub request: NodeRequest,
    /// How long the state machine will wait for the reply.
    pub time_left: Duration,
}
