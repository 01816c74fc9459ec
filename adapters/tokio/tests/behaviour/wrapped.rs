//! A wrapper around the memory store that adds latency and failures.
//!
//! The library treats each wrapper as a separate store with its own local queues, so tests also use
//! one to stand for another process.

use std::{
    future::ready,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU32, Ordering},
    },
    time::Duration,
};

use tenure::{
    Failure, Fences, Guarantees, Lock, LockBuilder, LockName, Semaphore, Store, StoreError, Token,
};
use tenure_store::{Admitting, Call, Executing, Inspecting, Profile};
use tokio::time::sleep;

use crate::world::{TTL, World};

/// A wrapper whose inspections are counted and can fail. It has no fences for readers, and each of
/// its locks has a file descriptor.
#[derive(Clone, Debug)]
pub(crate) struct Wrapped {
    store: Arc<dyn Store>,
    /// "exclusive" or "shared", for the text in a lock's descriptor.
    #[cfg_attr(not(unix), expect(dead_code, reason = "only descriptors show it"))]
    mode: &'static str,
    inspections: Arc<AtomicU32>,
    /// The failure that every inspection returns, if any.
    failure: Arc<Mutex<Option<Failure>>>,
    delay: Duration,
    dead: Arc<AtomicBool>,
}

impl Wrapped {
    pub(crate) fn new(world: &World) -> Self {
        let store = Arc::new(world.store.clone());
        Self {
            store,
            mode: "exclusive",
            inspections: Arc::default(),
            failure: Arc::default(),
            delay: Duration::ZERO,
            dead: Arc::default(),
        }
    }

    /// Makes each request take this long.
    pub(crate) fn with_delay(self, delay: Duration) -> Self {
        Self { delay, ..self }
    }

    pub(crate) fn builder(&self, world: &World, name: &str) -> LockBuilder {
        Lock::builder(self.clone(), name).ttl(TTL).clock(world.clock.clone())
    }

    /// Lets no more requests reach the store.
    pub(crate) fn kill(&self) {
        self.dead.store(true, Ordering::SeqCst);
    }

    pub(crate) fn inspections(&self) -> u32 {
        self.inspections.load(Ordering::SeqCst)
    }

    pub(crate) fn fail_inspections(&self, failure: Option<Failure>) {
        *self.failure.lock().unwrap() = failure;
    }
}

/// Returns the semaphore `a` as another process has it, with a local queue of its own.
pub(crate) fn elsewhere(world: &World, limit: u32) -> Semaphore {
    Semaphore::from_lock(Wrapped::new(world).builder(world, "a").build().unwrap(), limit).unwrap()
}

impl Store for Wrapped {
    fn profile(&self) -> Profile {
        self.store.profile()
    }

    fn guarantees(&self) -> &Guarantees {
        self.store.guarantees()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move {
            if self.dead.load(Ordering::SeqCst) {
                return Err(StoreError::not_sent("the process has died"));
            }
            // Like a network store, time out just before the lease's own timeout for the request.
            if let Some(left) = call.time_left.filter(|left| *left < self.delay) {
                sleep(left.mul_f32(0.9)).await;
                return Err(StoreError::unknown("the request timed out"));
            }
            if !self.delay.is_zero() {
                sleep(self.delay).await;
            }
            self.store.execute(call).await
        })
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        self.inspections.fetch_add(1, Ordering::SeqCst);
        match *self.failure.lock().unwrap() {
            Some(failure) => Box::pin(ready(Err(StoreError::new(failure, "told to fail")))),
            None => self.store.inspect(lock),
        }
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(self)
    }

    fn shared(&self) -> Option<Arc<dyn Store>> {
        Some(Arc::new(Self { store: self.store.shared()?, mode: "shared", ..self.clone() }))
    }

    /// Returns a pipe that contains the mode and the name.
    #[cfg(unix)]
    fn lock_descriptor(&self, lock: &LockName) -> Result<Option<std::os::fd::OwnedFd>, StoreError> {
        use std::io::{Write as _, pipe};

        let filled = pipe().and_then(|(reader, mut writer)| {
            write!(writer, "{} {lock}", self.mode).map(|()| Some(reader.into()))
        });
        filled.map_err(|error| StoreError::not_sent(error.to_string()))
    }
}

impl Fences for Wrapped {
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        self.store.fences().unwrap().install(resource, token)
    }
}
