//! Chooses the member to connect to, and checks the cluster of one that the self-check missed.

use std::{
    fmt,
    sync::{
        OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use tenure_store::{ErrorKind, StoreError};
use tenure_support::{Connector, connecting, race_connect};
use tokio::time::Instant;

use crate::{
    address::{Address, Member},
    connection::Connection,
    settings,
};

/// How long a member may take before the next one is tried as well. A login takes about 100 ms.
const CONNECT_STAGGER: Duration = Duration::from_millis(250);

/// Connects to one member of a cluster, and starts with a different member each time.
pub(crate) struct ClusterConnector {
    address: Address,
    next_member: AtomicUsize,
    pinned: OnceLock<Pinned>,
}

/// The cluster that the self-check found, to which all later connections must lead.
struct Pinned {
    cluster: u64,
    /// For each member of the URL, whether it was seen to belong to `cluster`.
    checked: Vec<bool>,
}

impl ClusterConnector {
    pub(crate) fn new(address: Address) -> Self {
        Self { address, next_member: AtomicUsize::new(0), pinned: OnceLock::new() }
    }

    pub(crate) const fn address(&self) -> &Address {
        &self.address
    }

    /// Makes later connections to members that were not `checked` prove that they reach `cluster`.
    pub(crate) fn pin(&self, cluster: u64, checked: Vec<bool>) {
        self.pinned.get_or_init(|| Pinned { cluster, checked });
    }

    async fn connect_to(
        &self,
        index: usize,
        member: &Member,
        deadline: Instant,
    ) -> Result<Connection, StoreError> {
        let connection = Connection::open(&self.address, member, deadline).await?;
        // The first connection to a single member needs no probe, because the self-check follows.
        if self.address.members().len() > 1 || self.pinned.get().is_some() {
            connection.wait_for_answer(deadline).await?;
        }

        if let Some(Pinned { cluster, checked }) = self.pinned.get()
            && checked.get(index) != Some(&true)
            && settings::read(&connection, deadline).await.cluster() != Some(*cluster)
        {
            return Err(StoreError::not_sent(format!(
                "{member}: not used, because it did not confirm that it belongs to cluster \
                 {cluster:x}; different clusters would each grant the same lock"
            ))
            .with_kind(ErrorKind::UnsafeSettings));
        }
        Ok(connection)
    }
}

impl Connector for ClusterConnector {
    type Connection = Connection;

    async fn connect(&self) -> Result<Connection, StoreError> {
        // End just before the caller's timeout, so that a silent member does not hide another one's
        // error.
        let deadline = Instant::now() + connecting::just_within(self.address.connect_timeout);

        let members = self.address.members();
        let first = self.next_member.load(Ordering::Relaxed);
        let mut attempts = Vec::new();
        for (index, member) in members.iter().enumerate().cycle().skip(first).take(members.len()) {
            attempts.push(async move {
                // Whatever happens, the next connection starts with another member.
                self.next_member.store((index + 1) % members.len(), Ordering::Relaxed);
                self.connect_to(index, member, deadline).await
            });
        }
        race_connect(attempts, CONNECT_STAGGER).await.map_err(most_informative)
    }

    fn connect_timeout(&self) -> Duration {
        self.address.connect_timeout
    }

    fn is_healthy(connection: &Connection) -> bool {
        !connection.is_broken()
    }
}

/// Prefers a member's refusal, such as a wrong password, to the errors of members that are down.
fn most_informative(mut errors: Vec<StoreError>) -> StoreError {
    if let Some(refusal) = errors.iter().position(|error| error.kind() != ErrorKind::Unreachable) {
        return errors.swap_remove(refusal);
    }
    if errors.len() == 1 {
        return errors.swap_remove(0);
    }
    StoreError::not_sent(errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))
}

impl fmt::Display for ClusterConnector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.address.fmt(f)
    }
}
