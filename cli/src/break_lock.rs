//! `tenure break`.

use std::{sync::Arc, time::Duration};

use serde_json::json;
use tenure::{
    LockName, Store, Token,
    admin::{self, BreakOutcome},
};

use crate::{
    args,
    duration::{millis, spoken},
    exit::{self, Failure},
    holders::{Holder, Holders, slot_name},
    output::{json_line, print, say, visible},
    status,
    store::{self, Address},
};

/// Frees one grant. Exits 77 if no holder has that token.
pub(crate) async fn main(args: args::Break) -> Result<u8, Failure> {
    let name = store::lock_name(&args.name)?;
    let token = store::token(args.token)?;
    let address = Address::of(args.store)?;
    let store = address.open().await?;
    store::ignored_options(&*store).for_each(say);

    let holders = status::with_permits(&store, &name).await?;
    let holder = choose(&holders, token, args.slot)?;
    let slot = holder.map_or(args.slot, Holder::slot);
    // The user means a slot's token, which may equal another permit's read token.
    let is_read_token = slot.is_none() && holders.0.iter().any(|it| it.read_token == Some(token));
    let outcome = if is_read_token {
        BreakOutcome::NotHeld
    } else {
        free(&store, &name, slot, token, holder.and_then(|holder| holder.read_token)).await?
    };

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
        });
        print(json_line(&object).as_bytes())?;
        return Ok(if remaining.is_some() { 0 } else { exit::STALE });
    }
    let Some(remaining) = remaining else {
        let now = status::with_permits(&store, &name).await.unwrap_or(holders).summary();
        let text =
            format!("no holder has token {token}, so nothing was freed: {:?} is {now}", args.name);
        return Err(Failure::new(exit::STALE, text));
    };
    let from = holder.map_or_else(|| format!("token {token}"), Holder::identity);
    let freed = visible(format!("freed {:?} from {from}", args.name).as_bytes());
    print(format!("{freed}\n{}\n", consequence(remaining)).as_bytes())
}

/// Finds the holder that `tenure status` shows with this token. Slots count their tokens separately.
fn choose(holders: &Holders, token: Token, slot: Option<u8>) -> Result<Option<&Holder>, Failure> {
    let matching: Vec<_> = holders.0.iter().filter(|it| it.grant.token == Some(token)).collect();
    let exact = matching.iter().find(|holder| holder.slot() == slot);
    match (exact, &matching[..]) {
        (Some(holder), _) => Ok(Some(holder)),
        (None, [only]) if slot.is_none() => Ok(Some(only)),
        (None, [_, _, ..]) if slot.is_none() => Err(Failure::usage(format_args!(
            "several permits have token {token}: add --slot with the slot that `tenure status` shows"
        ))),
        (None, _) => Ok(None),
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
        |left| format!("for up to {} more", spoken(rounded_up(left))),
    );
    format!("its holder may keep working {until}; only a fence rejects its writes meanwhile")
}

/// Rounds up to the precision of [`spoken`].
fn rounded_up(duration: Duration) -> Duration {
    let unit = match duration.as_secs() {
        0..3600 => 1_000,
        3600..86_400 => 60_000,
        _ => 3_600_000,
    };
    Duration::from_millis(millis(duration).div_ceil(unit).saturating_mul(unit))
}
