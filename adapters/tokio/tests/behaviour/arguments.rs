//! Names and values that a store can never take are refused before it is asked.

use std::future::pending;

use tenure::{Election, ErrorKind, Guarantees, Lock, LockName, MultiLock, Semaphore, Store, admin};
use tenure_memory::MemoryStore;
use tenure_store::{Call, Executing, Inspecting, Leaders, Profile};

use crate::{time::soon, world::name};

const LIMIT: usize = 12;

/// A store with limits, which never answers a request for a lock.
#[derive(Clone, Debug)]
struct Silent(MemoryStore);

impl Store for Silent {
    fn profile(&self) -> Profile {
        let mut profile = self.0.profile();
        profile.max_name_len = Some(LIMIT);
        profile.max_value_len = Some(LIMIT);
        profile.has_reserved_names = true;
        profile
    }

    fn guarantees(&self) -> &Guarantees {
        self.0.guarantees()
    }

    fn execute<'a>(&'a self, _: Call<'a>) -> Executing<'a> {
        Box::pin(pending())
    }

    fn inspect<'a>(&'a self, _: &'a LockName) -> Inspecting<'a> {
        Box::pin(pending())
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        self.0.leaders()
    }
}

#[tokio::test(start_paused = true)]
async fn every_form_refuses_an_impossible_name_at_once() {
    let store = Silent(MemoryStore::builder().build());
    let lock = |name: &str| Lock::new(store.clone(), name).unwrap();

    for (invalid, cause) in [("__tenure:x", "reserved"), ("thirteen-byte", "at most 12 bytes")] {
        let permits = Semaphore::slots_only(lock(invalid), 2).unwrap();
        // The other member comes first.
        let both = MultiLock::new([lock("A"), lock(invalid)]).unwrap();
        let election = Election::new(lock(invalid)).unwrap();

        for error in [
            soon(lock(invalid).acquire()).await.unwrap_err(),
            soon(permits.acquire()).await.unwrap_err(),
            soon(both.acquire()).await.unwrap_err(),
            soon(election.campaign("")).await.unwrap_err(),
        ] {
            assert_eq!(error.kind(), ErrorKind::InvalidArgument, "{error}");
            assert!(error.to_string().contains(cause), "{error}");
        }

        for error in [
            soon(election.leader()).await.unwrap_err(),
            soon(admin::status(&store, &name(invalid))).await.unwrap_err(),
            soon(admin::period_record(&store, &name(invalid))).await.unwrap_err(),
        ] {
            assert_eq!(error.kind(), ErrorKind::InvalidArgument, "{error}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_candidate_whose_value_is_too_long_does_not_campaign() {
    let lock = Lock::new(Silent(MemoryStore::builder().build()), "office").unwrap();
    let election = Election::new(lock).unwrap();

    let error = soon(election.campaign([b'x'; LIMIT + 1])).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::InvalidArgument);
    assert!(error.to_string().contains("value has at most 12 bytes"), "{error}");
}
