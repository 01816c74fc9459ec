//! The generic store on a backend that is only a map.

use std::{collections::HashMap, fmt, sync::Mutex, time::Duration};

use tenure_core::{Failure, Leader, Nonce, Reply, RequestKind, Token};
use tenure_store::{
    Call, ErrorKind, Failover, Fairness, FenceError, Fences as _, Fencing, Guarantees, Inspection,
    Leaders as _, LockName, Notices, Store as _, StoreError, Tenancy,
};

use super::*;
use crate::mutex::locked;

#[derive(Debug, Default)]
struct Map {
    records: Mutex<HashMap<String, (u64, Stored)>>,
    /// Reported as the age of every record.
    age: Mutex<Duration>,
    read_error: Mutex<Option<StoreError>>,
}

impl fmt::Display for Map {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("map")
    }
}

impl Backend for Map {
    async fn read(&self, key: Key<'_>) -> Result<Option<Stored>, StoreError> {
        locked(&self.read_error).take().map_or(Ok(()), Err)?;
        let entry = locked(&self.records).get(&key.id().to_string()).cloned();
        Ok(entry.map(|(_, stored)| stored.with_age(*locked(&self.age))))
    }

    async fn write(
        &self,
        key: Key<'_>,
        record: Record,
        value: Option<Value<'_>>,
        expected: Option<Version>,
    ) -> Result<Option<Version>, StoreError> {
        let (mut records, id) = (locked(&self.records), key.id().to_string());
        if records.get(&id).map(|(_, stored)| stored.version) != expected {
            return Ok(None);
        }
        let writes = records.get(&id).map_or(1, |(writes, _)| writes + 1);
        let version = Version::read(&writes.to_string()).unwrap();
        records.insert(id, (writes, Stored::new(record, version).with_value(value)));
        Ok(Some(version))
    }
}

fn store() -> RecordStore<Map> {
    let guarantees =
        Guarantees::new(Fencing::LostWithData, Tenancy::Term, Failover::Impossible, Fairness::None);
    RecordStore::new(Map::default(), guarantees, "map".into())
}

fn lock() -> LockName {
    LockName::new("nightly").unwrap()
}

const TTL: Duration = Duration::from_secs(3_600);

async fn acquire(store: &RecordStore<Map>, client: u8) -> Result<Option<Leader>, StoreError> {
    let nonce = Nonce::from_bytes([client; 16]);
    let request = RequestKind::Acquire { nonce, term: TTL, block: false };
    let call = Call { lock: &lock(), request, time_left: None, notices: &Notices::new(|_| {}) };
    let Reply::Granted { token, .. } = store.execute(call).await?.reply else { return Ok(None) };
    Ok(Some(Leader { nonce, token, edition: 1 }))
}

#[tokio::test]
async fn a_backend_alone_gives_locks_elections_and_fences() {
    let (store, lock) = (store(), lock());
    let first = acquire(&store, 1).await.unwrap().unwrap();
    assert_eq!(acquire(&store, 2).await.unwrap(), None);
    store.proclaim(&lock, Leader { edition: 2, ..first }, b"new").await.unwrap();
    store.proclaim(&lock, first, b"old").await.unwrap_err();
    assert_eq!(store.look(&lock).await.unwrap().unwrap().value, b"new");

    *locked(&store.backend().age) = 2 * TTL;
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    let second = acquire(&store, 2).await.unwrap().unwrap();
    *locked(&store.backend().age) = Duration::ZERO;
    assert_eq!(second.token, Token::new(2).unwrap());
    assert_eq!(store.look(&lock).await.unwrap(), None);
    store.proclaim(&lock, Leader { edition: 3, ..first }, b"late").await.unwrap_err();

    store.install(lock.as_bytes(), second.token).await.unwrap();
    let stale = store.install(lock.as_bytes(), first.token).await;
    assert!(matches!(stale, Err(FenceError::Stale(_))), "{stale:?}");
}

#[tokio::test]
async fn failed_read_is_a_refusal_that_keeps_its_kind_and_code() {
    let store = store();
    let busy = StoreError::unknown("busy").with_kind(ErrorKind::Overloaded).with_code("SlowDown");
    *locked(&store.backend().read_error) = Some(busy);
    let error = acquire(&store, 1).await.unwrap_err();
    assert_eq!(error.failure(), Failure::Refused { permanent: false, retry_after: None });
    assert_eq!((error.kind(), error.code()), (ErrorKind::Overloaded, Some("SlowDown")));
}
