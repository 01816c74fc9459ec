//! A process and all that it started.

use std::{fs, iter, thread::sleep, time::Duration};

use crate::system::{self, Signal};

/// A process and its descendants, the process first. They are found before one of them is told
/// anything: those of a parent that ended are nobody's.
pub(crate) struct Family(Vec<u32>);

impl Family {
    pub(crate) fn of(pid: u32) -> Self {
        let descendants = children(pid).into_iter().flat_map(|child| Self::of(child).0);
        Self(iter::once(pid).chain(descendants).collect())
    }

    pub(crate) fn signal(&self, signal: Signal) {
        for &pid in &self.0 {
            // One that has ended meanwhile needs no signal.
            let _ = system::signal(pid, signal);
        }
    }

    /// Suspends them, and waits up to about 5 s for that. Until one thread has been scheduled to
    /// handle the signal, the others keep running.
    pub(crate) fn suspend(&self) {
        self.signal(Signal::STOP);
        for _ in 0..2_500 {
            if self.0.iter().all(|&pid| is_suspended(pid)) {
                return;
            }
            sleep(Duration::from_millis(2));
        }
    }

    /// Waits until none of them runs any more.
    pub(crate) fn wait(&self) {
        while self.0.iter().any(|&pid| runs(pid)) {
            sleep(Duration::from_millis(2));
        }
    }
}

/// What a process started; nothing, if it is gone.
fn children(pid: u32) -> Vec<u32> {
    let Ok(threads) = fs::read_dir(format!("/proc/{pid}/task")) else { return Vec::new() };
    let lists = threads.flatten().map(|thread| fs::read_to_string(thread.path().join("children")));
    let numbers = |list: String| list.split_whitespace().flat_map(str::parse).collect::<Vec<_>>();
    lists.flatten().flat_map(numbers).collect()
}

/// Returns whether every thread of a process is suspended or has ended.
fn is_suspended(pid: u32) -> bool {
    let Ok(threads) = fs::read_dir(format!("/proc/{pid}/task")) else { return true };
    let stats = threads.flatten().map(|thread| fs::read_to_string(thread.path().join("stat")));
    stats.flatten().all(|stat| {
        stat.rsplit(')').next().is_some_and(|rest| rest.trim_start().starts_with(['T', 'Z']))
    })
}

/// Whether it is there, and more than the exit code that nobody has asked for.
fn runs(pid: u32) -> bool {
    let state = fs::read_to_string(format!("/proc/{pid}/stat"));
    state.is_ok_and(|state| !state.rsplit(')').next().is_some_and(|rest| rest.starts_with(" Z")))
}
