use super::{
    Text,
    path::{LockPath, NodePath},
};

/// The longest name of a child for which a [`NodePath`] has room.
const MAX_CHILD_LEN: usize = 64;

/// One ZooKeeper operation on the node at [`path`](Self::path).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a driver must know every operation")]
pub enum Operation {
    /// `create2` of an ephemeral sequential node. The server appends a sequence number to the path.
    /// The response is [`Answer::Created`].
    Create(NodePath),
    /// Creates the node and its parents as containers, which the server removes when empty. The
    /// response is [`Answer::Done`], even if they already exist.
    MakeFolder(NodePath),
    /// `getChildren`, without a watch. The response is [`Answer::Children`].
    List(NodePath),
    /// `sync` followed by `getChildren`, so the list is as recent as the leader's. The response is
    /// [`Answer::Children`].
    SyncAndList(NodePath),
    /// `exists`, without a watch. The response is [`Answer::Exists`].
    Look(NodePath),
    /// `exists` with a watch that wakes the waiter when the node is deleted. The response is
    /// [`Answer::Exists`]. The watch is useless if the node is missing.
    Watch(NodePath),
    /// A transaction (`multi`) with a `check` of the node, of any version. Many checks may share
    /// one transaction. It must be a transaction, since only that goes through the majority. The
    /// response is [`Answer::Done`].
    Check(NodePath),
    /// `delete` of any version. The response is [`Answer::Done`].
    Delete(NodePath),
}

impl Operation {
    /// Returns the path of the node.
    #[must_use]
    pub fn path(&self) -> &str {
        match self {
            Self::Create(path)
            | Self::MakeFolder(path)
            | Self::List(path)
            | Self::SyncAndList(path)
            | Self::Look(path)
            | Self::Watch(path)
            | Self::Check(path)
            | Self::Delete(path) => path,
        }
    }
}

pub(super) fn folder(lock: &LockPath) -> NodePath {
    Text::of(format_args!("{}", lock.as_str()))
}

/// Returns the path of the lock's child `name`, or `None` if the name is too long. Only another
/// client's names can be.
pub(super) fn node(lock: &LockPath, name: &str) -> Option<NodePath> {
    (name.len() <= MAX_CHILD_LEN).then(|| Text::of(format_args!("{}/{name}", lock.as_str())))
}

/// A response from the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Answer<'v> {
    /// The node was created.
    #[non_exhaustive]
    Created {
        /// The sequence number that the server appended.
        number: i32,
        /// The node's metadata.
        stat: Stat,
    },
    /// The names of the children, in any order.
    Children(&'v [&'v str]),
    /// The node's metadata, or `None` if it does not exist.
    Exists(Option<Stat>),
    /// The operation succeeded.
    Done,
    /// The operation failed.
    Error(super::ErrorCode),
}

impl Answer<'_> {
    /// Returns a [`Created`](Self::Created) response.
    #[must_use]
    pub const fn created(number: i32, stat: Stat) -> Self {
        Self::Created { number, stat }
    }
}

/// The parts of a node's metadata that a lock needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "ZooKeeper's own, and clients build it")]
pub struct Stat {
    /// The ID of the transaction that created the node.
    pub czxid: i64,
    /// The session that owns the node.
    pub ephemeral_owner: i64,
}
