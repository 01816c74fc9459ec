//! `tenure break`.
//!
//! A permit consists of a slot and a shared hold on the lock's name, and each has a token. Unless
//! the store has one token counter for all names, several permits can have the same token, so
//! breaking a permit needs `--slot`. Without it, this exits 64 and prints the command for each
//! permit that has the token. On those stores, a reader that cannot be told from a permit's shared
//! hold is never freed.

use std::{ffi::OsStr, os::unix::ffi::OsStrExt as _, sync::Arc, time::Duration};

use serde_json::json;
use tenure::{
    LockName, Store, Token,
    admin::{self, BreakOutcome},
};

use crate::{
    args,
    duration::{humanize, millis},
    exit::{self, Failure},
    holders::{Holder, Holders, slot_name},
    output::{json_line, print, say, visible},
    secrets, status,
    store::{self, Address},
    transactions::Transactions,
};

/// Frees one grant. Exits 77 if no holder has that token.
pub(crate) async fn main(args: args::Break) -> Result<u8, Failure> {
    let name = store::lock_name(&args.name)?;
    let token = store::token(args.token)?;
    let is_store_named = args.store.store.is_some() || args.store.store_file.is_some();
    let address = Address::of(args.store)?;
    let store = address.open_existing().await?;
    store::warnings::show(&*store, &address, args.json);

    let holders = status::with_permits(&store, &name).await?;
    let unique_tokens = store.guarantees().unique_tokens;
    let holder = choose(&holders, token, args.slot, unique_tokens).map_err(|permits| {
        needs_slot(&permits, &args.name, token, is_store_named.then_some(&address))
    })?;
    let slot = holder.map_or(args.slot, Holder::slot);
    // The token must not free a permit's shared hold: the user means a slot's token, which may
    // equal the read token of another permit.
    let is_read_token = slot.is_none()
        && holders.all.iter().any(|it| {
            let is_unmerged = !unique_tokens && holders.may_be_part_of_permit(it);
            it.read_token == Some(token) || (is_unmerged && it.grant.token == Some(token))
        });
    // Read before the break, after which the next holder's transaction could be among them.
    let transactions = Transactions::read(&address, &name).await;
    let outcome = if is_read_token {
        BreakOutcome::NotHeld
    } else {
        free(&store, &name, slot, token, holder.and_then(|holder| holder.read_token)).await?
    };

    // `None` if nothing was freed. Otherwise it has the freed lease's remaining time, if known.
    let remaining =
        if let BreakOutcome::Freed { remaining } = outcome { Some(remaining) } else { None };
    if args.json {
        let object = json!({
            "name": args.name.to_string_lossy(),
            "store": address.to_string(),
            "token": token.get(),
            "freed": remaining.is_some(),
            "remaining_ms": remaining.flatten().map(millis),
            "holders": Vec::from_iter(holder.map(Holder::fields)),
            "warnings": holders.warnings,
            "transactions": transactions.objects(),
        });
        print(json_line(&object).as_bytes())?;
        return Ok(if remaining.is_some() { 0 } else { exit::STALE });
    }
    let Some(remaining) = remaining else {
        for line in transactions.lines() {
            say(&line);
        }
        let now = status::with_permits(&store, &name).await.unwrap_or(holders).summary();
        let text =
            format!("no holder has token {token}, so nothing was freed: {:?} is {now}", args.name);
        return Err(Failure::new(exit::STALE, text));
    };
    let from = holder.map_or_else(|| format!("token {token}"), Holder::identity);
    let freed = [format!("freed {:?} from {from}", args.name), consequence(remaining)];
    let lines = freed.into_iter().chain(transactions.lines_after_break());
    print(lines.map(|line| visible(line.as_bytes()) + "\n").collect::<String>().as_bytes())
}

