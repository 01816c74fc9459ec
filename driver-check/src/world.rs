//! Runs one scenario's server and copies of the program, and passes their events to the judge.
//!
//! A *copy* is one instance of the tested program, which is restarted whenever it exits. Each copy
//! reaches Redis through a proxy of its own. A scenario advances in *ticks*: the proxies run
//! briefly, and then everything new that the copies have done is judged.

use std::{ffi::OsString, io, time::Duration};

use tenure_proxy::Proxy;
use tokio::{
    runtime::{Builder, Runtime},
    time::{Instant, sleep},
};

use crate::{
    event::{Millis, ProcessId},
    failure::{Failure, Mistake, Outcome},
    history::History,
    instance::Instance,
    judge::Judge,
    server::Server,
};

/// About how long a tick takes on an idle machine. Tokio adds up to a millisecond to a sleep.
const TICK: Millis = 4;
const RESTART_DELAY: Millis = 300;
/// How long a copy may take to open its first connection.
const START_LIMIT: Millis = 60_000;

#[derive(Clone, Copy)]
pub(crate) struct Settings<'a> {
    pub(crate) program: &'a [OsString],
    pub(crate) seed: u64,
    pub(crate) ttl: Millis,
}

/// The state of one running scenario.
pub(crate) struct World<'a> {
    /// The current process of each copy.
    pub(crate) copies: Vec<Instance>,
    pub(crate) judge: Judge,
    pub(crate) history: History,
    pub(crate) random: fastrand::Rng,
    pub(crate) ttl: Millis,
    /// How many processes have been started.
    pub(crate) started: ProcessId,
    program: &'a [OsString],
    args: String,
    is_cancelled: &'a dyn Fn() -> bool,
    /// Runs the proxies. They make progress only at the start of a tick.
    runtime: Runtime,
    server: Server,
    is_server_stopped: bool,
    origin: Instant,
}

impl<'a> World<'a> {
    pub(crate) fn new(
        settings: Settings<'a>,
        suspect: Mistake,
        is_cancelled: &'a dyn Fn() -> bool,
    ) -> io::Result<Self> {
        Ok(Self {
            copies: Vec::new(),
            judge: Judge::new(settings.ttl, suspect),
            history: History::default(),
            random: fastrand::Rng::with_seed(settings.seed),
            ttl: settings.ttl,
            started: 0,
            program: settings.program,
            args: String::new(),
            is_cancelled,
            runtime: Builder::new_current_thread().enable_all().build()?,
            server: Server::start()?,
            is_server_stopped: false,
            origin: Instant::now(),
        })
    }

    pub(crate) fn now(&self) -> Millis {
        self.origin.elapsed().as_millis().try_into().unwrap_or(Millis::MAX)
    }

    /// Starts `copies` copies of the program, which lock the space-separated `names` and take
    /// `steps` steps of work in a row. Each is started again when it exits.
    pub(crate) fn start(&mut self, copies: usize, steps: u64, names: &str) -> Outcome {
        self.args = format!("{} {steps} {names}", self.ttl);
        self.copies = (0..copies).map(|_| self.spawn()).collect::<io::Result<_>>()?;
        Ok(())
    }

    /// Notes in the history that the check does `action` to a copy. Returns the copy, so that the
    /// caller can do it.
    pub(crate) fn act(&mut self, action: &str, copy: usize) -> &mut Instance {
        self.history.note(self.now(), &format!("{action} process {}", self.copies[copy].id));
        &mut self.copies[copy]
    }

    pub(crate) fn redis(&mut self, command: &str) -> Outcome {
        self.history.note(self.now(), &format!("runs {command}"));
        Ok(self.server.run(command)?)
    }

    /// Stops or restarts the server, as the copies see it. It keeps its data, and loses its
    /// scripts.
    pub(crate) fn set_server_stopped(&mut self, stopped: bool) -> Outcome {
        self.history
            .note(self.now(), if stopped { "stops the server" } else { "restarts the server" });
        self.is_server_stopped = stopped;
        for copy in &mut self.copies {
            copy.proxy.close_port(stopped);
        }
        // The ports close first, so that no new connection survives.
        self.tick()?;
        if stopped {
            for copy in &mut self.copies {
                copy.cut();
            }
            self.server.run("SCRIPT FLUSH")?;
        }
        Ok(())
    }

    pub(crate) fn run_for(&mut self, time: Millis) -> Outcome {
        let end = self.now() + time;
        while self.now() < end {
            self.tick()?;
        }
        Ok(())
    }

    /// Runs until `condition` holds, and returns false if ten TTLs pass first. Time is counted in
    /// ticks, so the limit grows on a slow machine. A program's start has a separate limit.
    pub(crate) fn run_until(&mut self, condition: impl Fn(&Self) -> bool) -> Outcome<bool> {
        let mut starting = 0;
        let mut running = 0;
        while !condition(self) {
            if starting > START_LIMIT || running > 10 * self.ttl {
                return Ok(false);
            }
            self.tick()?;
            if self.copies.iter().any(Instance::is_starting) {
                starting += TICK;
            } else {
                running += TICK;
            }
        }
        Ok(true)
    }

    /// Like [`run_until`](Self::run_until), but a timeout fails the program.
    pub(crate) fn wait_for(&mut self, what: &str, condition: impl Fn(&Self) -> bool) -> Outcome {
        let start = self.now();
        if self.run_until(condition)? {
            return Ok(());
        }
        let seconds = (self.now() - start) / 1_000;
        Mistake::NoRecovery.found(format!("no progress: waited {seconds} s for {what}"))
    }

    /// Runs the proxies briefly, judges each copy's new events, and restarts copies that have
    /// exited.
    pub(crate) fn tick(&mut self) -> Outcome {
        if (self.is_cancelled)() {
            return Err(Failure::Cancelled);
        }
        self.runtime.block_on(async { sleep(Duration::from_millis(TICK - 1)).await });

        for copy in 0..self.copies.len() {
            let before = self.now();
            let events = self.copies[copy].poll(before)?;
            let after = self.now();
            let process = self.copies[copy].id;
            for event in events {
                self.history.record(before, process, &event);
                self.judge.observe(after, process, event)?;
            }
            if self.copies[copy].exited.is_some_and(|at| at + RESTART_DELAY < before) {
                self.copies[copy] = self.spawn()?;
            }
        }
        Ok(())
    }

    fn spawn(&mut self) -> io::Result<Instance> {
        let proxy = self.runtime.block_on(Proxy::start(self.server.port))?;
        proxy.close_port(self.is_server_stopped);
        self.started += 1;
        let note = format!("starts process {} with {} {}", self.started, proxy.port(), self.args);
        self.history.note(self.now(), &note);
        Instance::start(self.started, proxy, self.program, &self.args)
    }
}
