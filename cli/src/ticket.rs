//! `tenure extend` and `tenure release`.
//!
//! If `TENURE_TICKET` is set, a pipe on standard input is ignored, and a redirected file with
//! another ticket is an error. `--release-timeout` includes the time to connect.

use std::{
    env,
    fs::{File, Metadata},
    future::pending,
    io::{IsTerminal as _, Read as _, stdin},
    os::{
        fd::AsFd as _,
        unix::{ffi::OsStringExt as _, fs::FileExt as _},
    },
    sync::Arc,
};

use serde_json::json;
use tenure::{
    ConnectError, Store, Ticket,
    ticket::{self, Retries},
};
use tokio::{sync::watch, time::timeout};

use crate::{
    args,
    duration::{humanize, millis, typed},
    exit::{self, Failure},
    output::{json_line, print, say},
    store::{self, Address},
};

pub(crate) const MAY_STAY_TAKEN: &str = "the lock may stay taken until its TTL ends";

const VARIABLE: &str = "TENURE_TICKET";

/// The most bytes that are read. The ticket of the longest name is shorter.
const MAX_INPUT: u64 = 1 << 20;

/// Extends a lease, and prints the whole seconds that it has left.
pub(crate) async fn extend(args: args::Extend) -> Result<u8, Failure> {
    let (address, ticket) = parse(&args.ticket)?;
    let extend = async |retries| {
        let store = connect(&address, &retries, args.json).await?;
        let left = ticket::extend_with(&store, &ticket, args.ttl, retries).await;
        left.map_err(|it| exit::of_ticket(&it))
    };
    let left = retrying(args.ticket.timeouts, "the lease may not be extended", say, extend).await?;
    let line = if args.json {
        json_line(&json!({
            "name": String::from_utf8_lossy(ticket.name().as_bytes()),
            "token": ticket.token().get(),
            "remaining_ms": millis(left),
        }))
    } else {
        format!("{}\n", left.as_secs())
    };
    print(line.as_bytes())
}

/// Releases a lease. Exits 70 if it had already ended.
pub(crate) async fn release(args: args::WithTicket) -> Result<u8, Failure> {
    let (address, ticket) = parse(&args)?;
    let release = async |retries| {
        let store = connect(&address, &retries, false).await?;
        ticket::release_with(&store, &ticket, retries).await.map_err(|it| exit::of_ticket(&it))
    };
    if retrying(args.timeouts, MAY_STAY_TAKEN, say, release).await? {
        return Ok(0);
    }
    let text = format!(
        "the lease on \"{}\" had already ended, so another holder may have overlapped with the work",
        ticket.name().excerpt()
    );
    Err(Failure::new(exit::LOST, text))
}

/// Runs `work` for at most `--release-timeout`, and passes its first failure to `warn`. `consequence`
/// says what it means to give up.
pub(crate) async fn retrying<T>(
    args::Timeouts { attempt_timeout, release_timeout: limit }: args::Timeouts,
    consequence: &str,
    warn: impl FnOnce(&str),
    work: impl AsyncFnOnce(Retries) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let (failures, mut last) = watch::channel("the store did not answer".to_owned());
    let retries = Retries { limit: Some(limit), attempt_timeout, failures: Some(failures) };

    // This future warns about the first failure, and then waits until the timeout cancels it.
    let report = async {
        if last.changed().await.is_ok() {
            let text = format!("{}; retrying for up to {}", *last.borrow(), humanize(limit));
            warn(&text);
        }
        pending::<()>().await;
    };
    tokio::select! {
        biased;
        _ = timeout(limit, report) => {}
        result = work(retries) => return result,
    }

    let cause = last.borrow().clone();
    let limit = typed(limit);
    let text = format!("{cause}; gave up after --release-timeout {limit}, so {consequence}");
    Err(Failure::unavailable(text))
}

fn parse(args: &args::WithTicket) -> Result<(Address, Ticket), Failure> {
    if !args.operands.is_empty() {
        return Err(Failure::usage(format_args!(
            "every user of this machine can read arguments: pass the ticket in {VARIABLE} or on \
             standard input; to free a lock without its ticket, use `tenure break NAME --token N`"
        )));
    }
    let ticket = read()?;
    Ok((Address::of(args.store.clone())?, ticket))
}

async fn connect(
    address: &Address,
    retries: &Retries,
    json: bool,
) -> Result<Arc<dyn Store>, Failure> {
    let store = retries.repeat(|| address.connect_existing(), ConnectError::is_temporary).await?;
    store::warnings::show(&*store, address, json);
    Ok(store)
}

/// Reads the ticket from [`VARIABLE`], or else from standard input.
fn read() -> Result<Ticket, Failure> {
    let mut text = Vec::new();
    let variable = env::var_os(VARIABLE);
    let source = if variable.is_some() { VARIABLE } else { "standard input" };
    if let Some(value) = variable {
        text = value.into_vec();
    } else if !stdin().is_terminal() {
        let read = stdin().take(MAX_INPUT).read_to_end(&mut text);
        read.map_err(|error| Failure::system(format_args!("cannot read {source}: {error}")))?;
    }
    if text.trim_ascii().is_empty() {
        return Err(Failure::usage(format_args!(
            "{source} has no ticket: put the output of `tenure acquire` into {VARIABLE}, or leave \
             that unset and pipe it to standard input"
        )));
    }
    let ticket =
        Ticket::parse(text).map_err(|error| Failure::usage(format_args!("{source}: {error}")))?;
    if source == VARIABLE && redirected().is_some_and(|other| other.expose() != ticket.expose()) {
        return Err(Failure::usage(format_args!(
            "{VARIABLE} and standard input have different tickets: unset the variable, or remove \
             the redirection"
        )));
    }
    Ok(ticket)
}

/// Returns the ticket in the file that standard input comes from. It consumes no input, which may be
/// meant for the rest of a script. A pipe cannot be read in that way.
fn redirected() -> Option<Ticket> {
    let file = File::from(stdin().as_fd().try_clone_to_owned().ok()?);
    let size = file.metadata().ok().filter(Metadata::is_file)?.len().min(MAX_INPUT);
    let mut text = vec![0; usize::try_from(size).ok()?];
    file.read_exact_at(&mut text, 0).ok()?;
    Ticket::parse(text).ok()
}
