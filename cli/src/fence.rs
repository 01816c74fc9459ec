use std::os::unix::ffi::OsStrExt as _;

use tenure::{FenceError, Token};

use crate::{
    args,
    exit::{self, Failure},
    output::say,
    secrets,
    store::{self, Address},
};

/// Raises a fence, or asks it. Exits 0 if the token is welcome.
pub(crate) async fn main(command: args::FenceCommand) -> Result<u8, Failure> {
    let (args::FenceCommand::Install(fence) | args::FenceCommand::Admit(fence)) = &command;
    let token = Token::new(fence.token)
        .ok_or_else(|| Failure::usage("a token is a number from 1 to 9223372036854775807"))?;
    let address = Address::of(fence.store.clone())?;
    secrets::check_resource(&fence.resource, !address.is_default())?;
    let store = address.open().await?;
    store::ignored_options(&*store).for_each(say);
    let fences = store.fences().ok_or_else(|| {
        Failure::usage(format_args!(
            "{address} keeps no data, so no fence for them: fence where the data are"
        ))
    })?;
    let resource = fence.resource.as_bytes();
    let verdict = match command {
        args::FenceCommand::Install(_) => fences.install(resource, token).await,
        args::FenceCommand::Admit(_) => fences.admit(resource, token).await,
    };
    match verdict {
        Ok(()) => Ok(0),
        Err(FenceError::Stale(stale)) => Err(Failure::new(exit::STALE, stale)),
        Err(error) => Err(Failure::unavailable(error)),
    }
}
