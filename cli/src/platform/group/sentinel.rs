//! A process that kills the job when the watchdog dies.
//!
//! It is a shell, so that `killall -9 tenure`, which ends both `tenure run` and the watchdog, spares it.
//! It learns of the watchdog's death from the end of a pipe.

use std::{
    io::{self, PipeWriter, Write as _},
    os::{
        fd::{AsRawFd as _, RawFd},
        unix::process::CommandExt as _,
    },
    process::{self, Child, Command, Stdio},
    sync::Arc,
};

use nix::{errno::Errno, libc};

const SHELL: &str = "/bin/sh";

/// Reads the job's process group, waits for the end of the pipe, and then kills the group.
const SCRIPT: &str = "trap '' HUP INT QUIT TERM; read group || exit; read end; \
    while kill -s KILL -- \"-$group\"; do sleep 0.01; done";

pub(super) struct Sentinel {
    shell: Child,
    pipe: Arc<PipeWriter>,
}

impl Sentinel {
    /// Starts the sentinel with copies of the descriptors `held`.
    pub(super) fn start(held: &[RawFd]) -> io::Result<Self> {
        let (input, pipe) = io::pipe()?;
        let mut shell = Command::new(SHELL);
        shell.args(["-c", SCRIPT]).env_clear().env("PATH", "/usr/bin:/bin").current_dir("/");
        shell.stdin(input).stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
        let held = held.to_vec();
        let inherit = move || {
            for &fd in &held {
                // SAFETY: it only clears the close-on-exec flag of an open descriptor.
                Errno::result(unsafe { libc::fcntl(fd, libc::F_SETFD, 0) })?;
            }
            Ok(())
        };
        // SAFETY: the closure only makes system calls, and neither allocates nor locks.
        unsafe { shell.pre_exec(inherit) };
        let shell = shell.spawn().map_err(|error| {
            io::Error::new(error.kind(), format!("cannot start {SHELL}: {error}"))
        })?;
        Ok(Self { shell, pipe: Arc::new(pipe) })
    }

    /// Makes `command`, which leads a process group, send its ID before it executes anything.
    pub(super) fn guard(&self, command: &mut Command) {
        let pipe = Arc::clone(&self.pipe);
        // SAFETY: the closure formats a number and writes it, and neither allocates nor locks.
        unsafe { command.pre_exec(move || writeln!(&*pipe, "{}", process::id())) };
    }

    /// Returns the descriptor whose closing makes the sentinel kill the job.
    pub(super) fn pipe(&self) -> RawFd {
        self.pipe.as_raw_fd()
    }

    /// Ends the sentinel before it can kill anything.
    pub(super) fn dismiss(mut self) {
        let _already_gone = self.shell.kill().and_then(|()| self.shell.wait());
    }
}
