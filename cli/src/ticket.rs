//! `tenure extend` and `tenure release`.

use std::{
    env,
    fs::{File, Metadata},
    io::{IsTerminal as _, Read as _, stdin},
    os::{
        fd::AsFd as _,
        unix::{ffi::OsStringExt as _, fs::FileExt as _},
    },
    sync::Arc,
    time::Duration,
};

use serde_json::json;
use tenure::{ConnectError, Store, Ticket, ticket};
use tokio::time::{Instant, sleep};

use crate::{
    args,
    duration::millis,
    exit::{self, Failure},
    output::{json_line, print, say},
    store::{self, Address},
};

const VARIABLE: &str = "TENURE_TICKET";

/// More than the ticket of the longest name.
const MAX_INPUT: u64 = 1 << 20;

const RETRY_FOR: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Extends a lease, and prints the whole seconds that it has left.
pub(crate) async fn extend(args: args::Extend) -> Result<u8, Failure> {
    let (store, ticket) = open(args.ticket).await?;
    let left =
        ticket::extend(&store, &ticket, args.ttl).await.map_err(|it| exit::of_ticket(&it))?;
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
    let (store, ticket) = open(args).await?;
    if ticket::release(&store, &ticket).await.map_err(|it| exit::of_ticket(&it))? {
        return Ok(0);
    }
    let text = format!(
        "the lease on \"{}\" had already ended, so another holder may have overlapped with the work",
        ticket.name()
    );
    Err(Failure::new(exit::LOST, text))
}

async fn open(args: args::WithTicket) -> Result<(Arc<dyn Store>, Ticket), Failure> {
    if !args.operands.is_empty() {
        return Err(Failure::usage(format_args!(
            "every user of this machine can read arguments: pass the ticket in {VARIABLE} or on \
             standard input; to free a lock without its ticket, use `tenure break NAME --token N`"
        )));
    }
    let ticket = read()?;
    let store = connect(&Address::of(args.store)?).await?;
    store::ignored_options(&*store).for_each(say);
    Ok((store, ticket))
}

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

/// Retries for as long as the library retries a ticket's request.
async fn connect(address: &Address) -> Result<Arc<dyn Store>, ConnectError> {
    let started = Instant::now();
    loop {
        match address.connect_existing().await {
            Err(error) if error.is_temporary() && started.elapsed() < RETRY_FOR => {
                sleep(RETRY_PAUSE).await;
            }
            result => return result,
        }
    }
}
