//! The generic store on a backend that is only a map, whose versions are hashes of the content.

use std::{
    collections::HashMap,
    fmt,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    sync::Mutex,
    time::{Duration, SystemTime},
};

use tenure_core::{Detached, Drift, Failure, Leader, Nonce, Reply, RequestKind, Token};
use tenure_dialects::record::Document;
use tenure_store::{
    Admin as _, BreakOutcome, Call, ConnectError, ErrorKind, Failover, Fairness, FenceError,
    Fences as _, Fencing, Guarantees, HolderInfo, Inspection, Leaders as _, LockName, Notices,
    Store as _, StoreError, Tenancy,
};

use super::*;
use crate::mutex::locked;

/// A way in which the backend misbehaves.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Flaw {
    /// It creates a record even if one exists.
    Overwrites,
    /// It replaces a record whatever its version.
    IgnoresVersion,
    /// It does not store the count of writes, so equal contents get equal versions.
    DropsCounter,
    /// It refuses every write.
    ReadOnly,
}

#[derive(Debug, Default)]
struct Map {
    records: Mutex<HashMap<String, Stored>>,
    flaw: Mutex<Option<Flaw>>,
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
        let injected = locked(&self.read_error).take();
        if let Some(error) = injected {
            return Err(error);
        }
        let entry = locked(&self.records).get(&key.id().to_string()).cloned();
        Ok(entry.map(|stored| stored.with_age(*locked(&self.age))))
    }

    async fn write(&self, write: Write<'_>) -> Result<Option<Version>, StoreError> {
        let mut records = locked(&self.records);
        let id = write.key.id().to_string();
        let flaw = *locked(&self.flaw);
        let ignored =
            if write.expected.is_some() { Flaw::IgnoresVersion } else { Flaw::Overwrites };
        if flaw == Some(Flaw::ReadOnly) {
            return Err(StoreError::refused("read only").with_kind(ErrorKind::Permission));
        }
        if records.get(&id).map(|stored| stored.version) != write.expected && flaw != Some(ignored)
        {
            return Ok(None);
        }
        let writes = if flaw == Some(Flaw::DropsCounter) { 0 } else { write.writes() };
        let content = Document { writes, ..write.document() }.to_string();
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(content);
        let version = Version::read(&hash.to_string()).unwrap();
        let stored = Stored::new(write.record, version.with_writes(writes));
        records.insert(id, stored.with_value(write.value));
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

/// Tries to acquire the lock as the client with this number. Returns `None` if it is busy.
async fn acquire(store: &RecordStore<Map>, client: u8) -> Result<Option<Leader>, StoreError> {
    let nonce = Nonce::from_bytes([client; 16]);
    let request = RequestKind::Acquire { nonce, term: TTL, block: false };
    let call = Call { lock: &lock(), request, time_left: None, notices: &Notices::new(|_| {}) };
    let Reply::Granted { token, .. } = store.execute(call).await?.reply else { return Ok(None) };
    Ok(Some(Leader { nonce, token, edition: 1 }))
}

#[tokio::test]
async fn a_backend_alone_gives_locks_elections_and_fences() {
    let store = store();
    let lock = lock();

    // The first client leads, and cannot replace its value with an earlier edition.
    let first = acquire(&store, 1).await.unwrap().unwrap();
    assert_eq!(acquire(&store, 2).await.unwrap(), None);
    store.proclaim(&lock, Leader { edition: 2, ..first }, b"new").await.unwrap();
    store.proclaim(&lock, first, b"old").await.unwrap_err();
    assert_eq!(store.look(&lock).await.unwrap().unwrap().value, b"new");

    // Its lease expires, and the second client reclaims the lock. The first is no longer the
    // leader.
    *locked(&store.backend().age) = 2 * TTL;
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    let second = acquire(&store, 2).await.unwrap().unwrap();
    *locked(&store.backend().age) = Duration::ZERO;
    assert_eq!(second.token, Token::new(2).unwrap());
    assert_eq!(store.look(&lock).await.unwrap(), None);
    store.proclaim(&lock, Leader { edition: 3, ..first }, b"late").await.unwrap_err();

    // The fence rejects the first client once the second has installed its token.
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

async fn renew(store: &RecordStore<Map>, nonce: Nonce) -> Result<Reply, StoreError> {
    let request = RequestKind::Renew { nonce, term: TTL };
    let call = Call { lock: &lock(), request, time_left: None, notices: &Notices::new(|_| {}) };
    Ok(store.execute(call).await?.reply)
}

#[tokio::test]
async fn a_renewal_counts_only_if_it_changes_the_version() {
    let store = store();
    let holder = acquire(&store, 1).await.unwrap().unwrap();
    for _ in 0..3 {
        assert_eq!(renew(&store, holder.nonce).await.unwrap(), Reply::Renewed { term: TTL });
    }

    // Without the count, the second renewal writes the same content as the first.
    *locked(&store.backend().flaw) = Some(Flaw::DropsCounter);
    renew(&store, holder.nonce).await.unwrap();
    assert_eq!(renew(&store, holder.nonce).await.unwrap_err().kind(), ErrorKind::UnsafeSettings);
}

#[tokio::test]
async fn the_probe_refuses_each_flaw_and_leaves_one_record() {
    let map = Map::default();
    for _ in 0..3 {
        assert_eq!(probe(&map).await.unwrap(), None);
    }
    assert_eq!(Vec::from_iter(locked(&map.records).keys()), ["tenure~probe"]);
    for (flaw, cause) in [
        (Flaw::Overwrites, "overwrote"),
        (Flaw::IgnoresVersion, "outdated version"),
        (Flaw::DropsCounter, "kept the version"),
    ] {
        let refused = probe(&Map { flaw: Some(flaw).into(), ..Map::default() }).await;
        let Err(ConnectError::Unsafe(text)) = refused else { panic!("{flaw:?}: {refused:?}") };
        assert!(text.contains(cause), "{text}");
    }
    let read_only = Map { flaw: Some(Flaw::ReadOnly).into(), ..Map::default() };
    assert!(probe(&read_only).await.unwrap().unwrap().text.contains("may not write"));
}

#[tokio::test]
async fn break_frees_only_its_grant_and_a_description_ends_with_it() {
    let store = store();
    let lock = lock();
    let info = HolderInfo::new("web-1".into(), 7, None, SystemTime::UNIX_EPOCH);
    let first = acquire(&store, 1).await.unwrap().unwrap();
    store.record_holder(&lock, first.nonce, first.token, &info).await.unwrap();
    assert_eq!(store.status(&lock).await.unwrap().grants[0].info, Some(info));
    let freed = store.break_lock(&lock, first.token).await.unwrap();
    assert!(matches!(freed, BreakOutcome::Freed { remaining: Some(_) }), "{freed:?}");

    let second = acquire(&store, 2).await.unwrap().unwrap();
    assert!(second.token > first.token);
    assert_eq!(renew(&store, first.nonce).await.unwrap(), Reply::Gone);
    assert_eq!(store.break_lock(&lock, first.token).await.unwrap(), BreakOutcome::NotHeld);
    let grant = store.status(&lock).await.unwrap().grants.remove(0);
    assert_eq!((grant.token, grant.info), (Some(second.token), None));
    assert_eq!(store.list(b"", None).await.unwrap_err().kind(), ErrorKind::Unsupported);
}

#[tokio::test]
async fn a_lease_that_was_seen_to_expire_is_not_extended() {
    let store = store();
    let lock = lock();
    let Leader { nonce, token, .. } = acquire(&store, 1).await.unwrap().unwrap();
    let grant = Detached { nonce, token, ttl: TTL, drift: Drift::DEFAULT, margin: TTL / 100 };
    *locked(&store.backend().age) = 2 * TTL;
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    // An age is only a lower bound, and a slow read understates it.
    *locked(&store.backend().age) = TTL / 2;
    assert_eq!(store.extend(&lock, grant, TTL).await.unwrap(), None);

    // The cached expiry does not apply to a version that another client has written.
    let key = Key::Lock(lock.as_bytes());
    let Stored { record, version, .. } = store.backend().read(key).await.unwrap().unwrap();
    let write = Write { key, record, value: None, expected: Some(version) };
    store.backend().write(write).await.unwrap().unwrap();
    assert_eq!(store.extend(&lock, grant, TTL).await.unwrap(), Some(TTL));
}
