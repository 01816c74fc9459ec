//! `tenure run`, and the supervision that it shares with `tenure elect`.

pub(crate) mod acquire;
mod ancestors;
mod command;
mod grant;
mod holder;
mod invocation;
mod keeper;
mod release;
mod report;
mod request;
mod schedule;
mod signals;
mod supervision;
mod target;
mod terminal;
mod waiting;
pub(crate) mod watchdog;
mod wire;

pub(crate) use holder::{Holder, Outcome};
pub(crate) use invocation::Invocation;
pub(crate) use request::Request;
pub(crate) use supervision::Ending;
pub(crate) use wire::Leftovers;

use std::fs::OpenOptions;

use nix::unistd::{dup2_stdin, dup2_stdout};
use tenure::{Due, MultiGuard, admin::JobState};

use self::{schedule::Schedule, supervision::Work};
use crate::{args, exit::Failure, pod, state, store::Address, timestamp};

/// Runs the command under the lock. Returns the exit code.
pub(crate) async fn main(args: args::Run) -> Result<u8, Failure> {
    let started = timestamp::now();
    let args::Run { name, command, script, lease, mode, schedule, waiting, .. } = args;
    let command = Invocation::of(&name, command, script).and_then(|command| {
        // `XDG_STATE_HOME` may put the default store on a volume that the pods share.
        if schedule.is_given() && pod::is_inside() && !state::is_chosen() {
            let danger = "with the default file store every pod would run the job again";
            Address::refuse_default(&lease.store, danger)?;
        }
        Ok(command)
    });
    let grace = lease.grace;
    let request = Request::new(lease, name, mode, waiting.limit(), args.at_most);
    let leftovers = if args.close { Leftovers::Detach } else { Leftovers::Await };
    Holder::run(request, command, async |holder, command| {
        holder.report().grace(grace, holder.lock().config().grace());
        let schedule = Schedule::of(schedule, started, holder.report())?;
        let mut locks = holder.request()?;
        if let Some(schedule) = &schedule {
            locks = schedule.add_to(locks)?;
        }
        let (guard, due) = match holder.acquire(&locks, waiting.conflict_exit_code).await? {
            Ok(granted) => granted,
            Err(code) => return Ok(code),
        };
        let code = run_if_due(holder, &guard, command, leftovers, schedule.zip(due)).await;
        // The command's result matters more than a signal that only ended the release.
        holder.release(guard.remaining(), || guard.release()).await;
        code
    })
    .await
}

/// Runs the command unless its period is done, and records a success before the lock is released.
async fn run_if_due(
    holder: &mut Holder<'_>,
    guard: &MultiGuard,
    command: &Invocation,
    leftovers: Leftovers,
    period: Option<(Schedule, Due)>,
) -> Result<u8, Failure> {
    let mut variables = Vec::new();
    if let Some((schedule, due)) = &period {
        // The outer error is the exit code after a signal, and the inner one is a failed check.
        match holder.check(schedule.check(due)).await {
            Ok(Ok(None)) => variables = schedule.variables(due),
            Ok(Ok(Some(skip))) => {
                schedule.skip(&skip, due, holder.report())?;
                return Ok(0);
            }
            Ok(Err(failure)) => return Err(failure),
            Err(code) => return Ok(code),
        }
    }

    let (ending, work) =
        holder.hold(guard, command, variables, leftovers, quiet_standard_streams).await?;
    if let Some((schedule, due)) = &period {
        let failed_by_itself =
            matches!(ending, Ending::Exited(_)) && holder.stop_signal().is_none();
        if work == Work::CutShort && !schedule.counts_failures {
            holder.report().cut_short();
        }
        match work {
            Work::Done => holder.record(due).await,
            Work::Failed if failed_by_itself => due.abandon(JobState::Failed).await,
            Work::Failed | Work::CutShort => due.abandon(JobState::Stopped).await,
        }
    }
    Ok(holder.code_after(ending))
}

/// Redirects standard input and output to /dev/null. They belong to the command, and the process
/// at the other end must not have to wait for this one to exit.
fn quiet_standard_streams() {
    if let Ok(null) = OpenOptions::new().read(true).write(true).open("/dev/null") {
        let _kept = dup2_stdin(&null).and_then(|()| dup2_stdout(&null));
    }
}
