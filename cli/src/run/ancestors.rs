//! Finds out whether a lock is held by the caller's own process tree.
//!
//! A run keeps its locks until every descendant of its command has ended, so a descendant that waits
//! for one of them would wait forever. The watchdog is an ancestor of them all, and lists the locks in
//! its command line. An environment variable would not do: it is lost through `sudo` and `env -i`, and
//! leaks to unrelated processes through `at` or a terminal multiplexer.

use std::{
    ffi::OsString,
    fs, iter,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
};

use nix::{
    libc,
    sys::{prctl, signal::Signal},
    unistd::{Pid, getppid},
};
use tenure::{Access, Store};

use super::{descendants::parent_of, grant::Tokens, target::Target};
use crate::{
    args::WATCHDOG,
    holders::Holders,
    state::digest,
    store::{self, Address},
};

/// More ancestors than any real process has.
const MAX_DEPTH: usize = 1_000;

/// Why a wait depends on the caller itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// An enclosing run holds the lock until the caller has ended.
    EnclosingRun(Pid),
    /// An enclosing run is a reader, and a writer that waits for it holds off the caller.
    WaitingWriter(Pid),
    /// The caller has inherited a descriptor that holds the lock's file.
    Descriptor(i32),
    /// An enclosing run holds the lock, but the wait may still end.
    Possible(Pid),
}

/// A store, as far as it can be recognised again by another process.
pub(super) struct Place {
    key: String,
    folder: Option<PathBuf>,
}

/// The watchdog of an enclosing run.
struct Watchdog {
    /// The `tenure` that holds the locks.
    holder: Pid,
    /// Whether it keeps the locks until the caller has ended.
    waits: bool,
    marks: Vec<String>,
}

impl Place {
    pub(super) fn of(address: &Address, store: &dyn Store) -> Self {
        // A folder's scope is its real path, however it was spelled.
        let identity = address.identity().filter(|_| !address.is_folder()).unwrap_or_default();
        let key = digest(identity.as_bytes(), store.scope().unwrap_or_default().as_bytes());
        Self { key, folder: address.folder().map(Path::to_owned) }
    }

    /// Describes a granted lock for the watchdog's command line, as `STORE:NAME:MODE`.
    pub(super) fn mark(&self, target: &Target, tokens: &Tokens) -> String {
        let mode = match (tokens.slot, tokens.read_token) {
            (Some(slot), Some(_)) => format!("s{slot}"),
            (Some(slot), None) => slot.to_string(),
            (None, Some(_)) => "s".to_owned(),
            (None, None) => "x".to_owned(),
        };
        format!("{}:{}:{mode}", self.key, name_key(target))
    }

    /// Checks a lock that the store has refused, and whose `holders` it has named. `again` says that
    /// the caller has been kept out since an earlier check.
    pub(super) fn obstacle(
        &self,
        target: &Target,
        holders: &Holders,
        again: bool,
    ) -> Option<Obstacle> {
        if let Some(descriptor) = self.inherited_descriptor(target, holders) {
            return Some(Obstacle::Descriptor(descriptor));
        }
        let (name, host) = (name_key(target), store::host_name());
        let (mut possible, mut slots) = (None, Vec::new());
        for Watchdog { holder, waits, marks } in watchdogs() {
            // This also recognises a store whose address is spelled differently.
            let is_named =
                holders.all.iter().any(|it| it.is(&host, holder.as_raw().cast_unsigned()));
            let mode = marks.iter().find_map(|mark| {
                let (key, rest) = mark.split_once(':')?;
                rest.strip_prefix(&name)?.strip_prefix(':').filter(|_| is_named || key == self.key)
            });
            let Some(mode) = mode else { continue };
            slots.extend(mode.trim_start_matches('s').parse::<u32>().ok().filter(|_| waits));
            let conflicts = match target.access {
                Access::Shared => mode == "x",
                Access::Permit { limit, .. } => {
                    (mode == "x" && target.lock.store().shared().is_some())
                        || (0..limit).all(|slot| slots.contains(&slot))
                }
                Access::Exclusive | Access::Writer | _ => mode.starts_with(['x', 's']),
            };
            if conflicts && waits {
                return Some(Obstacle::EnclosingRun(holder));
            }
            // Hardly anything else keeps a reader out for long, even if the store shows no writer.
            let is_held_off =
                holders.waiting_writer.is_some() || (again && target.access == Access::Shared);
            if is_held_off && mode.starts_with('s') && waits {
                return Some(Obstacle::WaitingWriter(holder));
            }
            possible = Some(Obstacle::Possible(holder));
        }
        possible
    }

    /// Finds the descriptor that `flock FOLDER/NAME.lock tenure run NAME` has passed on.
    fn inherited_descriptor(&self, target: &Target, holders: &Holders) -> Option<i32> {
        let mut file = OsString::from(&target.name);
        file.push(".lock");
        let file = self.folder.as_ref()?.canonicalize().ok()?.join(file);
        fs::read_dir("/proc/self/fd").ok()?.flatten().find_map(|entry| {
            fs::read_link(entry.path()).ok().filter(|path| *path == file)?;
            let descriptor = entry.file_name().to_str()?.parse().ok()?;
            let info = fs::read_to_string(format!("/proc/self/fdinfo/{descriptor}")).ok()?;
            let field = |name| info.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
            let inherited = i32::from_str_radix(field("flags:")?, 8).ok()? & libc::O_CLOEXEC == 0;
            let lock = field("lock:").filter(|lock| lock.contains("FLOCK"))?;
            let conflicts = lock.contains("WRITE")
                || target.access == Access::Exclusive
                || holders.waiting_writer.is_some();
            (inherited && conflicts).then_some(descriptor)
        })
    }
}

fn name_key(target: &Target) -> String {
    digest(b"", target.name.as_bytes())
}

fn watchdogs() -> impl Iterator<Item = Watchdog> {
    let ancestors = iter::successors(Some(getppid()), |&pid| parent_of(pid));
    ancestors.take(MAX_DEPTH).filter_map(|pid| {
        let line = fs::read(format!("/proc/{pid}/cmdline")).ok()?;
        let mut words = line.split(|&byte| byte == 0).map(String::from_utf8_lossy);
        words.next().filter(|program| program == WATCHDOG)?;
        let options: Vec<_> = words.take_while(|word| word != "--").collect();
        // With `--close` it waits only for the command itself, which alone has a parent-death signal.
        let is_the_command =
            pid == getppid() && prctl::get_pdeathsig() == Ok(Some(Signal::SIGKILL));
        let waits = is_the_command || !options.iter().any(|option| option == "--close");
        let marks = options.iter().filter_map(|option| option.strip_prefix("--holds="));
        Some(Watchdog { holder: parent_of(pid)?, waits, marks: marks.map(str::to_owned).collect() })
    })
}
