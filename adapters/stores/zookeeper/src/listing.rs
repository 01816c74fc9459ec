//! Lists locks by walking the tree, depth first and with each node's children in order.
//!
//! ZooKeeper returns all children of a node at once, so the memory of a page grows with the widest
//! node on its path.

use futures_util::future::join_all;
use tenure_dialects::zookeeper::LockPath;
use tenure_store::{LockName, LockStatus, Page};
use zookeeper_client::{Client, Error};

use crate::holder::{self, Holder, children};

/// The most nodes that are read at the same time.
const MAX_BATCH: usize = 128;

/// A traversal of the tree that collects the held locks with a prefix.
pub(crate) struct Walk<'a> {
    client: &'a Client,
    prefix: &'a [u8],
    /// The paths to visit, the next one last.
    pending: Vec<String>,
    /// The last path visited, which is the cursor.
    last: String,
    visited: usize,
    /// How many nodes the next step reads at once.
    batch: usize,
    locks: Vec<LockStatus>,
}

impl<'a> Walk<'a> {
    /// Continues after the path `last`, which is empty at the start.
    pub(crate) async fn after(
        client: &'a Client,
        prefix: &'a [u8],
        last: &str,
    ) -> Result<Self, Error> {
        let mut walk = Self {
            client,
            prefix,
            pending: Vec::new(),
            last: last.into(),
            visited: 0,
            batch: 1,
            locks: Vec::new(),
        };
        client.sync("/").await?;

        // At each level of `last`, queue the siblings that sort after it. Then queue its children.
        let mut parent = String::new();
        for done in last.split('/').skip(1).chain([""]) {
            let listed = children(client, if parent.is_empty() { "/" } else { &parent }).await;
            let mut listed = if parent.is_empty() { listed? } else { if_readable(listed)? };
            listed.retain(|child| child.as_str() > done);
            walk.push(&parent, listed);
            parent = format!("{parent}/{done}");
        }
        Ok(walk)
    }

    pub(crate) const fn visited(&self) -> usize {
        self.visited
    }

    pub(crate) fn is_done(&self) -> bool {
        self.pending.is_empty()
    }

    /// Visits the next batch of nodes. It stops after a node that has children to visit, and the
    /// rest of the batch is read again later.
    pub(crate) async fn advance(&mut self) -> Result<(), Error> {
        let next = self.pending.iter().rev().take(self.batch);
        let reads = join_all(next.map(|path| self.read(path)).collect::<Vec<_>>()).await;
        self.batch = (self.batch * 2).min(MAX_BATCH);

        for read in reads {
            let (lock, children) = if_readable(read)?;
            let path = self.pending.pop().unwrap_or_default();
            let has_more = self.push(&path, children);
            self.locks.extend(lock);
            self.last = path;
            self.visited += 1;
            if has_more {
                self.batch = 1;
                break;
            }
        }
        Ok(())
    }

    pub(crate) fn into_page(self) -> Page {
        let next = (!self.is_done()).then(|| self.last.into_bytes());
        Page::new(self.locks, next)
    }

    /// Returns the status of the lock at `path`, if one is held there, and the node's children.
    async fn read(&self, path: &str) -> Result<(Option<LockStatus>, Vec<String>), Error> {
        let children = children(self.client, path).await?;
        let name = name_at(path).filter(|name| name.as_bytes().starts_with(self.prefix));
        let (Some(name), Some(path)) = (name, LockPath::parse(path)) else {
            return Ok((None, children));
        };

        let holders = match Holder::among(self.client, &path, &children).await? {
            Some(holders) => holders,
            None => Holder::find(self.client, &path).await?,
        };
        let is_lock = holders.iter().any(|holder| holder.is_ephemeral);
        Ok((is_lock.then(|| holder::status(name, &holders)), children))
    }

    /// Adds the children that may be, or lead to, a lock with the prefix. Returns whether there are
    /// any.
    fn push(&mut self, parent: &str, mut children: Vec<String>) -> bool {
        children.sort_unstable();
        let paths = children.iter().rev().map(|child| format!("{parent}/{child}"));
        let before = self.pending.len();
        let prefix = self.prefix;
        self.pending.extend(paths.filter(|path| {
            LockPath::parse(path).is_some_and(|path| {
                let name: Vec<u8> = path.name().collect();
                let below = prefix.strip_prefix(name.as_slice());
                name.starts_with(prefix) || below.is_some_and(|rest| rest.starts_with(b"/"))
            })
        }));
        self.pending.len() > before
    }
}

fn name_at(path: &str) -> Option<LockName> {
    LockName::new(LockPath::parse(path)?.name().collect::<Vec<_>>()).ok()
}

/// Treats a node that this user may not read, such as another application's, as empty.
fn if_readable<T: Default>(read: Result<T, Error>) -> Result<T, Error> {
    match read {
        Err(Error::NoAuth) => Ok(T::default()),
        read => read,
    }
}
