//! The processes below this one. A process that is a child subreaper inherits whatever its
//! descendants leave behind, so nothing that a command has started can hide from it.
//!
//! A process id stays taken until its parent has waited for it; since only this process waits for its
//! children, none of the ids here can be somebody else's by the time a signal is sent.

use std::{collections::BTreeSet, fs, io};

use nix::{
    errno::Errno,
    sys::{
        signal::{Signal, kill},
        wait::{Id, WaitPidFlag, waitid, waitpid},
    },
    unistd::{Pid, getpid},
};

/// This process's children, those included that have ended and were not waited for.
pub(super) fn children() -> io::Result<BTreeSet<Pid>> {
    // The search below reads a file for every process of the machine.
    let look = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
    if waitid(Id::All, look | WaitPidFlag::__WALL) == Err(Errno::ECHILD) {
        return Ok(BTreeSet::new());
    }
    let mut children = listed()?;
    let parent = getpid();
    children.extend(fs::read_dir("/proc")?.filter_map(|entry| {
        let pid = read_pid(entry.ok()?.file_name().to_str()?)?;
        (parent_of(pid)? == parent).then_some(pid)
    }));
    Ok(children)
}

/// The kernel's own list. It has those of other users too, which `/proc` may hide (`hidepid`), but may miss
/// some while others end; and not every kernel has it.
fn listed() -> io::Result<BTreeSet<Pid>> {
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

/// Waits for the children that have ended, but not for `spared`. Whether any other is left.
///
/// The process must have only one thread, and must not ignore SIGCHLD.
pub(super) fn reap_except(spared: Pid) -> io::Result<bool> {
    // The kernel's list skips a child only if another leaves it during the read, and none does until
    // this thread waits for it.
    if listed()? == BTreeSet::from([spared]) {
        return Ok(false);
    }
    loop {
        let (mut reaped, mut left) = (false, false);
        for child in children()?.into_iter().filter(|&child| child != spared) {
            match waitpid(child, Some(WaitPidFlag::WNOHANG)) {
                Ok(status) if status.pid().is_none() => left = true,
                // EINVAL: it has ended by a signal that has no name.
                Ok(_) | Err(Errno::EINVAL) => reaped = true,
                Err(_) => {}
            }
        }
        // Whoever has ended may have left children behind meanwhile, which are ours then: look again.
        if left || !reaped {
            return Ok(left);
        }
    }
}

/// Kills everything below this process, and returns when it is gone. Children `spared` may live.
pub(super) fn kill_all(spared: &BTreeSet<Pid>) -> io::Result<()> {
    loop {
        let mut doomed = children()?;
        doomed.retain(|child| !spared.contains(child));
        if doomed.is_empty() {
            return Ok(());
        }
        for child in doomed {
            // EPERM: a process of another user. It is waited for all the same.
            let _cannot_be_killed = kill(child, Signal::SIGKILL);
        }
        // Whichever dies first may leave children behind, which are ours then: look again.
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
