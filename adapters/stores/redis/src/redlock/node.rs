use std::{fmt, sync::Arc, time::Duration};

use futures_util::future::join;
use tenure_core::{Leader, NodeReply, NodeRequest, Nonce};
use tenure_dialects::redis::{
    self as dialect, Ask, Layout, Observation, Script, leader,
    quorum::{self, Change, NodeReport},
};
use tenure_store::{ConnectError, Guarantees, LeaderRecord, LockName, StoreError};
use tenure_support::timeouts;

use crate::{
    address::Address,
    connection::Limits,
    conversation::{self, Route as _, Started},
    holders::HolderRecords,
    key_options::KeyOptions,
    leaders::{ReadLeader, key},
    scan, self_check,
    server::{Server, ServerConnector},
};

/// The scripts that locks use on a node.
const SCRIPTS: &[Script] =
    &[Script::LOCK, Script::RAISE, Script::RENEW, Script::RELEASE, Script::CENSUS, Script::INSPECT];

/// One server of a quorum.
pub(super) struct Node {
    server: Arc<Server>,
    keys: KeyOptions,
    pub(super) holders: HolderRecords<Server>,
}

impl Node {
    pub(super) fn new(address: Address, keys: KeyOptions) -> Self {
        let server = Server::new(ServerConnector::new(address, SCRIPTS, Arc::default()));
        let server = Arc::new(server);
        let keys = keys.for_quorum();
        Self { holders: HolderRecords::new(Arc::clone(&server), keys.clone()), server, keys }
    }

    pub(super) fn address(&self) -> &Address {
        self.server.address()
    }

    pub(super) fn scope(&self) -> String {
        self.keys.scope(self.address().scope())
    }

    /// Sends a quorum's request to the server, which must be the node `id`.
    pub(super) async fn request(
        &self,
        id: Nonce,
        lock: &[u8],
        request: NodeRequest,
        time_left: Duration,
    ) -> Result<NodeReply, StoreError> {
        let start = || quorum::start(id, lock, request);
        let ttl = if let NodeRequest::Lock { term, .. } = request { Some(term) } else { None };
        let limits = Limits { time_left: Some(time_left), ttl };
        let reply = conversation::run(&*self.server, &self.keys, start, limits);
        if let NodeRequest::Release { nonce } = request
            && self.holders.stop(nonce)
        {
            return Box::pin(join(self.holders.forget(lock, nonce), reply)).await.1;
        }
        reply.await
    }

    /// Returns one page of the names that may be held, and the server's next cursor.
    pub(super) async fn scan(
        &self,
        prefix: &[u8],
        cursor: u64,
    ) -> Result<(Vec<LockName>, u64), StoreError> {
        scan::page(&self.server, &self.keys, prefix, cursor).await
    }

    /// Connects, and returns the server's guarantees and its `run_id`.
    pub(super) async fn check(&self) -> Result<(Guarantees, Option<String>), ConnectError> {
        let (connection, guarantees) =
            self_check::check(&self.server, self.address().connect_timeout).await?;
        if connection.report.settings.layout() != Layout::Standalone {
            return Err(ConnectError::Unsafe(format!(
                "{}: this server is in a cluster, whose nodes are not independent: name standalone \
                 servers",
                self.address()
            )));
        }
        Ok((guarantees, connection.report.field("run_id").map(str::to_owned)))
    }

    /// Reads the server's membership report, which the dialect calls a *census*.
    pub(super) async fn census(&self, time_left: Duration) -> Result<NodeReport, StoreError> {
        conversation::run_within(&*self.server, &self.keys, quorum::census(), time_left).await
    }

    /// Changes the server's membership.
    pub(super) async fn change(&self, change: Started<'_, Change>) -> Result<bool, ConnectError> {
        self.run_once(change).await.map_err(ConnectError::Unreachable)
    }

    pub(super) async fn inspect(&self, lock: &[u8]) -> Result<Observation, StoreError> {
        self.run_once(dialect::inspect(lock)).await
    }

    /// Publishes a leader's value, if the leader holds the lock on this server.
    pub(super) async fn proclaim(
        &self,
        lock: &[u8],
        leader: Leader,
        value: &[u8],
    ) -> Result<bool, StoreError> {
        self.run_once(leader::proclaim(lock, &key(lock), leader, value)).await
    }

    /// Reads the leader and its value on this server.
    pub(super) async fn look(&self, lock: &[u8]) -> Result<Option<LeaderRecord>, StoreError> {
        self.run_once(leader::look(lock, &key(lock), ReadLeader)).await
    }

    async fn run_once<A: Ask>(&self, started: Started<'_, A>) -> Result<A::Reply, StoreError> {
        conversation::run_within(&*self.server, &self.keys, started, timeouts::DEFAULT).await
    }
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Node({})", self.address())
    }
}
