//! Signals a process together with its descendants.

use std::{fs, iter, thread::sleep, time::Duration};

use crate::system::{self, Signal};

/// The IDs of a process and its descendants, the process first.
///
/// They are collected before any is signalled, because orphans can no longer be found.
pub(crate) struct Family(Vec<u32>);

impl Family {
    pub(crate) fn of(pid: u32) -> Self {
        let descendants = children(pid).into_iter().flat_map(|child| Self::of(child).0);
        Self(iter::once(pid).chain(descendants).collect())
    }

    pub(crate) fn pids(&self) -> &[u32] {
        &self.0
    }

    pub(crate) fn signal(&self, signal: Signal) {
        for &pid in &self.0 {
            // This fails only if the process has already exited.
            let _ = system::signal(pid, signal);
        }
    }

    /// Suspends the processes, and waits up to about 5 s for that. Until one thread has been
    /// scheduled to handle the signal, the others keep running.
    pub(crate) fn suspend(&self) {
        self.signal(Signal::STOP);
        for _ in 0..2_500 {
            if self.0.iter().all(|&pid| is_suspended(pid)) {
                return;
            }
            sleep(Duration::from_millis(2));
        }
    }

    /// Waits until all the processes have exited.
    pub(crate) fn wait(&self) {
        while self.0.iter().any(|&pid| is_running(pid)) {
            sleep(Duration::from_millis(2));
        }
    }
}

/// Returns the children of a process, or none if it has exited.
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

/// Returns whether a process exists and is not a zombie.
fn is_running(pid: u32) -> bool {
    let state = fs::read_to_string(format!("/proc/{pid}/stat"));
    state.is_ok_and(|state| !state.rsplit(')').next().is_some_and(|rest| rest.starts_with(" Z")))
}
