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

/// What the watchdog and the command are given.
#[derive(Debug)]
pub(super) struct Briefing {
    /// The descriptors that hold the locks of a file store while they are open.
    pub(super) descriptors: Vec<OwnedFd>,
    /// The command's additional environment.
    pub(super) variables: Vec<(String, OsString)>,
    /// A description of each lock, by which a nested run recognises it.
    pub(super) marks: Vec<String>,
}

/// The watchdog process, as `tenure run` has it.
#[derive(Debug)]
pub(super) struct Keeper {
    watchdog: Child,
    control: UnixStream,
    orphans: Orphans,
    /// What has arrived of the watchdog's first message.
    leader: Vec<u8>,
    terminal: Option<Terminal>,
}

/// How it all ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Exited(u8),
    /// The watchdog was killed; then everything that it had started was.
    WatchdogDied,
}

impl Keeper {
    /// Starts the watchdog, which starts the command after its first order.
    pub(super) fn start(
        command: &[OsString],
        briefing: Briefing,
        leftovers: Leftovers,
        grace: Duration,
    ) -> io::Result<Self> {
        let mut watchdog = platform::own_command(WATCHDOG)?;
        let orphans = Orphans::adopt()?;
        let (ours, theirs) = std::os::unix::net::UnixStream::pair()?;
        watchdog.arg("--control").arg(inherited(&theirs)?);
        for descriptor in &briefing.descriptors {
            watchdog.arg("--lock").arg(inherited(descriptor)?);
        }
        watchdog.args(match leftovers {
            Leftovers::Await => None,
            Leftovers::Stop => Some(format!("--stop-leftovers={}", grace.as_micros())),
            Leftovers::Detach => Some("--close".to_owned()),
        });
        watchdog.args(briefing.marks.iter().map(|mark| format!("--holds={mark}")));
        // An enclosing run's token or period must not pass for this one's.
        for (variable, _) in env::vars_os().filter(|(it, _)| variables::describes_a_grant(it)) {
            watchdog.env_remove(variable);
        }
        watchdog.arg("--").args(command).env_remove(store::VARIABLE).envs(briefing.variables);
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

    /// Does not wait: a watchdog that has left hundreds of orders unread does not do its work. One that is not
    /// there any more is noticed by [`note`](Self::note).
    pub(super) fn order(&mut self, order: Order) {
        if write(&self.control, &order.encode()) == Err(Errno::EAGAIN) {
            self.kill();
        }
    }

    /// What the watchdog has to say next; `None` if it is gone. Cancel-safe.
    pub(super) async fn note(&mut self) -> Option<Note> {
        while self.leader.len() < wire::LEADER_SIZE {
            self.leader.push(self.control.read_u8().await.ok()?);
        }
        Note::decode(self.control.read_u8().await.ok()?)
    }

    /// Kills a watchdog that does not do its work.
    pub(super) fn kill(&mut self) {
        // An error means that it is gone.
        let _gone = self.watchdog.kill();
    }

    /// After the last note: blocks until the watchdog and all that it had started are gone. Tenure's
    /// thread renews the lease meanwhile, and the process limit may not allow another thread.
    pub(super) fn finish(self, done: bool) -> io::Result<End> {
        let Self { mut watchdog, orphans, leader, terminal, control } = self;
        drop(control);
        if done && let Some(code) = watchdog.wait()?.code() {
            return Ok(End::Exited(u8::try_from(code).unwrap_or(u8::MAX)));
        }
        watchdog.kill()?;
        watchdog.wait()?;
        orphans.kill(wire::decode_leader(&leader))?;
        if let Some(terminal) = terminal {
            let _background = terminal.reclaim();
        }
        Ok(End::WatchdogDied)
    }
}

/// Has `fd` survive an exec, under this number. Only the watchdog is started while it is open.
fn inherited(fd: &impl AsFd) -> io::Result<String> {
    let fd = fd.as_fd();
    fcntl(fd, FcntlArg::F_SETFD(FdFlag::empty()))?;
    Ok(fd.as_raw_fd().to_string())
}
