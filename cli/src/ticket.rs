//! `tenure extend` and `tenure release`.

use std::{
    env,
    io::{IsTerminal as _, Read as _, stdin},
    os::unix::ffi::OsStringExt as _,
    sync::Arc,
};

use serde_json::json;
use tenure::{Store, Ticket, ticket};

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
    let store = Address::of(args.store)?.open_existing().await?;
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
    Ticket::parse(text).map_err(|error| Failure::usage(format_args!("{source}: {error}")))
}
