//! Explains why a wait for a lock has not succeeded yet.

use std::{
    collections::{BTreeSet, HashMap},
    mem,
    sync::{Arc, Mutex, Weak},
};

use tenure::{AcquireError, Client, Contended, Store as _, StoreError};
use tenure_support::locked;

use crate::{error::Error, status::tenure_client_status::TENURE_CLIENT_UNREACHABLE};

type Obstacle = Result<Contended, Error>;

/// The latest obstacle of each lock of a store. A waiter behind others of its process sends no
/// request, and learns here what theirs have met.
#[derive(Default)]
pub(crate) struct Obstacles(Mutex<HashMap<Vec<u8>, Weak<Mutex<Latest>>>>);

#[derive(Default)]
struct Latest {
    obstacle: Option<Obstacle>,
    version: u64,
}

/// What one wait has met.
pub(crate) struct Progress {
    latest: Arc<Mutex<Latest>>,
    /// The version of `latest` that is no newer than this wait's own knowledge.
    version: u64,
    /// The size of the quorum, or 1.
    servers: usize,
    holder: Option<Contended>,
    /// The latest failures since the holder was reported: at most as many as there are servers.
    failures: Vec<Error>,
    /// Those between the last two reports. The servers of a quorum answer in any order.
    earlier: Vec<Error>,
}

impl Obstacles {
    pub(crate) fn begin_wait(&self, store: &Client, name: &[u8]) -> Progress {
        let mut names = locked(&self.0);
        if names.len() == names.capacity() {
            names.retain(|_, latest| latest.strong_count() > 0);
            let in_use = names.len();
            names.reserve(in_use);
        }
        let entry = names.entry(name.to_vec()).or_default();
        let latest = entry.upgrade().unwrap_or_default();
        *entry = Arc::downgrade(&latest);
        let version = locked(&latest).version;
        let servers = store.nodes().map_or(1, |nodes| nodes.count().into());
        Progress { latest, version, servers, holder: None, failures: vec![], earlier: vec![] }
    }
}

impl Progress {
    pub(crate) fn busy(&mut self, holder: Contended) {
        self.earlier = mem::take(&mut self.failures);
        if self.holder.replace(holder).is_none() && self.earlier.is_empty() {
            // A first report may only mean that the wait has joined the queue of its process.
            self.version = locked(&self.latest).version;
        } else {
            self.publish(self.own());
        }
    }

    pub(crate) fn failed(&mut self, error: &StoreError) {
        let message = format!("a request to the store failed: {error}");
        self.failures.insert(0, Error::new(error.kind().into(), message).with_code(error.code()));
        self.failures.truncate(self.servers);
        if self.lacks_majority() {
            self.publish(self.own());
        }
    }

    /// Makes this wait the obstacle of the others.
    pub(crate) fn granted(&self) {
        self.publish(Ok(Contended::default()));
    }

    pub(crate) fn obstacle(&self) -> Error {
        let latest = locked(&self.latest);
        let newer = latest.obstacle.clone().filter(|_| latest.version != self.version);
        match newer.unwrap_or_else(|| self.own()) {
            Ok(holder) => AcquireError::Busy(holder).into(),
            Err(error) => error,
        }
    }

    fn publish(&self, obstacle: Obstacle) {
        let mut latest = locked(&self.latest);
        *latest = Latest { obstacle: Some(obstacle), version: latest.version + 1 };
    }

    fn own(&self) -> Obstacle {
        self.holder.filter(|_| !self.lacks_majority()).ok_or_else(|| {
            let silence =
                || Error::new(TENURE_CLIENT_UNREACHABLE, "the store had not answered yet");
            self.failures.first().or_else(|| self.earlier.first()).cloned().unwrap_or_else(silence)
        })
    }

    /// A quorum works without a minority of its servers, which the messages tell apart.
    fn lacks_majority(&self) -> bool {
        let earlier = self.earlier.iter().filter(|_| self.servers > 1);
        let messages = self.failures.iter().chain(earlier).map(|error| &error.message);
        2 * messages.collect::<BTreeSet<_>>().len() >= self.servers
    }
}
