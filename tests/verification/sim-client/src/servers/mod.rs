//! Models of the servers. Their clocks show real time.

mod entry;
pub(crate) mod etcd;
pub(crate) mod list;
mod queue;
pub(crate) mod quorum;
mod reservations;
mod sessions;
pub(crate) mod zookeeper;

pub(crate) use self::entry::Entry;
use crate::time::Micros;

/// One server of each kind. A run uses one of them, and the others stay empty.
#[derive(Debug, Default)]
pub(crate) struct Servers {
    pub(crate) list: list::Table,
    pub(crate) reservations: reservations::Reservations,
    pub(crate) etcd: etcd::Etcd,
    pub(crate) zookeeper: zookeeper::ZooKeeper,
    pub(crate) queues: queue::Queues,
    pub(crate) quorum: quorum::Quorum,
    pub(crate) sessions: sessions::Sessions,
}

impl Servers {
    /// Returns the unexpired entries of the lock `name`, oldest first. It includes only those that
    /// would block a client that knows nothing of readers.
    pub(crate) fn entries(&self, name: &str, now: Micros) -> Vec<Entry> {
        let mut entries = self.list.entries(name);
        entries.extend(self.etcd.entries(name));
        entries.extend(self.zookeeper.entries(name));
        entries.extend(self.queues.entries(name).chain(self.quorum.entries(name)));
        entries.extend(self.sessions.entries(name));
        entries.retain(|entry| entry.until > now);
        entries.sort_by_key(|entry| entry.token);
        entries
    }
}
