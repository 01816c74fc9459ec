//! `tenure run`, and what else runs a command under a lock.

mod command;
mod descendants;
mod holder;
mod keeper;
mod report;
mod signals;
mod supervision;
mod terminal;
mod waiting;
pub(crate) mod watchdog;
mod wire;

pub(crate) use holder::{Holder, Outcome};
pub(crate) use report::{held_by, holder_fields};
pub(crate) use supervision::Ending;
pub(crate) use wire::Leftovers;

use std::fs::OpenOptions;

use nix::unistd::{dup2_stdin, dup2_stdout};
use tenure::AcquireError;

use crate::{args, exit::Failure, secrets};

/// Runs the command under the lock. The exit code.
pub(crate) async fn main(args: args::Run) -> Result<u8, Failure> {
    let args::Run { lease, wait, no_wait, conflict_exit_code, name, command } = args;
    let screened = secrets::check_command(&command);
    Holder::attend(lease, name, screened, async |holder| {
        let lock = holder.lock().clone();
        let acquire = async {
            match wait {
                Some(limit) => lock.acquire_timeout(limit).await,
                None if no_wait => lock.try_acquire().await,
                None => lock.acquire().await,
            }
        };
        let guard = match holder.wait(acquire).await {
            Outcome::Granted(guard) => guard,
            Outcome::Denied(AcquireError::Busy(_)) => {
                holder.report().busy(&waiting::look(&lock).await);
                return Ok(conflict_exit_code);
            }
            Outcome::Denied(error) => return Err(error.into()),
            Outcome::Interrupted(code) => return Ok(code),
        };
        let ending = holder.hold(&guard, &command, Leftovers::Await, quiet_standard_streams).await;
        holder.let_go(guard.release()).await;
        Ok(holder.code_after(ending?))
    })
    .await
}

/// Lets go of standard input and output, which are the command's: whoever reads or writes at the
/// other end must not have to wait for us.
fn quiet_standard_streams() {
    if let Ok(null) = OpenOptions::new().read(true).write(true).open("/dev/null") {
        let _kept = dup2_stdin(&null).and_then(|()| dup2_stdout(&null));
    }
}