/// Finds the holder that `tenure status` shows with this token.
///
/// If `--slot` is needed, the error lists the permits that may be meant. Unless tokens are unique,
/// even a single matching permit may be in another slot than the user saw.
fn choose(
    holders: &Holders,
    token: Token,
    slot: Option<u8>,
    unique_tokens: bool,
) -> Result<Option<&Holder>, Vec<&Holder>> {
    let candidates = holders.all.iter().filter(|it| it.grant.token == Some(token));
    let matching: Vec<_> =
        candidates.filter(|it| unique_tokens || !holders.may_be_part_of_permit(it)).collect();
    let exact = matching.iter().copied().find(|holder| holder.slot() == slot);
    match matching[..] {
        _ if exact.is_some() || slot.is_some() => Ok(exact),
        [] => Ok(None),
        [only] if unique_tokens => Ok(Some(only)),
        _ => Err(matching),
    }
}

/// Prints the command that would free each of `permits`. `address` is the one on the command line.
fn needs_slot(
    permits: &[&Holder],
    name: &OsStr,
    token: Token,
    address: Option<&Address>,
) -> Failure {
    let mut store = String::new();
    let mut note = "";
    if let Some(address) = address {
        let url = address.expose();
        let is_public = !secrets::has_credentials(url) && !url.contains(['?', '#']);
        let shown =
            if is_public || address.is_folder() { url.to_owned() } else { address.to_string() };
        if shown != url {
            note = " (with your credentials and options in the address)";
        }
        store = format!(" --store {}", quoted(shown.as_bytes()));
    }
    let dashes = if name.as_bytes().starts_with(b"-") { "-- " } else { "" };
    let name = quoted(name.as_bytes());
    let command = |permit: &Holder| {
        let who = permit.identity();
        let slot = permit.slot().unwrap_or_default();
        format!(
            "to free {who}{note}: tenure break{store} --token {token} --slot {slot} {dashes}{name}"
        )
    };
    say(&format!(
        "nothing was freed: each slot counts its own tokens on this store, so a permit needs --slot; \
         check that it is the slot that you saw with token {token}"
    ));
    let mut commands: Vec<_> = permits.iter().copied().map(command).collect();
    let last = commands.pop().unwrap_or_default();
    for line in &commands {
        say(line);
    }
    Failure::usage(last)
}

/// Returns `word` as one argument of a shell command.
fn quoted(word: &[u8]) -> String {
    let text = visible(word);
    if text.as_bytes() != word {
        format!("$'{}'", word.escape_ascii())
    } else if word.iter().all(|byte| byte.is_ascii_alphanumeric() || b"-_./:@,+".contains(byte)) {
        text
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}

/// Frees the grant, and then a permit's shared hold, which would keep exclusive holders out.
async fn free(
    store: &Arc<dyn Store>,
    name: &LockName,
    slot: Option<u8>,
    token: Token,
    read_token: Option<Token>,
) -> Result<BreakOutcome, Failure> {
    let lock = match slot {
        Some(slot) => LockName::new(slot_name(name.as_bytes(), slot)).map_err(Failure::usage)?,
        None => name.clone(),
    };
    tracing::debug!(%lock, %token, "breaking the lock");
    let outcome = admin::break_lock(&**store, &lock, token).await?;
    if let (BreakOutcome::Freed { .. }, Some(read_token)) = (outcome, read_token) {
        let _freed_or_gone = admin::break_lock(&**store, name, read_token).await?;
    }
    Ok(outcome)
}

fn consequence(remaining: Option<Duration>) -> String {
    let until = remaining.map_or_else(
        || "until its next renewal, for up to its TTL".to_owned(),
        // Rounded up, because this is how long a careful operator waits.
        |left| format!("for up to {} more", humanize(rounded_up(left))),
    );
    format!("its holder may keep working {until}; only a fence rejects its writes meanwhile")
}

/// Rounds up to the precision of [`humanize`].
fn rounded_up(duration: Duration) -> Duration {
    let unit = match duration.as_secs() {
        0..3600 => 1_000,
        3600..86_400 => 60_000,
        _ => 3_600_000,
    };
    Duration::from_millis(millis(duration).div_ceil(unit).saturating_mul(unit))
}
