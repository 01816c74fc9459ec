//! A complete store in a hash map, and the behaviour suite run against it.
//!
//! A real store does the body of `apply` atomically on its server, by the server's clock.

use std::{
    collections::HashMap,
    convert::Infallible,
    future::ready,
    process::ExitCode,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use tenure::store::{
    Call, Clock as _, Executing, Failover, Fairness, Fencing, Guarantees, Inspecting, Inspection,
    Instant, LockName, Nonce, Profile, Promise, Reply, RequestKind, Store, StoreError, SystemClock,
    Tenancy, Token, Waiting,
};
use tenure_behaviour::{Subject, Traits};

fn main() -> ExitCode {
    let guarantees =
        Guarantees::new(Fencing::LostWithData, Tenancy::Term, Failover::Impossible, Fairness::None);
    let store = MapStore { locks: Arc::default(), guarantees };
    let subject = Subject::new("map", move |_| ready(Ok::<_, Infallible>(store.clone())));
    // A TTL that a busy machine can renew in time.
    let traits = Traits { term: Duration::from_secs(12), ..Traits::BASIC };
    tenure_behaviour::run(&[subject.traits(traits)])
}

#[derive(Clone, Debug)]
struct MapStore {
    locks: Arc<Mutex<HashMap<LockName, Record>>>,
    guarantees: Guarantees,
}

/// It outlives a release, because it keeps the last token.
#[derive(Clone, Copy, Debug)]
struct Record {
    holder: Nonce,
    token: Token,
    expires: Instant,
}

impl MapStore {
    fn apply(&self, name: &LockName, request: RequestKind) -> Result<Reply, StoreError> {
        let mut locks = self.locks.lock().unwrap_or_else(PoisonError::into_inner);
        let now = SystemClock::default().now();
        let expiry = |term| now.checked_add(term).unwrap_or(Instant::NEVER);
        let last_token = locks.get(name).map(|record| record.token);
        let held = locks.get_mut(name).filter(|record| now < record.expires);
        Ok(match (request, held) {
            (RequestKind::Acquire { nonce, term, .. }, None) => {
                let token = Token::new(last_token.map_or(1, |last| last.get() + 1));
                let token = token.ok_or_else(|| StoreError::refused("no token is left"))?;
                locks.insert(name.clone(), Record { holder: nonce, token, expires: expiry(term) });
                Reply::Granted { nonce, token, promise: Promise::Term(term) }
            }
            // A repeated request gets the same token, and only the time that is left.
            (RequestKind::Acquire { nonce, .. }, Some(held)) if held.holder == nonce => {
                let promise = Promise::Term(held.expires.saturating_since(now));
                Reply::Granted { nonce, token: held.token, promise }
            }
            (RequestKind::Acquire { .. }, Some(held)) => Reply::Busy {
                retry_after: Some(held.expires.saturating_since(now)),
                holder: Some(held.token),
            },
            (RequestKind::Renew { nonce, term }, Some(held)) if held.holder == nonce => {
                held.expires = held.expires.max(expiry(term));
                Reply::Renewed { term }
            }
            (RequestKind::Release { nonce }, Some(held)) if held.holder == nonce => {
                held.expires = now;
                Reply::Released
            }
            (RequestKind::Renew { .. } | RequestKind::Release { .. }, _) => Reply::Gone,
            _ => return Err(StoreError::refused("this store has no queue and no wake-ups")),
        })
    }
}

impl Store for MapStore {
    fn profile(&self) -> Profile {
        Profile::new(Waiting::Poll, Duration::from_micros(1))
    }

    fn guarantees(&self) -> &Guarantees {
        &self.guarantees
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move { self.apply(call.lock, call.request).map(Into::into) })
    }

    fn inspect<'a>(&'a self, name: &'a LockName) -> Inspecting<'a> {
        Box::pin(async move {
            let locks = self.locks.lock().unwrap_or_else(PoisonError::into_inner);
            let now = SystemClock::default().now();
            Ok(match locks.get(name).filter(|record| now < record.expires) {
                Some(held) => Inspection::Held {
                    token: Some(held.token),
                    remaining: Some(held.expires.saturating_since(now)),
                    holder: None,
                },
                None => Inspection::Free,
            })
        })
    }
}
