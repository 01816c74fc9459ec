//! Explains why a wait for a lock has not succeeded yet.

use std::{
    collections::BTreeSet,
    mem,
    sync::{Arc, Mutex},
};

use tenure::{AcquireError, Client, Contended, Store as _, StoreError};
use tenure_support::locked;

use crate::{error::Error, status::tenure_client_status::TENURE_CLIENT_UNREACHABLE};

/// What the requests of one wait have met.
#[derive(Clone)]
pub(crate) struct Obstacles {
    /// The size of the quorum, or 1.
    servers: usize,
    seen: Arc<Mutex<Seen>>,
}

#[derive(Default)]
struct Seen {
    holder: Option<Contended>,
    /// The latest failures since the holder was reported: at most as many as there are servers.
    failures: Vec<Error>,
    /// Those between the last two reports. The servers of a quorum answer in any order.
    earlier: Vec<Error>,
}

impl Obstacles {
    pub(crate) fn new(store: &Client) -> Self {
        let servers = store.nodes().map_or(1, |nodes| nodes.count().into());
        Self { servers, seen: Arc::default() }
    }

    pub(crate) fn busy(&self, holder: Contended) {
        let mut seen = locked(&self.seen);
        seen.holder = Some(holder);
        seen.earlier = mem::take(&mut seen.failures);
    }

    pub(crate) fn failed(&self, error: &StoreError) {
        let message = format!("a request to the store failed: {error}");
        let failures = &mut locked(&self.seen).failures;
        failures.insert(0, Error::new(error.kind().into(), message).with_code(error.code()));
        failures.truncate(self.servers);
    }

    pub(crate) fn last(&self) -> Error {
        let seen = locked(&self.seen);
        let mut recent = seen.failures.iter().chain(&seen.earlier);
        // A quorum works without a minority of its servers, which the messages tell apart.
        let failing = recent.clone().map(|error| &error.message).collect::<BTreeSet<_>>().len();
        let lacks_majority = self.servers > 1 && 2 * failing >= self.servers;
        match seen.holder {
            Some(holder) if seen.failures.len() < self.servers && !lacks_majority => {
                AcquireError::Busy(holder).into()
            }
            _ => recent.next().cloned().unwrap_or_else(|| {
                Error::new(TENURE_CLIENT_UNREACHABLE, "the store had not answered yet")
            }),
        }
    }
}
