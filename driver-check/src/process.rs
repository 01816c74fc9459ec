//! A child process that cannot outlive the check.
//!
//! Each child has a *watchdog*: a shell that pauses and resumes it on request, and kills it when
//! the check closes the shell's input.

use std::{
    ffi::OsStr,
    io::{self, Write as _},
    os::{fd::AsFd as _, unix::process::CommandExt as _},
    process::{Child, ChildStdin, Command, Stdio},
};

use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};

use crate::lines::Lines;

/// The watchdog's script. It reads the child's process ID, and then `STOP` and `CONT` lines, which
/// it sends as signals to the child's group and descendants. It kills them all at the end of its
/// input, which comes however the check ends.
const WATCHDOG: &str = r#"
tree() { echo "$1"; for child in $(cat /proc/"$1"/task/*/children); do tree "$child"; done; }
send() { [ "$pid" ] && kill -s "$1" -- "-$pid" $(tree "$pid"); }
trap '' HUP INT TERM
pid=
while read -r word; do case $word in STOP | CONT) send "$word" ;; *) pid=$word ;; esac; done
send KILL
"#;

/// The script that starts the program. It first writes its own process ID to the watchdog's input,
/// so the program never runs unknown to the watchdog.
const LAUNCHER: &str = r#"echo $$ >&0 && exec "$@" </dev/null"#;

/// A running program. Dropping it kills the process and all that it started.
pub(crate) struct Process {
    child: Child,
    watchdog: Child,
    pub(crate) stdout: Lines,
    pub(crate) stderr: Lines,
}

impl Process {
    pub(crate) fn start(words: impl IntoIterator<Item: AsRef<OsStr>>) -> io::Result<Self> {
        let (stdout, out) = Lines::pipe()?;
        let (stderr, err) = Lines::pipe()?;
        let watchdog = shell(WATCHDOG)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?;
        let input = input_of(&watchdog)?.as_fd().try_clone_to_owned()?;
        let child = shell(LAUNCHER).args(words).stdin(input).stdout(out).stderr(err).spawn()?;
        Ok(Self { child, watchdog, stdout, stderr })
    }

    /// Pauses the process if `on` is true, and otherwise resumes it.
    pub(crate) fn pause(&self, on: bool) -> io::Result<()> {
        input_of(&self.watchdog)?.write_all(if on { b"STOP\n" } else { b"CONT\n" })
    }

    /// Describes how the process ended, if it has. It is not reaped, so its ID stays safe to
    /// signal.
    pub(crate) fn status(&self) -> io::Result<Option<String>> {
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        let status = waitid(WaitId::Pid(Pid::from_child(&self.child)), options)?;
        Ok(status.map(|status| match status.terminating_signal() {
            Some(signal) => format!("signal {signal}"),
            None => format!("exit code {}", status.exit_status().unwrap_or_default()),
        }))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Waiting closes the watchdog's input, but a launcher that was paused still has a copy.
        let _ = self.pause(false);
        let _ = self.watchdog.wait();
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn input_of(watchdog: &Child) -> io::Result<&ChildStdin> {
    watchdog.stdin.as_ref().ok_or_else(|| io::ErrorKind::BrokenPipe.into())
}

/// Returns a shell in a process group of its own, which Ctrl-C does not reach.
fn shell(script: &str) -> Command {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", script, "sh"]).process_group(0);
    shell
}
