//! Finds, reaps and kills this process's descendants. A child subreaper inherits the orphans of
//! all its descendants, so no process that a command has started can escape it.
//!
//! A process ID is not reused until the parent has waited for it. Only this process waits for its
//! children, so no ID here can belong to another process by the time a signal is sent.

use std::{collections::BTreeSet, fs, io};

use nix::{
    errno::Errno,
    sys::{
        signal::{Signal, kill},
        wait::{Id, WaitPidFlag, waitid, waitpid},
    },
    unistd::{Pid, getpid},
};

/// Returns this process's children, including those that have ended but were not reaped.
pub(super) fn children() -> io::Result<BTreeSet<Pid>> {
    // Check for any child first, because the search below reads a file for every process.
    let peek = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
    if waitid(Id::All, peek | WaitPidFlag::__WALL) == Err(Errno::ECHILD) {
        return Ok(BTreeSet::new());
    }

    let mut children = listed_children()?;
    let parent = getpid();
    children.extend(fs::read_dir("/proc")?.filter_map(|entry| {
        let pid = read_pid(entry.ok()?.file_name().to_str()?)?;
        (parent_of(pid)? == parent).then_some(pid)
    }));
    Ok(children)
}

/// Reads the kernel's list of children. It includes those of other users, which `/proc` may hide
/// (`hidepid`). But it may miss some while others exit, and not every kernel has it.
fn listed_children() -> io::Result<BTreeSet<Pid>> {
    let mut children = BTreeSet::new();
    for thread in fs::read_dir("/proc/self/task")? {
        let list = fs::read_to_string(thread?.path().join("children")).unwrap_or_default();
        children.extend(list.split_ascii_whitespace().filter_map(read_pid));
    }
    Ok(children)
}

fn read_pid(digits: &str) -> Option<Pid> {
    digits.parse().ok().map(Pid::from_raw)
}

/// Reaps the children that have ended, except `spared`. Returns whether any other child is left.
///
/// The process must have only one thread, and must not ignore SIGCHLD.
pub(super) fn reap_except(spared: Pid) -> io::Result<bool> {
    // The kernel's list skips a child only if another leaves it during the read, and none does until
    // this thread waits for it.
    if listed_children()? == BTreeSet::from([spared]) {
        return Ok(false);
    }
    loop {
        let mut reaped = false;
        let mut left = false;
        for child in children()?.into_iter().filter(|&child| child != spared) {
            match waitpid(child, Some(WaitPidFlag::WNOHANG)) {
                Ok(status) if status.pid().is_none() => left = true,
                // EINVAL: it has ended by a signal that has no name.
                Ok(_) | Err(Errno::EINVAL) => reaped = true,
                Err(_) => {}
            }
        }
        // A reaped child may have left orphans, which are now our children: check again.
        if left || !reaped {
            return Ok(left);
        }
    }
}

/// Kills all descendants except the children in `spared`, and waits until they are gone.
pub(super) fn kill_all(spared: &BTreeSet<Pid>) -> io::Result<()> {
    loop {
        let mut targets = children()?;
        targets.retain(|child| !spared.contains(child));
        if targets.is_empty() {
            return Ok(());
        }
        for child in targets {
            // EPERM: a process of another user. It is waited for all the same.
            let _cannot_be_killed = kill(child, Signal::SIGKILL);
        }
        // The first to die may leave orphans, which become our children: check again.
        match waitpid(None, None) {
            Ok(_) | Err(Errno::EINTR | Errno::ECHILD | Errno::EINVAL) => {}
            Err(error) => return Err(error.into()),
        }
    }
}

pub(super) fn parent_of(pid: Pid) -> Option<Pid> {
    let stat = fs::read(format!("/proc/{pid}/stat")).ok()?;
    // "pid (name) state ppid …", where the name may hold anything.
    let after_name = stat.iter().rposition(|&byte| byte == b')')? + 1;
    let parent = stat.get(after_name..)?.split(|&byte| byte == b' ').nth(2)?;
    read_pid(str::from_utf8(parent).ok()?)
}
