//! The value that an elected leader publishes: `proclaim` writes it, and `look` reads it.

use tenure_core::Leader;
use tenure_dialects::zookeeper::{LockPath, leader};
use tenure_store::{LeaderFuture, LeaderRecord, Leaders, LockName, Proclaiming, StoreError};
use tenure_support::timeouts;
use zookeeper_client::{CreateMode, Error, MultiWriteError::OperationFailed};

use crate::{
    connection::{ANY_VERSION, Connection},
    holder::Holder,
    store::ZooKeeperStore,
};

impl Leaders for ZooKeeperStore {
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a> {
        Box::pin(async move {
            let layout = self.0.sessions.address().layout;
            let entry = self.0.attempts.holder_node(layout, leader.nonce, leader.token);
            let (session, entry) = entry.ok_or_else(StoreError::deposed)?;
            session.connection().ready(timeouts::DEFAULT).await?;

            let node = LockPath::of(lock.as_bytes()).leader();
            let publishing = publish(session.connection(), &entry, &node, leader, value);
            let published = self.0.with_timeout(&node.to_string(), publishing).await?;
            if published { Ok(()) } else { Err(StoreError::deposed()) }
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> LeaderFuture<'a> {
        Box::pin(async move {
            let path = LockPath::of(lock.as_bytes());
            let session = self.session().await?;
            self.0.with_timeout(path.as_str(), read_leader(session.connection(), &path)).await
        })
    }
}

/// Writes the value to `node` if the leader's queue entry still exists. Returns whether it did.
async fn publish(
    connection: &Connection,
    entry: &str,
    node: &str,
    leader: Leader,
    value: &[u8],
) -> Result<bool, Error> {
    let client = connection.client();
    let acls = connection.acls();
    let value = [leader::heading(leader).as_bytes(), value].concat();
    loop {
        let read = match client.get_data(node).await {
            Err(Error::NoNode) => None,
            read => Some(read?),
        };

        let mut transaction = client.new_multi_writer();
        transaction.add_check_version(entry, ANY_VERSION)?;
        match read {
            Some((data, _)) if !leader::replaces(&data, leader) => return Ok(false),
            Some((_, stat)) => transaction.add_set_data(node, &value, Some(stat.version))?,
            None => {
                let options = CreateMode::Persistent.with_acls(acls);
                transaction.add_create(node, &value, &options)?;
            }
        }

        match transaction.commit().await {
            Ok(_) => return Ok(true),
            // The first operation failed, so the leader's queue entry is gone.
            Err(OperationFailed { index: 0, source: Error::NoNode }) => return Ok(false),
            // Another write came first, perhaps of an older value, so read the node again.
            Err(OperationFailed {
                source: Error::BadVersion | Error::NodeExists | Error::NoNode,
                ..
            }) => {}
            Err(error) => return Err(error.into()),
        }
    }
}

/// Reads the current leader's value. The record has no remaining time, because ZooKeeper does not
/// report that for another client's session.
async fn read_leader(
    connection: &Connection,
    lock: &LockPath,
) -> Result<Option<LeaderRecord>, Error> {
    let Some(Holder { place, data, czxid, is_ephemeral: true }) =
        Holder::find(connection.client(), lock).await?.into_iter().next()
    else {
        return Ok(None);
    };

    // An entry of Curator's `LeaderLatch` holds the value itself.
    if let Some(leader) = leader::latch(&place, &data, czxid) {
        return Ok(Some(LeaderRecord::new(leader, None, &data)));
    }

    let (data, _) = match connection.client().get_data(&lock.leader()).await {
        Err(Error::NoNode) => return Ok(None),
        read => read?,
    };
    // The node may still hold the value of an earlier leader.
    let current = leader::read(&data)
        .filter(|(leader, _)| i64::try_from(leader.token.get()).is_ok_and(|token| token == czxid));
    Ok(current.map(|(leader, value)| LeaderRecord::new(leader, None, value)))
}
