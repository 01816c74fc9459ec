//! What POSIX tells about this process and its ancestors.

use std::{
    collections::HashMap, env, io, iter, os::unix::process::CommandExt as _, path::Path,
    process::Command,
};

use nix::unistd::{Pid, getpgid, getppid};

use crate::platform::types::{MAX_DEPTH, Process};

/// Returns the command that starts this program's file again, under the program name `name`.
pub(crate) fn own_command(name: &str) -> io::Result<Command> {
    let mut command = Command::new(env::current_exe()?);
    command.arg0(name);
    Ok(command)
}

/// Returns this process's parent, that one's parent, and so on. Without `ps` there are none.
pub(crate) fn ancestors() -> Vec<Process> {
    let mut ps = Command::new("/bin/ps");
    ps.args(["-A", "-ww", "-o", "pid=", "-o", "ppid=", "-o", "args="]).env_clear();
    let table = ps.output().map(|output| output.stdout).unwrap_or_default();
    let table = String::from_utf8_lossy(&table);
    let mut table: HashMap<_, _> = table.lines().filter_map(parse).map(|it| (it.id, it)).collect();
    let parent = table.remove(&getppid());
    iter::successors(parent, |process| table.remove(&process.parent)).take(MAX_DEPTH).collect()
}

fn parse(line: &str) -> Option<Process> {
    let mut words = line.split_ascii_whitespace();
    let mut pid = || words.next()?.parse().ok().map(Pid::from_raw);
    Some(Process { id: pid()?, parent: pid()?, arguments: words.map(String::from).collect() })
}

/// Returns whether a watchdog follows `descendant`, which is below its child `child`.
pub(crate) fn is_in_job(descendant: Pid, child: Pid) -> bool {
    getpgid(Some(descendant)) == Ok(child)
}

/// Returns whether this process, whose parent is a watchdog, is its command. It adopts no orphans.
pub(crate) const fn is_the_command() -> bool {
    true
}

/// Returns `None`: POSIX does not tell which descriptor holds a lock.
pub(crate) const fn inherited_flock(_file: &Path, _or_shared: bool) -> Option<i32> {
    None
}
