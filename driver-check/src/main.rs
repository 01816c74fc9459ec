//! `tenure-driver-check`: tests a lock driver from outside. The README has the program's contract.

mod event;
mod failure;
mod history;
mod instance;
mod judge;
mod lines;
mod link;
mod process;
mod protocol;
mod scenarios;
mod server;
mod suite;
mod world;

use std::{
    env,
    ffi::OsString,
    io::{self, Write as _},
    process::ExitCode,
};

const USAGE: &str = "Usage: tenure-driver-check [--seed NUMBER] -- PROGRAM [ARGUMENT...]";

fn main() -> ExitCode {
    let args: Vec<OsString> = env::args_os().skip(1).collect();
    run(&args).unwrap_or_else(|error| {
        eprintln!("tenure-driver-check: {error}");
        ExitCode::from(2)
    })
}

fn run(args: &[OsString]) -> io::Result<ExitCode> {
    let mut parts = args.splitn(2, |arg| arg == "--");
    let options = parts.next().unwrap_or_default().iter();
    let options: Vec<_> = options.map(|arg| arg.to_str().unwrap_or_default()).collect();
    let program = parts.next().unwrap_or_default();

    let invalid = |text| io::Error::other(format!("{text}\n{USAGE}"));
    let print = |text: &str| writeln!(io::stdout(), "{text}").map(|()| ExitCode::SUCCESS);
    // `--seed=1` means the same as `--seed 1`.
    let words: Vec<_> = options.iter().flat_map(|option| option.splitn(2, '=')).collect();
    let seed = match *words {
        ["-h" | "--help"] => return print(&help()),
        ["-V" | "--version"] => {
            return print(concat!("tenure-driver-check ", env!("CARGO_PKG_VERSION")));
        }
        _ if program.is_empty() => return Err(invalid("give the program after `--`")),
        [] => fastrand::u64(..1_000_000),
        ["--seed", seed] => seed.parse().map_err(|_| invalid("the seed must be a whole number"))?,
        _ => return Err(invalid("the only option is `--seed NUMBER`")),
    };
    Ok(if suite::passes(program, seed)? { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn help() -> String {
    let mut sections = include_str!("../README.md").split("\n## ");
    let contract = sections.find_map(|it| it.strip_prefix("The contract")).unwrap_or_default();
    format!(
        "{}\n\n{USAGE}{contract}\nExit codes: 0 passed, 1 failed, 2 the check could not run.",
        env!("CARGO_PKG_DESCRIPTION")
    )
}
