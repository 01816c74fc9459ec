//! An in-memory model of etcd.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec,
    vec::Vec,
};

use tenure_core::Token;

use crate::etcd::{Answer, Compare, KeyValue, LeaseId, Operation, Property, Relation, TxnOp};

const NOT_FOUND: u32 = 5;
const FAILED_PRECONDITION: u32 = 9;

#[derive(Clone, Debug, Default)]
pub(super) struct Etcd {
    pub(super) revision: i64,
    pub(super) keys: BTreeMap<Vec<u8>, Entry>,
    pub(super) leases: BTreeSet<i64>,
    /// The key that was last watched.
    pub(super) watched: Option<Vec<u8>>,
}

#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) value: Vec<u8>,
    pub(super) create_revision: i64,
    mod_revision: i64,
    pub(super) lease: i64,
}

impl Etcd {
    /// Executes `operation`, and passes the response to `handle`. Every live lease reports a TTL of
    /// 30 s, of which 7 s are left.
    pub(super) fn answer<R>(
        &mut self,
        operation: &Operation<'_>,
        handle: impl FnOnce(Answer<'_>) -> R,
    ) -> R {
        let error = |code, message| Answer::Error { code, message };
        let no_lease = error(NOT_FOUND, "etcdserver: requested lease not found");
        match operation {
            Operation::Grant { lease, ttl } => handle(if self.leases.insert(lease.get()) {
                Answer::Granted { id: lease.get(), ttl: *ttl }
            } else {
                error(FAILED_PRECONDITION, "etcdserver: lease already exists")
            }),
            Operation::TimeToLive { lease } => handle(if self.leases.contains(&lease.get()) {
                Answer::Left { ttl: 7, granted_ttl: 30 }
            } else {
                Answer::Left { ttl: -1, granted_ttl: 0 }
            }),
            Operation::KeepAlive { lease } => {
                let ttl = if self.leases.contains(&lease.get()) { 30 } else { 0 };
                handle(Answer::KeptAlive { id: lease.get(), ttl })
            }
            Operation::Revoke { lease } => handle(if self.leases.remove(&lease.get()) {
                self.revision += 1;
                self.keys.retain(|_, entry| entry.lease != lease.get());
                Answer::Revoked
            } else {
                no_lease
            }),
            Operation::Watch { key } => {
                self.watched = Some(key.parts().concat());
                handle(Answer::Watching)
            }
            Operation::Range(range) => {
                let found = self.apply(&TxnOp::Range(*range)).unwrap();
                let found: Vec<KeyValue<'_>> =
                    found.iter().map(|(key, entry)| entry.key_value(key)).collect();
                let revision = self.revision;
                handle(Answer::Txn { succeeded: true, revision, found: &[&found] })
            }
            Operation::Txn(txn) => {
                let succeeded = txn.compare.as_ref().is_none_or(|compare| self.compare(compare));
                let ops: Vec<&TxnOp<'_>> =
                    if succeeded { txn.success().collect() } else { txn.failure().collect() };

                // A put on a missing lease fails the whole transaction.
                let has_valid_lease = |op: &&TxnOp<'_>| match op {
                    TxnOp::Put { lease: Some(lease), .. } => self.leases.contains(&lease.get()),
                    TxnOp::Put { lease: None, .. } | TxnOp::Delete { .. } | TxnOp::Range(_) => true,
                };
                if !ops.iter().all(has_valid_lease) {
                    return handle(no_lease);
                }

                if ops.iter().any(|op| !matches!(op, TxnOp::Range(_))) {
                    self.revision += 1;
                }

                // An `Answer` only borrows the keys, so they are collected first and then borrowed.
                let found: Vec<Vec<(Vec<u8>, Entry)>> =
                    ops.into_iter().filter_map(|op| self.apply(op)).collect();
                let found: Vec<Vec<KeyValue<'_>>> = found
                    .iter()
                    .map(|keys| keys.iter().map(|(key, entry)| entry.key_value(key)).collect())
                    .collect();
                let found: Vec<&[KeyValue<'_>]> = found.iter().map(Vec::as_slice).collect();
                handle(Answer::Txn { succeeded, revision: self.revision, found: &found })
            }
        }
    }

    pub(super) fn compare(&self, compare: &Compare<'_>) -> bool {
        let entry = self.keys.get(&compare.key.parts().concat());
        let order = match compare.with {
            Property::CreateRevision(with) => {
                entry.map_or(0, |entry| entry.create_revision).cmp(&with)
            }
            Property::ModRevision(with) => entry.map_or(0, |entry| entry.mod_revision).cmp(&with),
            Property::Value(with) => match entry {
                Some(entry) => entry.value.cmp(&with.parts().concat()),
                None => return false,
            },
        };
        match compare.relation {
            Relation::Equal => order.is_eq(),
            Relation::Greater => order.is_gt(),
            Relation::Less => order.is_lt(),
        }
    }

    /// Executes `op`. Returns the keys that it found, if it is a read.
    pub(super) fn apply(&mut self, op: &TxnOp<'_>) -> Option<Vec<(Vec<u8>, Entry)>> {
        match op {
            TxnOp::Put { key, value, lease } => {
                let key = key.parts().concat();
                let value = value.parts().concat();
                let mod_revision = self.revision;
                let create_revision =
                    self.keys.get(&key).map_or(mod_revision, |entry| entry.create_revision);
                let lease = lease.map_or(0, LeaseId::get);
                self.keys.insert(key, Entry { value, create_revision, mod_revision, lease });
                None
            }
            TxnOp::Delete { key } => {
                self.keys.remove(&key.parts().concat());
                None
            }
            TxnOp::Range(range) => {
                let start = range.key.parts().concat();
                let end = range.end.map(|end| end.parts().concat());
                let within = |key: &Vec<u8>| match &end {
                    None => *key == start,
                    Some(end) => *key >= start && key < end,
                };
                let upto = range.to.map_or(u64::MAX, Token::get);
                let mut keys: Vec<_> = self
                    .keys
                    .iter()
                    .filter(|(key, entry)| {
                        within(key) && entry.create_revision.unsigned_abs() <= upto
                    })
                    .map(|(key, entry)| (key.clone(), entry.clone()))
                    .collect();
                keys.sort_by_key(|(_, entry)| entry.create_revision);
                if range.latest_first {
                    keys.reverse();
                }
                if range.one {
                    keys.truncate(1);
                }
                Some(keys)
            }
        }
    }

    pub(super) fn put(&mut self, key: &[u8]) {
        self.revision += 1;
        let revision = self.revision;
        let entry =
            Entry { value: vec![], create_revision: revision, mod_revision: revision, lease: 0 };
        self.keys.insert(key.to_vec(), entry);
    }
}

impl Entry {
    fn key_value<'v>(&'v self, key: &'v [u8]) -> KeyValue<'v> {
        let &Self { ref value, create_revision, mod_revision, lease } = self;
        KeyValue { key, value, create_revision, mod_revision, lease }
    }
}
