//! The table from handles to objects.
//!
//! A handle is a number that is never reused, so a stale one is an error and not a dangling pointer.

use std::{
    any::{Any, TypeId},
    collections::BTreeMap,
    ptr,
    sync::{
        Arc, Mutex,
        atomic::{AtomicPtr, AtomicU64, Ordering},
    },
};

use tenure_support::locked;

use crate::{
    error::{Error, Result},
    status::tenure_client_status::{TENURE_CLIENT_FORKED, TENURE_CLIENT_INVALID_HANDLE},
};

/// Something that a handle can refer to.
pub(crate) trait Object: Any + Send + Sync {
    /// What messages call it.
    const NAME: &'static str;
}

/// The objects, by id and type. One id can have objects of several types.
type Table = Mutex<BTreeMap<(u64, TypeId), Arc<dyn Any + Send + Sync>>>;

/// The first id. It is far from small numbers and addresses, so that an uninitialised handle is
/// unlikely to be valid.
const FIRST_ID: u64 = 0x7465_6e75_0000_0000;

static NEXT_ID: AtomicU64 = AtomicU64::new(FIRST_ID);
/// Lower ids belong to an ancestor of this process.
static FIRST_OWN_ID: AtomicU64 = AtomicU64::new(FIRST_ID);
static TABLE: AtomicPtr<Table> = AtomicPtr::new(ptr::null_mut());

/// Adds an object, and returns its id.
pub(crate) fn insert<T: Object>(object: T) -> u64 {
    insert_with(|_| object)
}

/// Like [`insert`], for an object that needs its id.
pub(crate) fn insert_with<T: Object>(object: impl FnOnce(u64) -> T) -> u64 {
    let table = table();
    let id = NEXT_ID.fetch_add(1, Ordering::Relaxed);
    let object = Arc::new(object(id));
    locked(table).insert(key::<T>(id), object);
    id
}

/// Returns the `T` that shares the id of the handle `id`, and creates it if there is none.
pub(crate) fn beside<T: Object + Default>(id: u64) -> Arc<T> {
    let create = || Arc::<T>::default() as _;
    let object = Arc::clone(locked(table()).entry(key::<T>(id)).or_insert_with(create));
    object.downcast().unwrap_or_else(|_| unreachable!("the key includes the type"))
}

/// Returns this process's only `T`. A forked child gets a new one.
pub(crate) fn of_process<T: Object + Default>() -> Arc<T> {
    // No handle has the id 0.
    beside(0)
}

pub(crate) fn get<T: Object>(id: u64) -> Result<Arc<T>> {
    let object = locked(table()).get(&key::<T>(id)).cloned();
    object.and_then(|object| object.downcast().ok()).ok_or_else(|| invalid::<T>(id))
}

/// Invalidates a handle. Of several threads that try at once, one succeeds.
pub(crate) fn remove<T: Object>(id: u64) -> Result<Arc<T>> {
    let object = locked(table()).remove(&key::<T>(id));
    object.and_then(|object| object.downcast().ok()).ok_or_else(|| invalid::<T>(id))
}

fn key<T: Object>(id: u64) -> (u64, TypeId) {
    (id, TypeId::of::<T>())
}

fn invalid<T: Object>(id: u64) -> Error {
    let name = T::NAME;
    if (FIRST_ID..FIRST_OWN_ID.load(Ordering::Relaxed)).contains(&id) {
        let message = format!(
            "the {name} belongs to the parent of this forked process: connect again in the child"
        );
        return Error::new(TENURE_CLIENT_FORKED, message);
    }
    let cause = if id == 0 { "it is zero" } else { "it was released or closed, or never opened" };
    Error::new(TENURE_CLIENT_INVALID_HANDLE, format!("invalid {name} handle: {cause}"))
}

/// Returns this process's table. It takes no lock, because a fork could leave one locked.
fn table() -> &'static Table {
    loop {
        // SAFETY: a non-null pointer comes from `Box::into_raw`, and is never freed.
        if let Some(table) = unsafe { TABLE.load(Ordering::Acquire).as_ref() } {
            return table;
        }
        #[cfg(unix)]
        watch_forks();
        let new = Box::into_raw(Box::default());
        let none = ptr::null_mut();
        if TABLE.compare_exchange(none, new, Ordering::AcqRel, Ordering::Acquire).is_err() {
            // SAFETY: another thread was first, so `new` was never shared.
            drop(unsafe { Box::from_raw(new) });
        }
    }
}

/// Makes a forked child leak its parent's table: its mutex may be locked, and its objects are in use
/// by threads that the child does not have.
#[cfg(unix)]
fn watch_forks() {
    use std::sync::atomic::AtomicBool;

    extern "C" fn in_child() {
        TABLE.store(ptr::null_mut(), Ordering::Relaxed);
        FIRST_OWN_ID.store(NEXT_ID.load(Ordering::Relaxed), Ordering::Relaxed);
    }

    // Registering twice does no harm.
    static REGISTERED: AtomicBool = AtomicBool::new(false);
    if !REGISTERED.load(Ordering::Acquire) {
        // SAFETY: the handler only changes atomics, which is async-signal-safe.
        let result = unsafe { libc::pthread_atfork(None, None, Some(in_child)) };
        REGISTERED.store(result == 0, Ordering::Release);
    }
}
