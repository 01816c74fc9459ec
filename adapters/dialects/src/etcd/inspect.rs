use core::time::Duration;

use tenure_core::{Nonce, Token};

use super::{Answer, DialectError, KeyValue, LeaseId, Operation, Range, Status, Step, layout};

/// Starts reading the state of `lock` without joining its queue.
#[must_use]
pub fn inspect(lock: &[u8]) -> (Inspect<'_>, Step<'_, Observation>) {
    let inspection = Inspect { lock, all: false, holder: None };
    let step = inspection.read_queue();
    (inspection, step)
}

/// An inspection in progress.
#[derive(Clone, Debug)]
pub struct Inspect<'a> {
    pub(super) lock: &'a [u8],
    /// Whether to read all keys under the lock's name, because the first was not a queue entry.
    all: bool,
    holder: Option<Holder>,
}

#[derive(Clone, Copy, Debug)]
struct Holder {
    token: Token,
    nonce: Option<Nonce>,
}

/// The state of a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Observation {
    /// The lock is free.
    Free,
    /// The lock is held.
    #[non_exhaustive]
    Held {
        /// The create revision of the holder's key.
        token: Token,
        /// The holder's nonce, or `None` for another client such as `etcdctl lock`.
        nonce: Option<Nonce>,
        /// The remaining TTL in whole seconds, or `None` if the key has no lease.
        remaining: Option<Duration>,
    },
}

impl<'a> Inspect<'a> {
    /// Handles etcd's response to the last operation.
    #[must_use]
    pub fn next(&mut self, answer: Answer<'_>) -> Step<'a, Observation> {
        match (answer, self.holder) {
            (Answer::Error { code, message }, _) => {
                Step::Done(Err(DialectError::Answered(Status::read(code, message))))
            }
            (Answer::Txn { found: [first], .. }, None) => self.found(first),
            (Answer::Left { ttl, .. }, Some(Holder { token, nonce })) => {
                let remaining = u64::try_from(ttl).ok().map(Duration::from_secs);
                Step::Done(Ok(Observation::Held { token, nonce, remaining }))
            }
            _ => Step::Done(Err(DialectError::Garbled)),
        }
    }

    fn read_queue(&self) -> Step<'a, Observation> {
        let first = Range { one: !self.all, ..Range::of_lock(self.lock) };
        Step::Send(Operation::Range(first))
    }

    /// Returns the holder's key, if it is among `keys`.
    pub(super) fn holder<'v>(&self, keys: &'v [KeyValue<'v>]) -> Option<&'v KeyValue<'v>> {
        keys.iter().find(|key| layout::Place::read(self.lock, key.key).is_some())
    }

    fn found(&mut self, keys: &[KeyValue<'_>]) -> Step<'a, Observation> {
        let Some(first) = self.holder(keys) else {
            if self.all || keys.is_empty() {
                return Step::Done(Ok(Observation::Free));
            }
            self.all = true;
            return self.read_queue();
        };
        let Some(token) = first.token() else { return Step::Done(Err(DialectError::Garbled)) };
        let nonce = layout::nonce_in(first.value);
        self.holder = Some(Holder { token, nonce });
        match LeaseId::new(first.lease) {
            Some(lease) => Step::Send(Operation::TimeToLive { lease }),
            None => Step::Done(Ok(Observation::Held { token, nonce, remaining: None })),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key<'v>(key: &'v [u8], value: &'v [u8], create_revision: i64, lease: i64) -> KeyValue<'v> {
        KeyValue { key, value, create_revision, mod_revision: create_revision, lease }
    }

    fn txn<'v>(found: &'v [&'v [KeyValue<'v>]]) -> Answer<'v> {
        Answer::Txn { succeeded: true, revision: 99, found }
    }

    #[test]
    fn first_contender_is_the_holder() {
        let (mut inspection, _) = inspect(b"a");
        let foreign_keys = [key(b"a/b/1", b"", 3, 1)];
        let step = inspection.next(txn(&[&foreign_keys]));
        assert!(matches!(step, Step::Send(Operation::Range(all)) if !all.one));
        let all = [key(b"a/b/1", b"", 3, 1), key(b"a/2", b"", 34, 2), key(b"a/3", b"", 35, 3)];
        let Step::Send(Operation::TimeToLive { lease }) = inspection.next(txn(&[&all])) else {
            panic!("the lease's TTL was not requested")
        };
        assert_eq!(lease.get(), 2);
        let Step::Done(Ok(observation)) = inspection.next(Answer::Left { ttl: 7, granted_ttl: 10 })
        else {
            panic!("not done")
        };
        let token = Token::new(34).unwrap();
        let remaining = Some(Duration::from_secs(7));
        assert_eq!(observation, Observation::Held { token, nonce: None, remaining });
    }

    #[test]
    fn lock_with_only_foreign_keys_is_free() {
        let (mut inspection, _) = inspect(b"a");
        let foreign_keys = [key(b"a/b/1", b"", 3, 1)];
        assert!(matches!(inspection.next(txn(&[&foreign_keys])), Step::Send(_)));
        assert!(matches!(
            inspection.next(txn(&[&foreign_keys])),
            Step::Done(Ok(Observation::Free))
        ));
        let (mut inspection, _) = inspect(b"a");
        assert!(matches!(inspection.next(txn(&[&[]])), Step::Done(Ok(Observation::Free))));
    }
}
