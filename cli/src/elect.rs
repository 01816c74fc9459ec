//! `tenure elect`: campaigns in an election, and runs a command while this process is the leader.

use std::os::unix::ffi::OsStrExt as _;

use nix::unistd::gethostname;
use tenure::Election;

use crate::{
    args,
    exit::{self, Failure},
    run::{Ending, Holder, Invocation, Leftovers, Outcome, Request},
    secrets,
    store::Address,
};

/// Runs the command whenever this candidate leads. Returns the exit code.
pub(crate) async fn main(args: args::Elect) -> Result<u8, Failure> {
    let args::Elect { value, lease, name, command } = args;
    let command = Invocation::of(&name, command, None).and_then(|command| {
        if let Some(value) = &value {
            secrets::check_value(value)?;
        }
        let danger = "with the default file store every machine would elect a leader of its own";
        Address::refuse_default(&lease.store, danger)?;
        Ok(command)
    });
    let grace = lease.grace;
    Holder::run(Request::exclusive(lease, name), command, async |holder, command| {
        holder.report().grace(grace, holder.lock().config().grace());
        let value = value.map_or_else(gethostname, Ok).map_err(Failure::system)?;
        let election = Election::new(holder.lock().clone()).map_err(Failure::usage)?;
        loop {
            let leadership =
                match holder.wait(async |_| election.campaign(value.as_bytes()).await).await {
                    Outcome::Granted(leadership) => leadership,
                    Outcome::Denied(error) => return Err(error.into()),
                    Outcome::Failed(failure) => return Err(failure),
                    Outcome::SelfDeadlock => return Ok(exit::BUSY),
                    Outcome::Interrupted(code) => return Ok(code),
                };
            holder.report().leading(leadership.token());
            holder.announce(&*leadership);

            // This process keeps its standard streams open, because the next command needs them.
            let held = holder.hold(&*leadership, command, Vec::new(), Leftovers::Stop, || ()).await;
            let ending = held.map(|(ending, _)| ending);
            let lost = matches!(ending, Ok(Ending::Lost));
            let code = ending.map(|ending| holder.code_after(ending));
            let signal = holder.release(leadership.remaining(), || leadership.resign()).await;

            // Campaign again only after a lost lease, and only if no signal has asked to stop.
            if !lost {
                return code;
            }
            if let Some(signal) = signal.or_else(|| holder.stop_signal()) {
                return Ok(exit::after_signal(signal));
            }
            if exit::is_interrupted() {
                return code;
            }
        }
    })
    .await
}
