//! A server process that a test starts, kills, suspends and restarts.

use std::{
    collections::BTreeSet,
    fmt, fs,
    fs::File,
    hash::{BuildHasher as _, RandomState},
    io::ErrorKind,
    net::{Ipv4Addr, TcpListener},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::{Mutex, PoisonError},
    thread::sleep,
    time::Duration,
};

use anyhow::{Context as _, Result, bail, ensure};
use tempfile::TempDir;

use crate::{
    family::Family,
    system::{self, Signal},
    until::until,
    watchdog::Watchdog,
};

/// How often to check whether a starting server is ready, and the pause between checks. No server
/// needs two minutes, but the machine may be busy.
const POLLS: usize = 6_000;
const PAUSE: Duration = Duration::from_millis(20);

/// How often to try to start a server. Another process may take a free port before the server does.
const ATTEMPTS: usize = 5;

/// The ports to choose from. They are below Linux's ephemeral range, so that no client takes a
/// server's port during a restart.
const FIRST_PORT: u64 = 15_000;
const PORT_COUNT: u64 = 17_000;

/// A running server. Dropping it stops the process and removes its folder.
pub struct Server {
    name: &'static str,
    end: Signal,
    shutdown: Signal,
    run: Run,
    place: Place,
    process: Child,
    watchdog: Watchdog,
    folder: TempDir,
}

/// Starts the process and waits until it is ready. Returns `None` if it exits first.
type Run = Box<dyn Fn(&Place) -> Result<Option<Child>> + Send + Sync>;

/// A server's folder and ports.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Place {
    /// The temporary folder for its data and its log.
    pub folder: PathBuf,
    /// The port for clients.
    pub port: u16,
    /// A second port, usually for the other members of a cluster.
    pub peer_port: u16,
}

/// How to run one kind of server.
pub(crate) trait Recipe: Send + Sync + 'static {
    /// The server's name in messages.
    const NAME: &'static str;

    /// The signal that stops it quickly and leaves nothing behind outside its folder.
    const END: Signal = Signal::KILL;

    /// The signal that asks it to shut down cleanly.
    const SHUTDOWN: Signal = Signal::TERM;

    /// Prepares the folder before the first start.
    fn prepare(&self, _place: &Place) -> Result<()> {
        Ok(())
    }

    /// Returns the command that runs the server.
    fn command(&self, place: &Place) -> Command;

    /// Returns whether the server is ready. `log` is its standard output and error since it
    /// started.
    fn is_ready(&self, place: &Place, log: &str) -> bool;
}

impl Server {
    /// Starts a server, and waits until it is ready.
    pub(crate) fn start<R: Recipe>(recipe: R) -> Result<Self> {
        ensure!(cfg!(unix), "cannot start {}: the test servers need Unix", R::NAME);
        for _ in 0..ATTEMPTS {
            let folder = folder()?;
            let [port, peer_port] = free_ports()?;
            let place = Place { folder: folder.path().to_path_buf(), port, peer_port };
            recipe.prepare(&place).with_context(|| format!("cannot prepare {}", R::NAME))?;

            if let Some(process) = run(&recipe, &place)? {
                let watchdog = Watchdog::of(&process, R::END, folder.path())?;
                return Ok(Self {
                    name: R::NAME,
                    end: R::END,
                    shutdown: R::SHUTDOWN,
                    run: Box::new(move |place: &Place| run(&recipe, place)),
                    place,
                    process,
                    watchdog,
                    folder,
                });
            }
        }
        bail!("{} ended before it served, {ATTEMPTS} times", R::NAME)
    }

