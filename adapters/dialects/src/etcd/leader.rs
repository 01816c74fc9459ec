//! The value that an election's leader publishes.
//!
//! It replaces the marker in the holder's own key, as with `etcdctl elect NAME VALUE` and the Go
//! client's `concurrency.Election`. They take part in the same election as Tenure and see the same
//! values.

use core::time::Duration;

use tenure_core::{Leader, Nonce, Token};

use super::{
    Answer, Bytes, Compare, DialectError, KeyValue, LeaseId, Observation, Operation, Property,
    Range, Relation, Status, Step, Txn, TxnOp, inspect, key,
    layout::{nonce_in, reader_in},
};

/// The shortest suffix, `/` and a hexadecimal lease ID, that marks a key without a lease as a
/// candidate's.
const MIN_LEASE_SUFFIX_LEN: usize = 15;

/// Starts publishing `value` for `leader`, whose key is attached to `lease`. The result is `false`
/// if the leader does not hold `lock` with its token.
///
/// An earlier proclamation that was delayed cannot overwrite this one (S32). etcd does not store
/// the edition, which numbers a leader's values, so the caller must send proclamations in order.
#[must_use]
pub fn proclaim<'a>(
    lock: &'a [u8],
    leader: Leader,
    lease: LeaseId,
    value: &'a [u8],
) -> (Proclaim<'a>, Step<'a, bool>) {
    let key = key(lock, lease);
    let read = Range { keys_only: true, ..Range::of_key(key) };
    (
        Proclaim { key, lease, token: leader.token, value, put: false },
        Step::Send(Operation::Range(read)),
    )
}

/// A proclamation in progress: a read of the leader's key, then a conditional write.
#[derive(Clone, Debug)]
pub struct Proclaim<'a> {
    key: Bytes<'a>,
    lease: LeaseId,
    token: Token,
    value: &'a [u8],
    /// Whether the write has been sent.
    put: bool,
}

impl<'a> Proclaim<'a> {
    /// Handles etcd's response to the last operation.
    #[must_use]
    pub fn next(&mut self, answer: Answer<'_>) -> Step<'a, bool> {
        match (self.put, answer) {
            (_, Answer::Error { code, message }) => {
                Step::Done(Err(DialectError::Answered(Status::read(code, message))))
            }
            (false, Answer::Txn { found: [own], .. }) => {
                match own.iter().find(|own| own.token() == Some(self.token)) {
                    Some(own) => self.put(own),
                    None => Step::Done(Ok(false)),
                }
            }
            (true, Answer::Txn { succeeded: true, .. }) => Step::Done(Ok(true)),
            (true, Answer::Txn { .. }) => Step::Done(Err(DialectError::Disturbed)),
            _ => Step::Done(Err(DialectError::Garbled)),
        }
    }

    fn put(&mut self, own: &KeyValue<'_>) -> Step<'a, bool> {
        self.put = true;
        let unchanged =
            Compare::new(self.key, Relation::Equal, Property::ModRevision(own.mod_revision));
        // Not `own.lease`: etcd 3.7 omits it from a keys-only read, and a put without a lease
        // leaves a key that never expires.
        let lease = Some(self.lease);
        let put = TxnOp::Put { key: self.key, value: Bytes::from(self.value), lease };
        Step::Send(Operation::Txn(Txn::when(unchanged, [Some(put), None], [None; 2])))
    }
}

/// Starts reading the leader of `lock`. `keep` converts the leader and its borrowed value into the
/// result, which is returned with the remaining TTL of its lease, if any.
#[must_use]
pub fn look<K, R>(lock: &[u8], keep: K) -> (ReadLeader<'_, K, R>, Step<'_, Option<Seen<R>>>)
where
    K: FnMut(Leader, &[u8]) -> R,
{
    let (holder, step) = inspect(lock);
    let mut lookup = ReadLeader { holder, keep, kept: None };
    let step = lookup.map_step(step);
    (lookup, step)
}

/// The result of `keep`, and the remaining TTL of the leader's lease.
pub type Seen<R> = (R, Option<Duration>);

/// A leader lookup in progress.
#[derive(Clone, Debug)]
pub struct ReadLeader<'a, K, R> {
    /// The inspection that finds the lock's holder.
    holder: super::Inspect<'a>,
    keep: K,
    /// The result of `keep`, while the lease's TTL is being read.
    kept: Option<R>,
}

impl<'a, K, R> ReadLeader<'a, K, R>
where
    K: FnMut(Leader, &[u8]) -> R,
{
    /// Handles etcd's response to the last operation.
    #[must_use]
    pub fn next(&mut self, answer: Answer<'_>) -> Step<'a, Option<Seen<R>>> {
        if let Answer::Txn { found: [keys], .. } = answer
            && let Some(holder) = self.holder.holder(keys)
        {
            let Some(leader) = leader(self.holder.lock, holder) else {
                return Step::Done(Ok(None));
            };
            self.kept = Some((self.keep)(leader, holder.value));
        }
        if let Answer::Left { ttl: ..0, .. } = answer {
            // The lease expired after the key was read.
            return Step::Done(Ok(None));
        }
        let step = self.holder.next(answer);
        self.map_step(step)
    }

    fn map_step(&mut self, step: Step<'a, Observation>) -> Step<'a, Option<Seen<R>>> {
        match step {
            Step::Send(operation) => Step::Send(operation),
            Step::Done(Ok(Observation::Held { remaining, .. })) => {
                Step::Done(Ok(self.kept.take().map(|kept| (kept, remaining))))
            }
            Step::Done(Ok(Observation::Free)) => Step::Done(Ok(None)),
            Step::Done(Err(error)) => Step::Done(Err(error)),
        }
    }
}

/// Returns the leader that the holder's key describes. Returns `None` for a plain lock holder,
/// whose value is Tenure's marker or the empty value of `etcdctl lock`, and for an application's
/// key.
///
/// The value has no room for the leader's nonce and edition, so they are derived from the key's
/// create revision and mod revision.
fn leader(lock: &[u8], holder: &KeyValue<'_>) -> Option<Leader> {
    let is_candidate = match holder.lease() {
        Some(lease) => key(lock, lease).is(holder.key),
        // An older client on etcd 3.7 rewrites its key without the lease.
        None => {
            let suffix_len = holder.key.len().saturating_sub(lock.len());
            holder.is_rewritten() && suffix_len >= MIN_LEASE_SUFFIX_LEN
        }
    };
    if !is_candidate {
        return None;
    }
    let token = holder.token()?;

    let has_published = !holder.value.is_empty()
        && nonce_in(holder.value).or_else(|| reader_in(holder.value)).is_none();
    if !has_published && !holder.is_rewritten() {
        return None;
    }

    // The edition is the low 32 bits of the mod revision.
    let [.., a, b, c, d] = holder.mod_revision.to_be_bytes();
    Some(Leader {
        nonce: Nonce::from_bytes(u128::from(token.get()).to_be_bytes()),
        token,
        edition: u32::from_be_bytes([a, b, c, d]),
    })
}
