use tenure_core::Leader;
use tenure_dialects::zookeeper::{LockPath, leader};
use tenure_store::{LeaderFuture, LeaderRecord, Leaders, LockName, Proclaiming, StoreError};
use tenure_support::timeouts;
use zookeeper_client::{CreateMode, Error, MultiWriteError::OperationFailed};

use crate::{connection::Connection, holder::Holder, store::ZooKeeperStore};

impl Leaders for ZooKeeperStore {
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a> {
        Box::pin(async move {
            let layout = self.0.sessions.address().layout;
            let place = self.0.attempts.holder_node(layout, leader.nonce, leader.token);
            let (session, place) = place.ok_or_else(StoreError::deposed)?;
            session.connection().ready(timeouts::DEFAULT).await?;
            let node = LockPath::of(lock.as_bytes()).leader();
            let showing = show(session.connection(), &place, &node, leader, value);
            self.0
                .with_timeout(&node.to_string(), showing)
                .await?
                .then_some(())
                .ok_or_else(StoreError::deposed)
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> LeaderFuture<'a> {
        Box::pin(async move {
            let path = LockPath::of(lock.as_bytes());
            let session = self.session().await?;
            self.0.with_timeout(path.as_str(), look(session.connection(), &path)).await
        })
    }
}

/// Puts the value into `node`, if `place` is still there. Whether it is shown.
async fn show(
    connection: &Connection,
    place: &str,
    node: &str,
    leader: Leader,
    value: &[u8],
) -> Result<bool, Error> {
    let (client, acls) = (connection.client(), connection.acls());
    let value = [leader::heading(leader).as_bytes(), value].concat();
    loop {
        let read = match client.get_data(node).await {
            Err(Error::NoNode) => None,
            read => Some(read?),
        };
        let mut transaction = client.new_multi_writer();
        transaction.add_check_version(place, -1)?;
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
            Err(OperationFailed { index: 0, source: Error::NoNode }) => return Ok(false),
            // Somebody else was faster, and perhaps earlier.
            Err(OperationFailed {
                source: Error::BadVersion | Error::NodeExists | Error::NoNode,
                ..
            }) => {}
            Err(error) => return Err(error.into()),
        }
    }
}

/// What is left of a leader's term is not told: nobody can ask it of another's session.
async fn look(connection: &Connection, lock: &LockPath) -> Result<Option<LeaderRecord>, Error> {
    let Some(Holder { place, data, czxid, is_ephemeral: true }) =
        Holder::find(connection.client(), lock).await?.into_iter().next()
    else {
        return Ok(None);
    };
    if let Some(leader) = leader::latch(&place, &data, czxid) {
        return Ok(Some(LeaderRecord::new(leader, None, &data)));
    }
    let (data, _) = match connection.client().get_data(&lock.leader()).await {
        Err(Error::NoNode) => return Ok(None),
        read => read?,
    };
    let shown = leader::read(&data)
        .filter(|(leader, _)| i64::try_from(leader.token.get()).is_ok_and(|token| token == czxid));
    Ok(shown.map(|(leader, value)| LeaderRecord::new(leader, None, value)))
}
