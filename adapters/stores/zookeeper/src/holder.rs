//! Reads who holds a lock.

use tenure_core::Token;
use tenure_dialects::zookeeper::{LockPath, holders, is_reader};
use tenure_store::{Grant, HolderInfo, Inspection, LockName, LockStatus};
use zookeeper_client::{Client, Error};

use crate::nested::without_nested_locks;

/// A queue entry that holds the lock.
pub(crate) struct Holder {
    /// The name of the entry's node.
    pub(crate) place: String,
    pub(crate) data: Vec<u8>,
    /// The ID of the transaction that created the node, which is the holder's token.
    pub(crate) czxid: i64,
    /// Whether the node is ephemeral. Lock clients create only ephemeral entries, so any other node
    /// is named like an entry by chance.
    pub(crate) is_ephemeral: bool,
}

impl Holder {
    /// Returns the holders of the lock at this path, the earliest first.
    pub(crate) async fn find(client: &Client, path: &LockPath) -> Result<Vec<Self>, Error> {
        // Sync first, because a server that lags behind would still name the previous holder (S31).
        client.sync(path.as_str()).await?;
        loop {
            if let Some(holders) =
                Self::among(client, path, &children(client, path.as_str()).await?).await?
            {
                return Ok(holders);
            }
        }
    }

    /// Reads the holders among the lock's `children`. Returns `None` if all of them have left
    /// since.
    pub(crate) async fn among(
        client: &Client,
        path: &LockPath,
        children: &[String],
    ) -> Result<Option<Vec<Self>>, Error> {
        let children = without_nested_locks(client, path.as_str(), children.to_vec()).await?;
        let children: Vec<&str> = children.iter().map(String::as_str).collect();
        let read = |place: &str| client.get_data(&format!("{}/{place}", path.as_str()));
        let reads: Vec<_> = holders(&children).map(|place| (place, read(place))).collect();

        let is_free = reads.is_empty();
        let mut found = Vec::new();
        for (place, read) in reads {
            match read.await {
                Ok((data, stat)) => {
                    let is_ephemeral = stat.ephemeral_owner != 0;
                    let data = if is_ephemeral { data } else { Vec::new() };
                    found.push(Self { place: place.into(), data, czxid: stat.czxid, is_ephemeral });
                }
                Err(Error::NoNode) => {}
                Err(error) => return Err(error),
            }
        }
        found.sort_by_key(|holder| holder.czxid);
        Ok((is_free || !found.is_empty()).then_some(found))
    }

    /// Returns the first writer in the queue of a lock that readers hold.
    pub(crate) async fn waiting_writer(
        client: &Client,
        path: &LockPath,
    ) -> Result<Option<Grant>, Error> {
        let mut writers = children(client, path.as_str()).await?;
        writers.retain(|child| !is_reader(child));
        let first = Self::among(client, path, &writers).await?.and_then(|mut first| first.pop());
        let Some(writer) = first else { return Ok(None) };
        let mut grant = writer.grant();
        // A waiter has no token yet.
        grant.token = None;
        Ok(Some(grant))
    }

    pub(crate) fn token(&self) -> Option<Token> {
        u64::try_from(self.czxid).ok().and_then(Token::new)
    }

    /// Describes a node of the lock at `path` that no lock client created.
    pub(crate) fn warning(&self, path: &LockPath) -> Option<String> {
        (!self.is_ephemeral).then(|| {
            format!(
                "the node {:?} is not ephemeral, so it never expires; it is named like a queue entry, \
                 and may be application data: if so, give the lock another name",
                format!("{}/{}", path.as_str(), self.place)
            )
        })
    }

    /// Describes this holder. Its record follows its node's initial text, after a space.
    fn grant(&self) -> Grant {
        let mut grant = Grant::new(self.token(), None);
        let mut text = str::from_utf8(&self.data).unwrap_or_default();
        if let Some((label, record)) = text.rsplit_once(' ')
            && let Some(info) = HolderInfo::decode(record.as_bytes())
        {
            text = label;
            grant.info = Some(info);
        }
        grant.holder = (!text.is_empty()).then(|| text.to_owned());
        grant
    }
}

/// Returns the status of a lock that has these holders.
pub(crate) fn status(name: LockName, holders: &[Holder]) -> LockStatus {
    let path = LockPath::of(name.as_bytes());
    let mut status = LockStatus::new(name, Inspection::Free);
    status.warnings.extend(holders.iter().filter_map(|holder| holder.warning(&path)));
    status.shared = holders.first().is_some_and(|holder| is_reader(&holder.place));
    status.grants = holders.iter().map(Holder::grant).collect();
    status
}

/// Returns the children of a node, of which a missing node has none.
pub(crate) async fn children(client: &Client, path: &str) -> Result<Vec<String>, Error> {
    match client.list_children(path).await {
        Err(Error::NoNode) => Ok(Vec::new()),
        children => children,
    }
}
