//! Tells a forked child from its parent.
//!
//! A child has a copy of its parent's memory and descriptors, but none of its other threads. A
//! mutex may stay locked forever, and closing a connection properly would close it for the parent
//! too. So a child never uses or drops what its parent created.

use std::{
    marker::PhantomData,
    ptr,
    sync::atomic::{AtomicPtr, AtomicU32, Ordering},
};

/// The number of forks between the first process that used Tenure and this one.
static FORKS: AtomicU32 = AtomicU32::new(0);

/// Identifies a process by the number of forks that led to it, so it differs from every ancestor's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Generation(u32);

impl Generation {
    /// Returns the generation of this process.
    pub fn current() -> Self {
        #[cfg(unix)]
        count_forks();
        Self(FORKS.load(Ordering::Relaxed))
    }

    /// Returns whether this is the generation of an ancestor.
    pub fn is_inherited(self) -> bool {
        self.0 != FORKS.load(Ordering::Relaxed)
    }
}

/// A value of which each process gets its own, created on first use. It takes no lock.
#[derive(Debug, Default)]
pub struct PerProcess<T> {
    slot: AtomicPtr<(Generation, T)>,
    owns: PhantomData<T>,
}

impl<T: Default + Send + Sync> PerProcess<T> {
    /// Creates one that has no value yet.
    pub const fn new() -> Self {
        Self { slot: AtomicPtr::new(ptr::null_mut()), owns: PhantomData }
    }

    /// Returns this process's value.
    pub fn get(&self) -> &T {
        loop {
            let old = self.slot.load(Ordering::Acquire);
            // SAFETY: a non-null pointer comes from `Box::into_raw`, and only `drop` frees it.
            if let Some((generation, value)) = unsafe { old.as_ref() }
                && !generation.is_inherited()
            {
                return value;
            }
            // An inherited value is leaked.
            let new = Box::into_raw(Box::new((Generation::current(), T::default())));
            if self.slot.compare_exchange(old, new, Ordering::AcqRel, Ordering::Acquire).is_err() {
                // SAFETY: another thread was first, so `new` was never shared.
                drop(unsafe { Box::from_raw(new) });
            }
        }
    }
}

impl<T> Drop for PerProcess<T> {
    fn drop(&mut self) {
        let slot = *self.slot.get_mut();
        // SAFETY: a non-null pointer comes from `Box::into_raw`, and has not been freed.
        if unsafe { slot.as_ref() }.is_some_and(|(generation, _)| !generation.is_inherited()) {
            // SAFETY: as above, and `&mut self` proves that nothing borrows the value.
            drop(unsafe { Box::from_raw(slot) });
        }
    }
}

#[cfg(unix)]
fn count_forks() {
    use std::sync::atomic::AtomicBool;

    extern "C" fn in_child() {
        FORKS.fetch_add(1, Ordering::Relaxed);
    }

    // Not a `Once`, which a fork could leave locked. Registering twice does no harm.
    static REGISTERED: AtomicBool = AtomicBool::new(false);
    if !REGISTERED.load(Ordering::Acquire) {
        // SAFETY: the handler only changes an atomic, which is async-signal-safe.
        let result = unsafe { libc::pthread_atfork(None, None, Some(in_child)) };
        REGISTERED.store(result == 0, Ordering::Release);
    }
}