    /// Returns the port for clients.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.place.port
    }

    /// Returns the second port, which is for cluster peers, TLS or administration.
    #[must_use]
    pub fn peer_port(&self) -> u16 {
        self.place.peer_port
    }

    /// Returns the server's temporary folder.
    #[must_use]
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Returns the server's process ID.
    #[must_use]
    pub fn pid(&self) -> u32 {
        self.process.id()
    }

    /// Kills the server and its descendants (SIGKILL), and waits until they have exited.
    pub fn kill(&mut self) {
        self.stop_with(Signal::KILL);
    }

    /// Shuts the server down cleanly, as a service manager does, and waits until it has exited.
    ///
    /// # Errors
    ///
    /// The server has already exited, or does not exit.
    pub fn shut_down(&mut self) -> Result<()> {
        ensure!(self.process.try_wait()?.is_none(), "{} has already ended", self.name);
        system::signal(self.process.id(), self.shutdown)?;
        until("the server has shut down", || Ok(self.process.try_wait()?.is_some()))
    }

    /// Kills the server if it is running, and starts it again with the same folder and ports.
    ///
    /// # Errors
    ///
    /// The server does not become ready.
    pub fn restart(&mut self) -> Result<()> {
        self.kill();
        let restarted = (self.run)(&self.place)?;
        self.process = restarted.with_context(|| format!("{} does not restart", self.name))?;
        self.watchdog = Watchdog::of(&self.process, self.end, self.folder.path())?;
        Ok(())
    }

    /// Suspends the server and its descendants (SIGSTOP).
    pub fn freeze(&self) {
        Family::of(self.process.id()).suspend();
    }

    /// Resumes the server after `freeze`.
    pub fn thaw(&self) {
        Family::of(self.process.id()).signal(Signal::CONT);
    }

    fn stop_with(&mut self, signal: Signal) {
        // Once a process has been reaped, its ID may belong to another.
        if matches!(self.process.try_wait(), Ok(None)) {
            let family = Family::of(self.process.id());
            family.signal(signal);
            // A suspended process handles no signal except SIGKILL.
            family.signal(Signal::CONT);

            // A child of Pgpool-II can deadlock while it exits, and its parent then waits for it.
            let has_ended = || Ok(self.process.try_wait()?.is_some());
            if until("the server has ended", has_ended).is_err() {
                Family::of(self.process.id()).signal(Signal::KILL);
            }
            let _ = self.process.wait();
            family.wait();
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop_with(self.end);
    }
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server")
            .field("name", &self.name)
            .field("place", &self.place)
            .finish_non_exhaustive()
    }
}

/// Creates a server's folder, in memory if there is room. Lock servers sync each write, so on a
/// disk they would wait for the machine's other I/O.
fn folder() -> Result<TempDir> {
    const MEMORY: &str = "/dev/shm";
    const MIN_FREE_BYTES: u64 = 4 << 30;
    let mut folder = tempfile::Builder::new();
    folder.prefix("tenure-test-");
    let has_room = system::free_bytes(MEMORY).is_ok_and(|free| free >= MIN_FREE_BYTES);
    Ok(if has_room { folder.tempdir_in(MEMORY)? } else { folder.tempdir()? })
}

/// Returns `N` different ports that are free now.
///
/// None was chosen recently, because the client of a killed server must not reach another test's.
pub(crate) fn free_ports<const N: usize>() -> Result<[u16; N]> {
    static CHOSEN: Mutex<BTreeSet<u16>> = Mutex::new(BTreeSet::new());
    let mut chosen = CHOSEN.lock().unwrap_or_else(PoisonError::into_inner);
    if chosen.len() as u64 > PORT_COUNT / 2 {
        chosen.clear();
    }

    let mut ports = [0; N];
    for port in &mut ports {
        loop {
            let random = RandomState::new().hash_one(());
            *port = u16::try_from(FIRST_PORT + random % PORT_COUNT)?;
            match TcpListener::bind((Ipv4Addr::LOCALHOST, *port)) {
                Ok(_) if chosen.insert(*port) => break,
                Err(error) if error.kind() != ErrorKind::AddrInUse => return Err(error.into()),
                _ => {}
            }
        }
    }
    Ok(ports)
}

/// Starts the process and waits until it is ready. Returns `None` if it exits first.
fn run<R: Recipe>(recipe: &R, place: &Place) -> Result<Option<Child>> {
    let log_file = place.folder.join("test.log");
    let output = File::create(&log_file)?;
    let mut command = recipe.command(place);
    command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output);
    let mut process =
        command.spawn().with_context(|| format!("cannot start {}: {command:?}", R::NAME))?;

    for _ in 0..POLLS {
        let log = String::from_utf8_lossy(&fs::read(&log_file)?).into_owned();
        if recipe.is_ready(place, &log) {
            return Ok(Some(process));
        }
        if process.try_wait()?.is_some() {
            eprintln!("{} ended:\n{log}", R::NAME);
            return Ok(None);
        }
        sleep(PAUSE);
    }

    Family::of(process.id()).signal(Signal::KILL);
    process.wait()?;
    let log = fs::read(&log_file)?;
    bail!("{} does not serve:\n{}", R::NAME, String::from_utf8_lossy(&log));
}
