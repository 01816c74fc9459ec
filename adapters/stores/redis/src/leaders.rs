//! The value that an elected leader publishes: `proclaim` writes it, and `look` reads it.

use tenure_core::Leader;
use tenure_dialects::redis::{
    Answer, Ask,
    leader::{self, Observation},
};
use tenure_store::{LeaderFuture, LeaderRecord, Leaders, LockName, Proclaiming, StoreError};

use crate::store::RedisStore;

impl Leaders for RedisStore {
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a> {
        Box::pin(async move {
            let lock = lock.as_bytes();
            let key = key(lock);
            let started = leader::proclaim(lock, &key, leader, value);
            let published = self.client().run_once(started).await?;
            if published { Ok(()) } else { Err(StoreError::deposed()) }
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> LeaderFuture<'a> {
        Box::pin(async move {
            let lock = lock.as_bytes();
            let key = key(lock);
            self.client().run_once(leader::look(lock, &key, ReadLeader)).await
        })
    }
}

/// Returns the key of the value of the leader of `lock`.
pub(crate) fn key(lock: &[u8]) -> Vec<u8> {
    [leader::key_prefix(lock).as_bytes(), lock].concat()
}

/// Copies the leader's value, which the dialect only borrows.
pub(crate) struct ReadLeader;

impl Ask for ReadLeader {
    type Reply = Option<LeaderRecord>;

    fn read(&self, answer: Answer<'_>) -> Option<Option<LeaderRecord>> {
        let to_record =
            |found: Observation<'_>| LeaderRecord::new(found.leader, found.remaining, found.value);
        Some(Observation::read(answer)?.map(to_record))
    }
}
