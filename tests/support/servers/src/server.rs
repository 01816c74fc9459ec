use std::{
    fmt, fs,
    fs::File,
    hash::{BuildHasher as _, RandomState},
    io::ErrorKind,
    net::{Ipv4Addr, TcpListener},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread::sleep,
    time::Duration,
};

use anyhow::{Context as _, Result, bail, ensure};
use tempfile::TempDir;

use crate::{
    family::Family,
    heir::Heir,
    system::{self, Signal},
    until::until,
};

/// How often to look whether a server serves, and the pause between. Two minutes are far more than
/// any needs, but the machine may be busy.
const LOOKS: usize = 6_000;
const PAUSE: Duration = Duration::from_millis(20);

/// Between the choice of a free port and its use another process may take it.
const ATTEMPTS: usize = 5;

/// A server of our own. Dropped, it ends and its folder goes.
pub struct Server {
    name: &'static str,
    end: Signal,
    shutdown: Signal,
    run: Run,
    place: Place,
    process: Child,
    heir: Heir,
    folder: TempDir,
}

/// Runs it until it serves; `None` if it ended before.
type Run = Box<dyn Fn(&Place) -> Result<Option<Child>> + Send + Sync>;

/// Where a server lives.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Place {
    /// Its folder.
    pub folder: PathBuf,
    /// Where it serves its clients.
    pub port: u16,
    /// For its own kind, where it needs one.
    pub peer_port: u16,
}

/// How a kind of server is run.
pub(crate) trait Recipe: Send + Sync + 'static {
    /// Its name, for people.
    const NAME: &'static str;

    /// What ends it quickly and leaves nothing behind outside its folder.
    const END: Signal = Signal::KILL;

    /// What asks it to shut down cleanly.
    const SHUTDOWN: Signal = Signal::TERM;

    /// Prepares the folder, once.
    fn prepare(&self, _place: &Place) -> Result<()> {
        Ok(())
    }

    /// What to run.
    fn command(&self, place: &Place) -> Command;

    /// Whether it serves, by what it wrote to its standard output and error since it started.
    fn serves(&self, place: &Place, said: &str) -> bool;
}

impl Server {
    /// Starts one, and returns when it serves.
    pub(crate) fn start<R: Recipe>(recipe: R) -> Result<Self> {
        ensure!(cfg!(unix), "cannot start {}: the test servers need Unix", R::NAME);
        for _ in 0..ATTEMPTS {
            let folder = folder()?;
            let [port, peer_port] = free_ports()?;
            let place = Place { folder: folder.path().to_path_buf(), port, peer_port };
            recipe.prepare(&place).with_context(|| format!("cannot prepare {}", R::NAME))?;
            if let Some(process) = run(&recipe, &place)? {
                let heir = Heir::of(&process, R::END, folder.path())?;
                let run = Box::new(move |place: &Place| run(&recipe, place));
                let (name, end, shutdown) = (R::NAME, R::END, R::SHUTDOWN);
                return Ok(Self { name, end, shutdown, run, place, process, heir, folder });
            }
        }
        bail!("{} ended before it served, {ATTEMPTS} times", R::NAME)
    }

    /// Where it serves.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.place.port
    }

    /// Where it serves its own kind, or what else its kind has a second port for.
    #[must_use]
    pub fn peer_port(&self) -> u16 {
        self.place.peer_port
    }

    /// Its folder.
    #[must_use]
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Its process.
    #[must_use]
    pub fn pid(&self) -> u32 {
        self.process.id()
    }

    /// Kills it and all that it started (SIGKILL), and waits until it is gone.
    pub fn kill(&mut self) {
        self.end_by(Signal::KILL);
    }

    /// Shuts it down cleanly, as a service manager does, and waits until it is gone.
    ///
    /// # Errors
    ///
    /// It has already ended, or does not end.
    pub fn shut_down(&mut self) -> Result<()> {
        ensure!(self.process.try_wait()?.is_none(), "{} has already ended", self.name);
        system::signal(self.process.id(), self.shutdown)?;
        until("the server has shut down", || Ok(self.process.try_wait()?.is_some()))
    }

    /// Kills it if it still runs, and starts it again in its folder, on its port.
    ///
    /// # Errors
    ///
    /// It does not serve.
    pub fn restart(&mut self) -> Result<()> {
        self.kill();
        let again = (self.run)(&self.place)?;
        self.process = again.with_context(|| format!("{} does not restart", self.name))?;
        self.heir = Heir::of(&self.process, self.end, self.folder.path())?;
        Ok(())
    }

    /// Stops it and all that it started where they are (SIGSTOP).
    pub fn freeze(&self) {
        Family::of(self.process.id()).suspend();
    }

    /// Lets it go on after `freeze`.
    pub fn thaw(&self) {
        Family::of(self.process.id()).signal(Signal::CONT);
    }

    fn end_by(&mut self, signal: Signal) {
        // The number of a process that was waited for may be another's by now.
        if matches!(self.process.try_wait(), Ok(None)) {
            let family = Family::of(self.process.id());
            family.signal(signal);
            // One that stands still takes no signal but SIGKILL.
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
        self.end_by(self.end);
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

/// In memory, if there is room. Servers of locks sync each write, and would wait for whatever else the
/// machine does to its disk.
fn folder() -> Result<TempDir> {
    const MEMORY: &str = "/dev/shm";
    const ROOM: u64 = 4 << 30;
    let mut folder = tempfile::Builder::new();
    folder.prefix("tenure-test-");
    let roomy = system::free_bytes(MEMORY).is_ok_and(|free| free >= ROOM);
    Ok(if roomy { folder.tempdir_in(MEMORY)? } else { folder.tempdir()? })
}

/// Ports that nobody uses. They are below those that Linux gives to clients, one of which could else take a
/// server's while that restarts.
pub(crate) fn free_ports<const N: usize>() -> Result<[u16; N]> {
    let mut ports = [0; N];
    let mut held = Vec::new();
    for port in &mut ports {
        held.push(loop {
            *port = u16::try_from(15_000 + RandomState::new().hash_one(()) % 17_000)?;
            match TcpListener::bind((Ipv4Addr::LOCALHOST, *port)) {
                Err(error) if error.kind() == ErrorKind::AddrInUse => {}
                bound => break bound?,
            }
        });
    }
    Ok(ports)
}

fn run<R: Recipe>(recipe: &R, place: &Place) -> Result<Option<Child>> {
    let log = place.folder.join("test.log");
    let output = File::create(&log)?;
    let mut command = recipe.command(place);
    command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output);
    let mut process =
        command.spawn().with_context(|| format!("cannot start {}: {command:?}", R::NAME))?;
    for _ in 0..LOOKS {
        let said = String::from_utf8_lossy(&fs::read(&log)?).into_owned();
        if recipe.serves(place, &said) {
            return Ok(Some(process));
        }
        if process.try_wait()?.is_some() {
            eprintln!("{} ended:\n{said}", R::NAME);
            return Ok(None);
        }
        sleep(PAUSE);
    }
    Family::of(process.id()).signal(Signal::KILL);
    process.wait()?;
    let said = fs::read(&log)?;
    bail!("{} does not serve:\n{}", R::NAME, String::from_utf8_lossy(&said));
}
