//! The command `tenure`: runs a command under a lock that ends on time.

mod admin;
mod args;
mod break_lock;
mod calendar;
mod demo;
mod doctor;
mod duration;
mod elect;
mod exit;
mod fence;
mod holders;
mod home;
mod last_attempt;
mod leader;
mod limits;
mod list;
mod manual;
mod notes;
mod output;
mod period;
mod platform;
mod pod;
mod quoted;
#[cfg(test)]
mod reference;
mod run;
mod secrets;
mod seen;
mod state;
mod status;
mod store;
mod ticket;
mod timestamp;
mod transactions;
mod usage;
mod variables;
mod verbose;

use std::{env, io::Write as _, process::ExitCode};

use clap::Parser;
use nix::sys::signal::{SigHandler, Signal, signal};

use args::{Cli, Command};
use exit::Failure;

fn main() -> ExitCode {
    // The parent may have ignored SIGCHLD, which would discard the command's exit status.
    // SAFETY: the default action runs no code of ours.
    let _best_effort = unsafe { signal(Signal::SIGCHLD, SigHandler::SigDfl) };
    limits::prepare();
    // SAFETY: no thread has been started yet.
    let code = match unsafe { platform::serve_as_init() } {
        Ok(Some(code)) => code,
        Ok(None) if env::args_os().next().is_some_and(|name| name == args::WATCHDOG) => {
            parse_and_run(run::watchdog::main)
        }
        Ok(None) => parse_and_run(dispatch),
        Err(error) => {
            output::say(&format!("cannot act as process 1: {error}"));
            exit::SYSTEM
        }
    };
    exit::finish(code)
}

/// Parses the command line, calls `work`, and prints any error. Returns the exit code.
fn parse_and_run<A: Parser>(work: impl FnOnce(A) -> Result<u8, Failure>) -> u8 {
    match A::try_parse().map(work) {
        Ok(Ok(code)) => code,
        Ok(Err(Failure { code, text, .. })) => {
            output::say(&text);
            code
        }
        Err(error) => {
            let text = usage::message::<A>(&error).ansi().to_string();
            // Requested help goes to standard output, and is not an error.
            if error.use_stderr() {
                let _best_effort = write!(anstream::stderr(), "{text}");
                exit::USAGE
            } else {
                let _best_effort = write!(anstream::stdout(), "{text}");
                0
            }
        }
    }
}

fn dispatch(cli: Cli) -> Result<u8, Failure> {
    if cli.verbose {
        verbose::enable();
    }
    match cli.command {
        Command::Run(args) => block_on(run::main(*args)),
        Command::Acquire(args) => block_on(run::acquire::main(args)),
        Command::Extend(args) => block_on(ticket::extend(args)),
        Command::Release(args) => block_on(ticket::release(args)),
        Command::Elect(args) => block_on(elect::main(args)),
        Command::Leader(args) => block_on(leader::main(args)),
        Command::Status(args) => block_on(status::main(args)),
        Command::List(args) => block_on(list::main(args)),
        Command::Break(args) => block_on(break_lock::main(args)),
        Command::Period(command) => block_on(period::main(command)),
        Command::Doctor(args) => block_on(doctor::main(args)),
        Command::Fence(command) => block_on(fence::main(command)),
        Command::Store(command) => block_on(admin::main(command)),
        Command::Demo => demo::main(),
        Command::Man { command } => manual::man(command.as_deref()),
        Command::Completions { shell } => manual::completions(shell),
    }
}

fn block_on(work: impl Future<Output = Result<u8, Failure>>) -> Result<u8, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(Failure::system)?;
    let result = runtime.block_on(work);
    // A store call that hangs in a thread must not keep the process from exiting.
    runtime.shutdown_background();
    result
}
