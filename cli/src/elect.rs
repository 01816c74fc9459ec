use std::os::unix::ffi::OsStrExt as _;

use nix::unistd::gethostname;
use tenure::Election;

use crate::{
    args,
    exit::{self, Failure},
    run::{Ending, Holder, Leftovers, Outcome},
    secrets,
};

/// Runs the command whenever, and for as long as, this candidate leads. The exit code.
pub(crate) async fn main(args: args::Elect) -> Result<u8, Failure> {
    let args::Elect { value, lease, name, command } = args;
    let screened = secrets::check_command(&command)
        .and_then(|()| value.as_deref().map_or(Ok(()), secrets::check_value));
    Holder::attend(lease, name, screened, async |holder| {
        let value = value.map_or_else(gethostname, Ok).map_err(Failure::system)?;
        let election = Election::new(holder.lock().clone()).map_err(Failure::usage)?;
        loop {
            let leadership = match holder.wait(election.campaign(value.as_bytes())).await {
                Outcome::Granted(leadership) => leadership,
                Outcome::Denied(error) => return Err(error.into()),
                Outcome::Interrupted(code) => return Ok(code),
            };
            holder.report().leading(leadership.token());
            // It keeps the command's streams, which the next command needs.
            let ending = holder.hold(&leadership, &command, Leftovers::Stop, || ()).await;
            holder.let_go(leadership.resign()).await;
            match (ending?, holder.dismissed()) {
                (Ending::Lost, None) => {}
                (Ending::Lost, Some(signal)) => return Ok(exit::heard(signal)),
                (ending, _) => return Ok(holder.code_after(ending)),
            }
        }
    })
    .await
}
