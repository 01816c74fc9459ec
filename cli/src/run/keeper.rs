use std::{
    collections::BTreeSet,
    env,
    ffi::OsString,
    io,
    os::{
        fd::{AsFd, AsRawFd, OwnedFd},
        unix::process::CommandExt,
    },
    process::{Child, Command},
    time::Duration,
};

use nix::{
    errno::Errno,
    fcntl::{FcntlArg, FdFlag, fcntl},
    sys::prctl,
    unistd::{Pid, getpgrp, write},
};
use tokio::{io::AsyncReadExt, net::UnixStream};

use super::{
    descendants,
    terminal::Terminal,
    wire::{Leftovers, Note, Order},
};
use crate::{args::WATCHDOG, store, variables};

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
    /// Children that this process had before it became `tenure`.
    spared: BTreeSet<Pid>,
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
        let spared = descendants::children()?;
        // If the watchdog dies, what it had started becomes ours to kill.
        prctl::set_child_subreaper(true)?;
        let (ours, theirs) = std::os::unix::net::UnixStream::pair()?;
        let mut watchdog = Command::new("/proc/self/exe");
        watchdog.arg0(WATCHDOG).arg("--control").arg(inherited(&theirs)?);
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
        Ok(Self { watchdog, control, spared, terminal: Terminal::of(getpgrp()) })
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
        let mut byte = [0];
        match self.control.read(&mut byte).await {
            Ok(1) => Note::decode(byte[0]),
            Ok(_) | Err(_) => None,
        }
    }

    /// Kills a watchdog that does not do its work.
    pub(super) fn kill(&mut self) {
        // An error means that it is gone.
        let _gone = self.watchdog.kill();
    }

    /// After the last note: blocks until the watchdog and all that it had started are gone. Tenure's
    /// thread renews the lease meanwhile, and the process limit may not allow another thread.
    pub(super) fn finish(self, done: bool) -> io::Result<End> {
        let Self { mut watchdog, spared, terminal, control } = self;
        drop(control);
        if done && let Some(code) = watchdog.wait()?.code() {
            return Ok(End::Exited(u8::try_from(code).unwrap_or(u8::MAX)));
        }
        watchdog.kill()?;
        watchdog.wait()?;
        descendants::kill_all(&spared)?;
        if let Some(terminal) = terminal {
            let _background = terminal.reclaim();
        }
        Ok(End::WatchdogDied)
    }
}

/// Has `fd` survive an exec, under this number. Nothing but the watchdog is ever started.
fn inherited(fd: &impl AsFd) -> io::Result<String> {
    let fd = fd.as_fd();
    fcntl(fd, FcntlArg::F_SETFD(FdFlag::empty()))?;
    Ok(fd.as_raw_fd().to_string())
}
