//! A model of etcd's leases, keys and transactions, as far as the lock's dialect uses them.

use std::collections::BTreeMap;

use tenure_core::Token;
use tenure_dialects::etcd::{
    Answer, Compare, KeyValue, LeaseId, Operation, Property, Range, Relation, TxnOp,
};

use super::entry::Entry;
use crate::time::{Micros, SECONDS};

// etcd's own errors, with the gRPC codes `NOT_FOUND` (5) and `FAILED_PRECONDITION` (9).
const NO_LEASE: Answer<'_> =
    Answer::Error { code: 5, message: "etcdserver: requested lease not found" };
const LEASE_EXISTS: Answer<'_> =
    Answer::Error { code: 9, message: "etcdserver: lease already exists" };

/// A simulated etcd server.
#[derive(Debug, Default)]
pub(crate) struct Etcd {
    revision: i64,
    keys: BTreeMap<Vec<u8>, Key>,
    leases: BTreeMap<i64, Lease>,
}

/// A key's value, its creation and modification revisions, and the ID of its lease.
#[derive(Clone, Debug)]
pub(crate) struct Key {
    value: Vec<u8>,
    created: i64,
    modified: i64,
    lease: i64,
}

#[derive(Clone, Copy, Debug)]
struct Lease {
    /// In seconds.
    ttl: i64,
    until: Micros,
}

/// The keys that one range has found.
type Found = Vec<(Vec<u8>, Key)>;

