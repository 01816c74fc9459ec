//! The command on programs that are not drivers. `cargo xtask ci drivers` runs it on drivers.

use std::process::Command;

use anyhow::Result;

fn check(args: &[&str]) -> Command {
    let mut check = Command::new(env!("CARGO_BIN_EXE_tenure-driver-check"));
    check.args(args);
    check
}

fn assert_ends(check: &mut Command, code: i32, expected: &str) -> Result<()> {
    let ended = check.output()?;
    let text = String::from_utf8([ended.stdout, ended.stderr].concat())?;
    assert_eq!(ended.status.code(), Some(code), "{text}");
    assert!(text.contains(expected) && !text.contains('\x1b'), "{text}");
    Ok(())
}

#[test]
fn help_has_the_contract_and_wrong_arguments_are_refused() -> Result<()> {
    assert_ends(&mut check(&["--help"]), 0, "step NAME TOKEN")?;
    assert_ends(&mut check(&["./driver"]), 2, "after `--`")?;
    assert_ends(&mut check(&["--seed", "x", "--", "true"]), 2, "whole number")
}

#[test]
fn a_missing_server_is_an_error() -> Result<()> {
    let empty = tempfile::tempdir()?;
    assert_ends(check(&["--", "true"]).env("PATH", empty.path()), 2, "cannot start redis-server")
}

#[test]
fn a_program_that_takes_no_lock_fails() -> Result<()> {
    assert_ends(&mut check(&["--seed=1", "--", "true"]), 1, "did not connect")?;
    assert_ends(&mut check(&["--", "sh", "-c", "echo step $3 1"]), 1, "no such grant")
}

#[test]
fn the_output_of_the_program_is_escaped() -> Result<()> {
    let script = r"printf '\033[2J\nstep \033[1m 1\n'";
    assert_ends(&mut check(&["--", "sh", "-c", script]), 1, r"prints: \u{1b}[2J")
}

#[cfg(target_os = "linux")]
#[test]
fn no_process_outlives_a_killed_check() -> Result<()> {
    use std::{fs, os::unix::process::CommandExt as _, process::Stdio, thread, time::Duration};

    use rustix::process::{Pid, Signal, kill_process_group};

    let soon = |condition: &dyn Fn() -> bool| {
        (0..3_000).inspect(|_| thread::sleep(Duration::from_millis(20))).any(|_| condition())
    };
    let folder = tempfile::tempdir()?;
    // Lists an orphan, a child in another session, and the check's children, including Redis.
    let script = "{ (sleep 200 & echo $!); setsid sleep 200 & echo $!; \
                  cat /proc/$PPID/task/*/children; } >list; mv list pids; wait";
    let mut check = check(&["--", "sh", "-c", script]);
    let mut check = check.current_dir(&folder).process_group(0).stdout(Stdio::null()).spawn()?;
    let has_started = soon(&|| folder.path().join("pids").exists());
    // The check handles no signal, so Ctrl-C ends it in the same way.
    kill_process_group(Pid::from_child(&check), Signal::KILL)?;
    check.wait()?;
    assert!(has_started);
    let pids = fs::read_to_string(folder.path().join("pids"))?;
    assert_eq!(pids.split_whitespace().count(), 6, "{pids}");
    for pid in pids.split_whitespace() {
        let stat = || fs::read_to_string(format!("/proc/{pid}/stat")).ok();
        assert!(soon(&|| stat().is_none_or(|it| it.contains(") Z "))), "{:?}", stat());
    }
    Ok(())
}
