//! Which running blocks a call inside them could end up waiting for.

use alloc::{boxed::Box, collections::BTreeSet, sync::Arc};

use tenure_dialects::fenced::TransactionId;

use crate::request::{Holder, Request};

/// The block of a call, while it runs. Its transaction keeps the call's fences locked.
#[derive(Debug)]
pub struct Block {
    holder: Holder,
    names: BTreeSet<Box<[u8]>>,
    database: Option<u64>,
    pub(crate) transaction: TransactionId,
}

impl Block {
    pub(crate) fn new(request: &Request<'_>, transaction: TransactionId) -> Self {
        let names = request.claims.iter().map(|claim| claim.name.into()).collect();
        Self { holder: request.holder.clone(), names, database: request.database, transaction }
    }

    /// Returns whether a call inside this block needs one of its fences, if both use one database.
    ///
    /// Another lease's block does not count: it is a former holder's, which the call waits for.
    #[must_use]
    pub fn may_block(&self, request: &Request<'_>) -> bool {
        match (self.holder.commits(), request.holder.commits()) {
            (Some(own), Some(other)) => Arc::ptr_eq(own, other),
            _ => request.claims.iter().any(|claim| self.has_fence(claim.name)),
        }
    }

    /// Returns whether this block has checked the fence `name`.
    #[must_use]
    pub fn has_fence(&self, name: &[u8]) -> bool {
        self.names.contains(name)
    }

    /// Returns whether this block is known to be on `database`.
    #[must_use]
    pub fn is_on(&self, database: Option<u64>) -> bool {
        database.is_some() && self.database == database
    }
}
