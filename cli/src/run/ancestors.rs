//! Finds out whether a lock is held by the caller's own process tree.
//!
//! A run keeps its locks until every descendant of its command has ended, so a descendant that waits
//! for one of them would wait forever. The watchdog is an ancestor of them all, and lists the locks in
//! its command line. An environment variable would not do: it is lost through `sudo` and `env -i`, and
//! leaks to unrelated processes through `at` or a terminal multiplexer.
//!
//! Each lock's entry in that command line is called a *mark*.

use std::{
    ffi::OsString,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
};

use nix::unistd::{Pid, getpid};
use tenure::{Access, Store};

use super::{grant::Tokens, target::Target};
use crate::{
    args::WATCHDOG,
    holders::Holders,
    platform::{self, Process},
    state::digest,
    store::{self, Address},
};

/// Why a wait depends on the caller itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// An enclosing run holds the lock until the caller has ended.
    EnclosingRun(Pid),
    /// An enclosing run is a reader, and a writer that waits for it keeps the caller out.
    WaitingWriter(Pid),
    /// The caller has inherited a descriptor that holds the lock's file.
    Descriptor(i32),
    /// An enclosing run holds the lock, but the wait may still end.
    Possible(Pid),
}

/// Identifies a store, so that another process can recognise it.
pub(super) struct StoreIdentity {
    key: String,
    folder: Option<PathBuf>,
}

/// The watchdog of an enclosing run.
struct Watchdog {
    /// The `tenure` that holds the locks.
    holder: Pid,
    /// Whether it keeps the locks until the caller has ended.
    waits: bool,
    /// The marks of the locks that the run holds.
    marks: Vec<String>,
}

impl StoreIdentity {
    pub(super) fn of(address: &Address, store: &dyn Store) -> Self {
        // A folder's scope is its real path, however it was spelled.
        let identity = if address.is_folder() {
            String::new()
        } else {
            address.identity().unwrap_or_default()
        };
        let key = digest(identity.as_bytes(), store.scope().unwrap_or_default().as_bytes());
        Self { key, folder: address.folder().map(Path::to_owned) }
    }

    /// Describes a granted lock for the watchdog's command line, as `STORE:NAME:MODE`.
    ///
    /// The mode is `x` for an exclusive holder and `s` for a reader. A permit has its slot's
    /// number, after an `s` if it also has a shared hold.
    pub(super) fn mark(&self, target: &Target, tokens: &Tokens) -> String {
        let mode = match (tokens.slot, tokens.read_token) {
            (Some(slot), Some(_)) => format!("s{slot}"),
            (Some(slot), None) => slot.to_string(),
            (None, Some(_)) => "s".to_owned(),
            (None, None) => "x".to_owned(),
        };
        format!("{}:{}:{mode}", self.key, name_key(target))
    }

    /// Checks whether the caller's own process tree blocks a lock that the store has refused.
    /// `is_repeated_check` means that the caller has been kept out since an earlier check.
    pub(super) fn obstacle(
        &self,
        target: &Target,
        holders: &Holders,
        is_repeated_check: bool,
    ) -> Option<Obstacle> {
        if let Some(descriptor) = self.inherited_descriptor(target, holders) {
            return Some(Obstacle::Descriptor(descriptor));
        }

        let name = name_key(target);
        let host = store::host_name();
        let mut possible = None;
        // The slots that enclosing runs keep until the caller has ended.
        let mut slots = Vec::new();
        for Watchdog { holder, waits, marks } in watchdogs() {
            // If the store lists that process as a holder, it is the same store even if its address
            // is spelled differently.
            let is_listed =
                holders.all.iter().any(|it| it.is(&host, holder.as_raw().cast_unsigned()));
            let mode = marks.iter().find_map(|mark| {
                let (key, rest) = mark.split_once(':')?;
                let mode = rest.strip_prefix(&name)?.strip_prefix(':')?;
                (is_listed || key == self.key).then_some(mode)
            });
            let Some(mode) = mode else { continue };
            if waits && let Ok(slot) = mode.trim_start_matches('s').parse::<u32>() {
                slots.push(slot);
            }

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

            // A reader that is refused again is most likely behind a waiting writer, even if the
            // store does not show one.
            let is_held_off = holders.waiting_writer.is_some()
                || (is_repeated_check && target.access == Access::Shared);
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
        let or_shared = target.access == Access::Exclusive || holders.waiting_writer.is_some();
        platform::inherited_flock(&file, or_shared)
    }
}

fn name_key(target: &Target) -> String {
    digest(b"", target.name.as_bytes())
}

/// Returns the watchdogs among this process's ancestors, nearest first.
fn watchdogs() -> Vec<Watchdog> {
    let mut watchdogs = Vec::new();
    let mut child = getpid();
    // `waiter` cannot end before the caller does: first the caller itself, then each enclosing run.
    let mut waiter = getpid();
    for Process { id, parent, arguments } in platform::ancestors() {
        if arguments.first().is_some_and(|program| program == WATCHDOG) {
            let options = || arguments.iter().take_while(|word| *word != "--");
            // With `--close` it waits only for the command itself.
            let is_the_command = child == getpid() && platform::is_the_command();
            let is_followed = platform::is_in_job(waiter, child);
            let waits = is_the_command || (is_followed && !options().any(|it| it == "--close"));
            let marks = options().filter_map(|option| option.strip_prefix("--holds="));
            let marks = marks.map(str::to_owned).collect();
            watchdogs.push(Watchdog { holder: parent, waits, marks });
            if waits {
                waiter = parent;
            }
        }
        child = id;
    }
    watchdogs
}
