//! `tenure fence`: installs a fencing token at a fence in the store, or checks a token against it.

use std::{env, os::unix::ffi::OsStrExt as _, str::FromStr};

use tenure::{FenceError, ReadToken};

use crate::{
    args,
    exit::{self, Failure},
    holders::slot_name,
    secrets,
    store::{self, Address},
    variables::{READ_TOKEN, SLOT, TOKEN},
};

/// Installs or checks a token. Exits 77 if it is stale.
pub(crate) async fn main(command: args::FenceCommand) -> Result<u8, Failure> {
    let (args::FenceCommand::Install(fence) | args::FenceCommand::Admit(fence)) = &command;
    let number = match fence.token {
        Some(number) => number,
        None => token_of_the_run(fence.read)?,
    };
    let token = store::token(number)?;
    let address = Address::of(fence.store.clone())?;
    secrets::check_resource(&fence.resource, !address.is_default())?;
    let resource = match slot(fence, number)? {
        Some(slot) => slot_name(fence.resource.as_bytes(), slot),
        None => fence.resource.as_bytes().to_vec(),
    };

    let store = address.open().await?;
    store::warnings::show(&*store, &address, false);
    let fences = store.fences().ok_or_else(|| {
        Failure::usage(format_args!(
            "{address} has no fences: check the token in the system that keeps the data"
        ))
    })?;

    tracing::debug!(resource = %resource.escape_ascii(), %token, fence.read, "asking the fence");
    let reader = ReadToken::from_grant(token);
    let verdict = match (&command, fence.read) {
        (args::FenceCommand::Install(_), false) => fences.install(&resource, token).await,
        (args::FenceCommand::Admit(_), false) => fences.admit(&resource, token).await,
        (args::FenceCommand::Install(_), true) => fences.install_read(&resource, reader).await,
        (args::FenceCommand::Admit(_), true) => fences.admit_read(&resource, reader).await,
    };
    match verdict {
        Ok(()) => Ok(0),
        Err(FenceError::Stale(stale)) => Err(Failure::new(exit::STALE, stale)),
        Err(FenceError::Store(error)) => Err(error.into()),
        Err(error) => Err(Failure::unavailable(error)),
    }
}

/// Reads the enclosing run's token. A reader's token is never used without `--read`, because the
/// caller may be about to write.
fn token_of_the_run(read: bool) -> Result<u64, Failure> {
    let variable = if read { READ_TOKEN } else { TOKEN };
    number_in(variable)?.ok_or_else(|| {
        let advice = if !read && env::var_os(READ_TOKEN).is_some() {
            "this is a shared run, which must not write; add --read to check a read"
        } else {
            "give the token as an argument, or run this under `tenure run`"
        };
        Failure::usage(format_args!("{variable} is not set: {advice}"))
    })
}

/// Returns the slot whose fence to use. Tokens of different slots are not comparable, so a permit's
/// token goes to its slot's fence.
fn slot(fence: &args::Fence, token: u64) -> Result<Option<u8>, Failure> {
    let is_token_of_the_run =
        !fence.read && env::var(TOKEN).is_ok_and(|text| text == token.to_string());
    if fence.slot.is_none() && is_token_of_the_run { number_in(SLOT) } else { Ok(fence.slot) }
}

fn number_in<T: FromStr>(variable: &str) -> Result<Option<T>, Failure> {
    let Some(text) = env::var_os(variable) else { return Ok(None) };
    let number = text.to_str().and_then(|text| text.parse().ok());
    number.map(Some).ok_or_else(|| Failure::usage(format_args!("{variable} is not a number")))
}
