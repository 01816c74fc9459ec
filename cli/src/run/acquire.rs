//! `tenure acquire`: waits like `tenure run`, and prints a ticket in place of running a command.

use std::{
    fs::File,
    io::{self, Write as _, stdout},
    os::fd::AsFd as _,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use nix::libc;
use tenure::{Store, Ticket, ticket};

use super::{holder::Holder, request::Request};
use crate::{
    args,
    duration::typed,
    exit::{self, Failure},
    ticket::{MAY_STAY_TAKEN, retrying},
};

const DEFAULT_TTL: Duration = Duration::from_secs(30);

static STDOUT_WAS_CLOSED: AtomicBool = AtomicBool::new(false);

/// Runs before Rust's runtime replaces a closed standard output with /dev/null.
#[used]
#[cfg_attr(target_vendor = "apple", unsafe(link_section = "__DATA,__mod_init_func"))]
#[cfg_attr(not(target_vendor = "apple"), unsafe(link_section = ".init_array"))]
static CHECK_STDOUT: extern "C" fn() = {
    extern "C" fn check() {
        // SAFETY: it only reads the flags of a descriptor, which need not be open.
        let is_closed = unsafe { libc::fcntl(libc::STDOUT_FILENO, libc::F_GETFD) } < 0;
        STDOUT_WAS_CLOSED.store(is_closed, Ordering::Relaxed);
    }
    check
};

/// Acquires the lock and leaves it taken. Returns the exit code.
pub(crate) async fn main(args: args::Acquire) -> Result<u8, Failure> {
    let args::Acquire { name, store, ttl, drift_ppm, timeouts, label, json, quiet, waiting } = args;
    let lease = args::Lease {
        store,
        ttl: ttl.unwrap_or(DEFAULT_TTL),
        grace: None,
        drift_ppm,
        timeouts,
        label,
        json,
        quiet,
    };
    let request =
        Request { wait: waiting.limit(), for_ticket: true, ..Request::exclusive(lease, name) };
    Holder::run(request, Ok(()), async |holder, ()| {
        let store = holder.lock().store().clone();
        if store.tickets().is_none() {
            return Err(Failure::unsupported(
                "this store does not support tickets: use `tenure run`, or give --store for Redis \
                 (not RedLock), SQLite, or the lease table of PostgreSQL, MySQL or SQL Server",
            ));
        }
        let guard = match holder.acquire(&holder.request()?, waiting.conflict_exit_code).await? {
            Ok((guard, _)) => guard,
            Err(code) => return Ok(code),
        };
        let ticket = match guard.detach_in_place().await {
            Ok(ticket) => ticket,
            Err(error) => {
                holder.release(guard.remaining(), || guard.release()).await;
                return Err(exit::of_ticket(&error));
            }
        };
        if ttl.is_none() {
            holder.report().advice(&format!(
                "warning: without --ttl, the lock ends after {}, and nothing renews it: give a --ttl \
                 that covers the work, or run `tenure extend` in time",
                typed(DEFAULT_TTL)
            ));
        }
        let Err(error) = print(&ticket) else { return Ok(0) };
        let release = async |retries| {
            let released = ticket::release_with(&store, &ticket, retries).await;
            released.map_err(|it| Failure::unavailable(format_args!("{MAY_STAY_TAKEN}: {it}")))
        };
        let warn = |text: &str| holder.report().hazard(text);
        let outcome = match retrying(timeouts, MAY_STAY_TAKEN, warn, release).await {
            Ok(_) => "the lock was released".to_owned(),
            Err(failure) => failure.text,
        };
        Err(Failure::system(format_args!("cannot print the ticket: {error}; {outcome}")))
    })
    .await
}

/// Writes through a descriptor of its own, because `Stdout` ignores one that is not open for writing.
fn print(ticket: &Ticket) -> io::Result<()> {
    if STDOUT_WAS_CLOSED.load(Ordering::Relaxed) {
        return Err(io::Error::from_raw_os_error(libc::EBADF));
    }
    let mut output = File::from(stdout().as_fd().try_clone_to_owned()?);
    output.write_all(format!("{}\n", ticket.expose()).as_bytes())
}