/// A response that owns its data, unlike the dialect's [`Answer`].
pub(crate) enum Response {
    Plain(Answer<'static>),
    Txn { succeeded: bool, revision: i64, found: Vec<Found> },
}

impl Response {
    /// Passes the response to `next` as an [`Answer`].
    pub(crate) fn decode<T>(&self, next: impl FnOnce(Answer<'_>) -> T) -> T {
        match *self {
            Self::Plain(answer) => next(answer),
            Self::Txn { succeeded, revision, ref found } => {
                let found: Vec<Vec<_>> =
                    found.iter().map(|keys| keys.iter().map(key_value).collect()).collect();
                let found: Vec<_> = found.iter().map(Vec::as_slice).collect();
                next(Answer::Txn { succeeded, revision, found: &found })
            }
        }
    }
}

impl Etcd {
    pub(crate) fn execute_all(
        &mut self,
        operations: &[Operation<'_>],
        now: Micros,
    ) -> Vec<Response> {
        operations.iter().map(|operation| self.execute(operation, now)).collect()
    }

    pub(crate) fn has(&self, key: &[u8]) -> bool {
        self.keys.contains_key(key)
    }

    /// Executes one operation. Like etcd, it reports a missing lease as a TTL of -1 to
    /// `TimeToLive`, and of 0 to `KeepAlive`.
    fn execute(&mut self, operation: &Operation<'_>, now: Micros) -> Response {
        self.expire(now);
        let lease_of = |ttl: i64| Lease { ttl, until: now + ttl.unsigned_abs() * SECONDS };
        let answer = match *operation {
            Operation::Grant { lease, .. } if self.leases.contains_key(&lease.get()) => {
                LEASE_EXISTS
            }
            Operation::Grant { lease, ttl } => {
                self.leases.insert(lease.get(), lease_of(ttl));
                Answer::Granted { id: lease.get(), ttl }
            }
            Operation::TimeToLive { lease } => match self.leases.get(&lease.get()) {
                Some(&Lease { ttl, until }) => {
                    Answer::Left { ttl: ((until - now) / SECONDS).cast_signed(), granted_ttl: ttl }
                }
                None => Answer::Left { ttl: -1, granted_ttl: 0 },
            },
            Operation::KeepAlive { lease } => {
                let ttl = match self.leases.get_mut(&lease.get()) {
                    Some(kept) => {
                        *kept = lease_of(kept.ttl);
                        kept.ttl
                    }
                    None => 0,
                };
                Answer::KeptAlive { id: lease.get(), ttl }
            }
            Operation::Revoke { lease } => {
                let revoked = self.leases.remove(&lease.get());
                self.expire(now);
                if revoked.is_some() { Answer::Revoked } else { NO_LEASE }
            }
            Operation::Watch { .. } => Answer::Watching,
            Operation::Range(range) => return self.transact(true, &[TxnOp::Range(range)]),
            Operation::Txn(ref txn) => {
                let succeeded = txn.compare.is_none_or(|compare| self.compare(&compare));
                let ops: Vec<_> = if succeeded {
                    txn.success().copied().collect()
                } else {
                    txn.failure().copied().collect()
                };
                return self.transact(succeeded, &ops);
            }
        };
        Response::Plain(answer)
    }

    /// Returns the token and the expiry of each key under the lock `name`.
    pub(super) fn entries(&self, name: &str) -> Vec<Entry> {
        let own = |key: &[u8]| {
            key.strip_prefix(name.as_bytes()).is_some_and(|rest| rest.starts_with(b"/"))
        };
        let entries = self.keys.iter().filter(|(key, _)| own(key)).filter_map(|(_, key)| {
            let token = Token::new(key.created.unsigned_abs())?;
            Some(Entry { token, until: self.leases.get(&key.lease)?.until })
        });
        entries.collect()
    }

    /// Removes the expired leases and their keys.
    pub(crate) fn expire(&mut self, now: Micros) {
        self.leases.retain(|_, lease| lease.until > now);
        self.keys.retain(|_, key| self.leases.contains_key(&key.lease));
    }

    /// Evaluates a transaction's condition. The revisions of a missing key are 0.
    fn compare(&self, compare: &Compare<'_>) -> bool {
        let key = self.keys.get(&compare.key.parts().concat());
        let order = match (compare.with, key) {
            (Property::CreateRevision(with), _) => key.map_or(0, |key| key.created).cmp(&with),
            (Property::ModRevision(with), _) => key.map_or(0, |key| key.modified).cmp(&with),
            (Property::Value(with), Some(key)) => key.value.cmp(&with.parts().concat()),
            (Property::Value(_), None) => return false,
        };
        match compare.relation {
            Relation::Equal => order.is_eq(),
            Relation::Greater => order.is_gt(),
            Relation::Less => order.is_lt(),
        }
    }

    fn transact(&mut self, succeeded: bool, ops: &[TxnOp<'_>]) -> Response {
        let writes = ops.iter().any(|op| !matches!(op, TxnOp::Range(_)));
        if writes {
            self.revision += 1;
        }

        let mut found = Vec::new();
        for op in ops {
            match op {
                TxnOp::Put { key, value, lease } => {
                    let lease = lease.map_or(0, LeaseId::get);
                    if !self.leases.contains_key(&lease) {
                        return Response::Plain(NO_LEASE);
                    }
                    let key = key.parts().concat();
                    let value = value.parts().concat();
                    let created = self.keys.get(&key).map_or(self.revision, |key| key.created);
                    self.keys.insert(key, Key { value, created, modified: self.revision, lease });
                }
                TxnOp::Delete { key } => {
                    self.keys.remove(&key.parts().concat());
                }
                TxnOp::Range(range) => found.push(self.read(range)),
            }
        }
        Response::Txn { succeeded, revision: self.revision, found }
    }

    fn read(&self, range: &Range<'_>) -> Found {
        let start = range.key.parts().concat();
        let end =
            range.end.map_or_else(|| [&start[..], b"\0"].concat(), |end| end.parts().concat());
        let revisions = range.from.map_or(0, Token::get)..=range.to.map_or(u64::MAX, Token::get);
        let keys = self.keys.range(start..end).map(|(name, key)| (name.clone(), key.clone()));
        let mut keys: Found =
            keys.filter(|(_, key)| revisions.contains(&key.created.unsigned_abs())).collect();

        keys.sort_by_key(|(_, key)| if range.latest_first { -key.created } else { key.created });
        if range.one {
            keys.truncate(1);
        }
        if range.keys_only {
            for (_, key) in &mut keys {
                key.value = Vec::new();
                key.lease = 0;
            }
        }
        keys
    }
}

fn key_value((name, key): &(Vec<u8>, Key)) -> KeyValue<'_> {
    KeyValue {
        key: name,
        value: &key.value,
        create_revision: key.created,
        mod_revision: key.modified,
        lease: key.lease,
    }
}
