//! Prevents another thread of the program from forking during a piece of work.
//!
//! There is no mutex here, because a fork could leave it locked.

use std::{
    process,
    sync::atomic::{AtomicU64, AtomicUsize, Ordering::SeqCst},
    thread,
    time::Duration,
};

const POLL_INTERVAL: Duration = Duration::from_micros(100);

/// The number of forks that have begun and not ended.
static FORKS: AtomicUsize = AtomicUsize::new(0);
/// The number of [`Delay`]s in the lower 32 bits, and the ID of their process in the upper 32 bits.
/// The ID is needed because a fork that began before the handlers were registered does not reset
/// the count in its child.
static DELAYS: AtomicU64 = AtomicU64::new(0);

/// Runs `work` between forks: it waits for one that has begun, and the next one waits for `work`.
///
/// `work` must end soon without the help of the program's threads, and must not fork or call this
/// function.
pub fn without_fork<T>(work: impl FnOnce() -> T) -> T {
    #[cfg(unix)]
    register();
    loop {
        let delay = Delay::begin();
        if FORKS.load(SeqCst) == 0 {
            return work();
        }
        drop(delay);
        thread::sleep(POLL_INTERVAL);
    }
}

/// Makes a fork that begins from now on wait until it is dropped.
struct Delay(());

impl Delay {
    fn begin() -> Self {
        let process = u64::from(process::id()) << 32;
        let _ = DELAYS.try_update(SeqCst, SeqCst, |all| Some(process | (own_delays(all) + 1)));
        Self(())
    }
}

/// Returns the count in a `value` of [`DELAYS`], or 0 if the value belongs to another process.
fn own_delays(value: u64) -> u64 {
    if value >> 32 == u64::from(process::id()) { value & u64::from(u32::MAX) } else { 0 }
}

impl Drop for Delay {
    fn drop(&mut self) {
        DELAYS.fetch_sub(1, SeqCst);
    }
}

/// Registers the handlers that run before and after each fork.
#[cfg(unix)]
fn register() {
    use std::sync::atomic::AtomicBool;

    extern "C" fn before() {
        FORKS.fetch_add(1, SeqCst);
        while own_delays(DELAYS.load(SeqCst)) > 0 {
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// Counts the end of a fork. The count stops at 0, because a fork that began before the
    /// registration may run only this handler.
    extern "C" fn in_parent() {
        let _ = FORKS.try_update(SeqCst, SeqCst, |forks| forks.checked_sub(1));
    }

    /// Resets the counts, because the other threads and their work do not exist in the child.
    extern "C" fn in_child() {
        FORKS.store(0, SeqCst);
        DELAYS.store(0, SeqCst);
    }

    // Not a `Once`, which a fork could leave locked. Registering twice does no harm.
    static REGISTERED: AtomicBool = AtomicBool::new(false);
    if !REGISTERED.load(SeqCst) {
        // SAFETY: the handlers only use atomics and sleep, and do not unwind.
        let result = unsafe { libc::pthread_atfork(Some(before), Some(in_parent), Some(in_child)) };
        REGISTERED.store(result == 0, SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delays_of_a_parent_do_not_count() {
        // Pretend that one delay was inherited from a process with another ID.
        DELAYS.store((u64::from(process::id() + 1) << 32) | 1, SeqCst);
        assert_eq!(own_delays(DELAYS.load(SeqCst)), 0);
        assert_eq!(without_fork(|| own_delays(DELAYS.load(SeqCst))), 1);
        assert_eq!(own_delays(DELAYS.load(SeqCst)), 0);
    }
}
