//! The fence for readers.
//!
//! A resource has two nodes: the fence itself, and a *note* that readers write together with it.
//! The dialect's `judge_read` decides from both whether a reader is stale.

use tenure_core::ReadToken;
use tenure_dialects::zookeeper::{
    LockPath,
    fence::{Refusal, judge_read},
};
use zookeeper_client::{CreateMode, Error, MultiWriteError::OperationFailed, Stat};

use crate::connection::Connection;

/// Checks `token`, and installs it if `installs` is set. Starts again whenever another client was
/// faster, so the caller must limit the time.
pub(crate) async fn check(
    connection: &Connection,
    resource: &LockPath,
    token: ReadToken,
    installs: bool,
) -> Result<Result<(), Refusal>, Error> {
    let client = connection.client();
    let paths = [resource.fence(), resource.read_note()];
    // Sync first, because a server that lags behind would admit a stale reader.
    client.sync(resource.as_str()).await?;

    loop {
        let [fence, note] = paths.each_ref().map(|path| client.get_data(path));
        let fence = if_present(fence.await)?;
        let note = if_present(note.await)?;
        // The ID of the transaction that last changed a node. A missing node sorts first.
        let version = |node: &Option<(_, Stat)>| node.as_ref().map(|(_, stat)| stat.mzxid);
        // Both change in one transaction, so a later note means that a reader came between the
        // reads.
        if version(&note) > version(&fence) {
            let current_fence = if_present(client.get_data(&resource.fence()).await)?;
            if version(&current_fence) != version(&fence) {
                continue;
            }
        }

        let [fence_data, note_data] =
            [&fence, &note].map(|node| node.as_ref().map(|(data, _)| data.as_slice()));
        let raised = match judge_read(fence_data, note_data, token) {
            Ok(Some(raised)) if installs => raised,
            verdict => return Ok(verdict.map(drop)),
        };

        // Raise both nodes in one transaction, which fails if either has changed since the read.
        let options = CreateMode::Persistent.with_acls(connection.acls());
        if fence.is_none() {
            client.mkdir(resource.as_str(), &options).await?;
        }
        let mut transaction = client.new_multi_writer();
        for ((path, node), data) in paths.iter().zip([fence, note]).zip(raised) {
            match node {
                Some((_, stat)) => {
                    transaction.add_set_data(path, data.as_bytes(), Some(stat.version))?
                }
                None => transaction.add_create(path, data.as_bytes(), &options)?,
            }
        }

        match transaction.commit().await {
            Ok(_) => return Ok(Ok(())),
            Err(OperationFailed {
                source: Error::BadVersion | Error::NodeExists | Error::NoNode,
                ..
            }) => {}
            Err(error) => return Err(error.into()),
        }
    }
}

fn if_present<T>(read: Result<T, Error>) -> Result<Option<T>, Error> {
    match read {
        Err(Error::NoNode) => Ok(None),
        read => read.map(Some),
    }
}
