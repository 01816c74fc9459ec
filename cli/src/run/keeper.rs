//! Starts the watchdog process, and talks to it from `tenure run`.
//!
//! [`Keeper`] is the handle to that process. It sends *orders* (deadlines and signals), and
//! receives *notes* about what has happened to the command.

use std::{
    env,
    ffi::OsString,
    io,
    os::fd::{AsFd, AsRawFd, OwnedFd},
    process::Child,
    time::Duration,
};

use nix::{
    errno::Errno,
    fcntl::{FcntlArg, FdFlag, fcntl},
    unistd::{getpgrp, write},
};
use tokio::{io::AsyncReadExt, net::UnixStream};

use super::{
    terminal::Terminal,
    wire::{self, Leftovers, Note, Order},
};
use crate::{
    args::WATCHDOG,
    platform::{self, Orphans},
    store, variables,
};

/// What the watchdog and the command inherit from `tenure run`.
#[derive(Debug)]
pub(super) struct Inheritance {
    /// The descriptors that hold the locks of a file store while they are open.
    pub(super) descriptors: Vec<OwnedFd>,
    /// The command's additional environment.
    pub(super) variables: Vec<(String, OsString)>,
    /// A description of each lock, by which a nested run recognises it.
    pub(super) marks: Vec<String>,
}

/// The handle through which `tenure run` controls its watchdog process.
#[derive(Debug)]
pub(super) struct Keeper {
    watchdog: Child,
    control: UnixStream,
    /// The job's processes, which this process must kill if the watchdog dies.
    orphans: Orphans,
    /// The bytes received so far of the watchdog's first message, the command's process ID.
    leader: Vec<u8>,
    terminal: Option<Terminal>,
}

/// How the watchdog ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// It exited with the command's exit code.
    Exited(u8),
    /// It died, and everything that it had started was then killed.
    WatchdogDied,
}

impl Keeper {
    /// Starts the watchdog, which starts the command after its first order.
    pub(super) fn start(
        command: &[OsString],
        inheritance: Inheritance,
        leftovers: Leftovers,
        grace: Duration,
    ) -> io::Result<Self> {
        let mut watchdog = platform::own_command(WATCHDOG)?;
        let orphans = Orphans::adopt()?;
        let (ours, theirs) = std::os::unix::net::UnixStream::pair()?;

        watchdog.arg("--control").arg(make_inheritable(&theirs)?);
        for descriptor in &inheritance.descriptors {
            watchdog.arg("--lock").arg(make_inheritable(descriptor)?);
        }
        watchdog.args(match leftovers {
            Leftovers::Await => None,
            Leftovers::Stop => Some(format!("--stop-leftovers={}", grace.as_micros())),
            Leftovers::Detach => Some("--close".to_owned()),
        });
        watchdog.args(inheritance.marks.iter().map(|mark| format!("--holds={mark}")));

        // The command must not mistake an enclosing run's token or period for this one's.
        for (variable, _) in env::vars_os().filter(|(name, _)| variables::describes_a_grant(name)) {
            watchdog.env_remove(variable);
        }
        watchdog.arg("--").args(command).env_remove(store::VARIABLE).envs(inheritance.variables);

        let watchdog = watchdog.spawn()?;
        ours.set_nonblocking(true)?;
        let control = UnixStream::from_std(ours)?;
        Ok(Self {
            watchdog,
            control,
            orphans,
            leader: Vec::new(),
            terminal: Terminal::of(getpgrp()),
        })
    }

    /// Sends an order without blocking. A full socket means that the watchdog has left hundreds of
    /// orders unread, so it is killed. A watchdog that has exited is detected by
    /// [`next_note`](Self::next_note).
    pub(super) fn order(&mut self, order: Order) {
        if write(&self.control, &order.encode()) == Err(Errno::EAGAIN) {
            self.kill();
        }
    }

    /// Returns the watchdog's next note, or `None` if it has exited. Cancel-safe.
    pub(super) async fn next_note(&mut self) -> Option<Note> {
        while self.leader.len() < wire::LEADER_SIZE {
            self.leader.push(self.control.read_u8().await.ok()?);
        }
        Note::decode(self.control.read_u8().await.ok()?)
    }

    /// Kills an unresponsive watchdog.
    pub(super) fn kill(&mut self) {
        // An error means that it is gone.
        let _gone = self.watchdog.kill();
    }

    /// Blocks until the watchdog and all that it had started are gone. Call it after the last note.
    /// `done` says whether the watchdog has sent [`Note::Done`].
    ///
    /// Blocking is safe, because Tenure's thread renews the lease meanwhile. The process limit may
    /// not allow another thread to wait in.
    pub(super) fn finish(self, done: bool) -> io::Result<End> {
        let Self { mut watchdog, orphans, leader, terminal, control } = self;
        drop(control);
        if done && let Some(code) = watchdog.wait()?.code() {
            return Ok(End::Exited(u8::try_from(code).unwrap_or(u8::MAX)));
        }

        // The watchdog has died or hangs, so this process kills the job itself.
        watchdog.kill()?;
        watchdog.wait()?;
        orphans.kill(wire::decode_leader(&leader))?;
        if let Some(terminal) = terminal {
            let _background = terminal.reclaim();
        }
        Ok(End::WatchdogDied)
    }
}

/// Lets `fd` survive an exec, and returns its number. Only the watchdog is started while it is
/// open.
fn make_inheritable(fd: &impl AsFd) -> io::Result<String> {
    let fd = fd.as_fd();
    fcntl(fd, FcntlArg::F_SETFD(FdFlag::empty()))?;
    Ok(fd.as_raw_fd().to_string())
}
