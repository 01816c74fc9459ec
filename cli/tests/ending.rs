//! However `tenure run` ends, its command ends first, and the lock is released last.

use std::{
    io::Write as _,
    os::unix::process::{CommandExt as _, ExitStatusExt as _},
    process::Command,
    thread,
};

use crate::support::{
    FOLLOWS_DESCENDANTS, Home, Running, SETSID, boottime_ms, exists, exit, program, until_gone,
};
use nix::{
    fcntl::{FcntlArg, OFlag, fcntl},
    sys::{
        signal::{Signal, kill},
        wait::{WaitPidFlag, WaitStatus, waitpid},
    },
    unistd::Pid,
};

/// Returns a script that prints the process IDs of itself, a child and a grandchild that uses
/// [`SETSID`], and then sleeps.
fn family_script() -> String {
    format!(
        "sleep 1000 & echo $!; {SETSID} sh -c 'echo $$; sleep 1000' & wait_for_it=$!; echo $$; wait"
    )
}

/// Reads the process IDs that [`family_script`] prints.
fn family(run: &mut Running) -> Vec<String> {
    (0..3).map(|_| run.line()).collect()
}

/// Returns a script that reports any of `pids` that is still alive, and then prints `held`.
fn report_survivors(pids: &[String]) -> String {
    let pids = pids.join(" ");
    format!("for pid in {pids}; do kill -0 $pid 2>/dev/null && echo $pid is alive; done; echo held")
}

#[test]
fn a_killed_holders_command_is_gone_before_the_next_holder_starts() {
    let home = Home::new();
    let mut holder = home.start(["run", "n", "--", "sh", "-c", &family_script()]);
    let pids = family(&mut holder);
    let mut next = home.start(["run", "n", "--", "sh", "-c", &report_survivors(&pids)]);
    next.expect_stderr("waiting for");

    let killed = boottime_ms();
    holder.signal(Signal::SIGKILL);
    assert_eq!(next.line(), "held");
    let took = boottime_ms() - killed;
    // Without `FOLLOWS_DESCENDANTS`, the watchdog waits for the job's process group, which is gone
    // only once process 1 has reaped its orphans.
    assert!(
        took < if FOLLOWS_DESCENDANTS { 500 } else { 30_000 },
        "the next holder had to wait for {took} ms"
    );
    assert_eq!(next.code(), 0);

    let token = home.output(["run", "n", "--", "sh", "-c", "echo $TENURE_TOKEN"]);
    assert_eq!(crate::support::stdout(&token), "3\n", "tokens keep rising after a kill");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: reads /proc")]
fn only_the_watchdog_has_the_lock_file_open() {
    let home = Home::new();
    let list = "readlink /proc/$PPID/fd/*; echo; readlink /proc/$$/fd/*";
    let output = crate::support::stdout(&home.output(["run", "n", "--", "sh", "-c", list]));
    let (watchdog, command) = output.split_once("\n\n").unwrap();
    assert!(watchdog.contains("/tenure/locks/"), "{watchdog}");
    assert!(!command.contains("/tenure/locks/"), "{command}");
}

#[test]
fn killing_or_stopping_the_watchdog_kills_the_command() {
    for signal in [Signal::SIGKILL, Signal::SIGSTOP] {
        let home = Home::new();
        let script = format!("echo $PPID; {}", family_script());
        let mut holder = home.start(["run", "n", "--", "sh", "-c", &script]);
        let watchdog = holder.line();
        let pids = family(&mut holder);
        kill(Pid::from_raw(watchdog.parse().unwrap()), signal).unwrap();

        // Each forwarded signal is an order to the watchdog. A stopped watchdog reads none, so
        // they fill its socket.
        let tenure = holder.pid();
        thread::spawn(move || {
            while kill(tenure, Signal::SIGUSR1).is_ok() {
                thread::yield_now();
            }
        });

        holder.expect_stderr("the watchdog has died");
        assert_eq!(holder.code(), exit::SYSTEM);
        for pid in pids {
            assert!(!exists(&pid), "{pid} is still there");
        }
    }
}

#[test]
fn a_child_from_before_the_run_survives_a_killed_watchdog() {
    let home = Home::new();
    let line =
        "sleep 1000 >/dev/null 2>&1 & echo $!; exec tenure run n -c 'echo $PPID; exec sleep 1000'";
    let mut holder = Running::of(&mut home.shell(line));
    let earlier = holder.line();
    let watchdog = holder.line();
    kill(Pid::from_raw(watchdog.parse().unwrap()), Signal::SIGKILL).unwrap();
    assert_eq!(holder.code(), exit::SYSTEM);
    assert!(exists(&earlier));
    kill(Pid::from_raw(earlier.parse().unwrap()), Signal::SIGKILL).unwrap();
}

#[test]
fn killing_tenure_and_its_watchdog_ends_the_command() {
    let home = Home::new();
    let script = "echo $PPID; echo $$; exec sleep 1000";
    let mut holder = home.start(["run", "n", "--", "sh", "-c", script]);
    let watchdog = Pid::from_raw(holder.line().parse().unwrap());
    let command = holder.line();

    // `tenure run` is stopped first, so that it cannot react to the watchdog's death.
    holder.signal(Signal::SIGSTOP);
    kill(watchdog, Signal::SIGKILL).unwrap();
    holder.signal(Signal::SIGKILL);
    assert_eq!(holder.rest(), [""; 0], "the command's output ends with it");
    until_gone(&command);
}

#[test]
#[cfg_attr(
    any(not(target_os = "linux"), tenure_portable),
    ignore = "needs Linux: the inner job is in another process group"
)]
fn nested_run_ends_with_the_outer_run() {
    let home = Home::new();
    let tenure = program();
    let script = family_script();
    let inner = [tenure.to_str().unwrap(), "run", "inner", "--", "sh", "-c", &script];
    let mut outer = home.start(["run", "outer", "--"].iter().chain(&inner));
    let pids = family(&mut outer);
    outer.signal(Signal::SIGKILL);
    assert_eq!(outer.rest(), [""; 0]);
    let mut next = home.start(["run", "outer", "--", "sh", "-c", &report_survivors(&pids)]);
    assert_eq!(next.line(), "held");
    assert_eq!(home.output(["run", "inner", "--", "true"]).status.code(), Some(0));
}

#[test]
fn a_signal_that_is_ignored_stays_ignored() {
    let home = Home::new();
    let tenure = program().display().to_string();
    let script = format!("trap '' HUP; exec {tenure} run n -- sh -c 'kill -HUP $$; echo survived'");
    let mut command = Command::new("sh");
    command.env("XDG_STATE_HOME", home.folder.path()).args(["-c", &script]);
    assert_eq!(Running::of(&mut command).line(), "survived");
}

#[test]
fn tenure_is_suspended_and_continued_with_its_command() {
    let home = Home::new();
    let script = "echo $$; kill -TSTP $$; echo went on";
    // Start it in its own process group, as a shell with job control does.
    let mut run = Running::of(home.tenure(["run", "n", "--", "sh", "-c", script]).process_group(0));
    let command = Pid::from_raw(run.line().parse().unwrap());
    let stopped = waitpid(run.pid(), Some(WaitPidFlag::WUNTRACED)).unwrap();
    assert_eq!(stopped, WaitStatus::Stopped(run.pid(), Signal::SIGTSTP));
    assert!(exists(&command.to_string()));
    run.signal(Signal::SIGCONT);
    assert_eq!(run.line(), "went on");
    assert_eq!(run.code(), 0);
}

#[test]
fn a_signal_ends_the_waiting() {
    let home = Home::new();
    let mut holder = home.start(["run", "n", "--", "sh", "-c", "echo held; sleep 1000"]);
    assert_eq!(holder.line(), "held");
    for (signal, code) in [
        (Signal::SIGTERM, Some(exit::TERMINATED)),
        (Signal::SIGINT, None),
        (Signal::SIGHUP, Some(129)),
    ] {
        let mut waiter = home.start(["run", "n", "--", "echo", "run"]);
        waiter.expect_stderr("waiting for");
        waiter.signal(signal);
        let status = waiter.wait();
        assert_eq!(status.code(), code);
        // After an INT it ends by that signal, or a calling script would continue.
        assert_eq!(status.signal(), code.is_none().then_some(2));
        assert_eq!(waiter.rest(), [""; 0]);
    }
}

#[test]
fn a_lost_lock_stops_the_command() {
    let home = Home::new();
    let script = "trap 'echo TERM; exit 0' TERM; echo held; while :; do sleep 0.01; done";
    let mut holder = home.start(["run", "--ttl", "15s", "--json", "n", "--", "sh", "-c", script]);
    assert_eq!(holder.line(), "held");
    home.delete_locks();
    assert_eq!(holder.line(), "TERM");
    holder.expect_stderr(r#""event":"lost""#);
    assert_eq!(holder.code(), exit::LOST);
}

#[test]
fn command_that_ignores_term_is_killed() {
    let home = Home::new();
    let script = format!("trap '' TERM; {}", family_script());
    let mut holder = home.start(["run", "--ttl", "15s", "n", "--", "sh", "-c", &script]);
    let pids = family(&mut holder);
    home.delete_locks();
    assert_eq!(holder.code(), exit::LOST);
    for pid in pids {
        assert!(!exists(&pid), "{pid} is still there");
    }
}

#[test]
fn leftover_processes_get_forwarded_signals() {
    let home = Home::new();
    let mut run =
        home.start(["run", "n", "--", "sh", "-c", &format!("{SETSID} sleep 1000 & exit 5")]);
    run.expect_stderr("still runs");
    run.signal(Signal::SIGTERM);
    assert_eq!(run.code(), 5);
}

#[test]
fn dead_orphan_is_reaped_while_another_runs() {
    let home = Home::new();
    // Only the watchdog can reap the orphans of a subshell.
    let script = "orphan() { sleep 1000 >/dev/null & echo $!; }; lives=$(orphan); dies=$(orphan); \
        kill $dies; while kill -0 $dies; do sleep 0.01; done; echo gone";
    let mut run = home.start(["run", "n", "--", "sh", "-c", script]);
    assert_eq!(run.line(), "gone");
}

#[test]
fn full_stderr_pipe_does_not_block_the_run() {
    let home = Home::new();
    let (_unread, mut pipe) = std::io::pipe().unwrap();
    fcntl(&pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK)).unwrap();
    while pipe.write(&[0]).is_ok() {}
    fcntl(&pipe, FcntlArg::F_SETFL(OFlag::empty())).unwrap();
    let mut command = Command::new("sh");
    let script = "exec \"$0\" run --json n -- echo run 2>&0 </dev/null";
    command.args(["-c", script]).arg(program()).stdin(pipe);
    command.env("XDG_STATE_HOME", home.folder.path());
    assert_eq!(Running::of(&mut command).line(), "run");
}

#[test]
fn command_that_handles_an_interrupt_keeps_its_exit_code() {
    let script = "trap 'exit 0' INT; echo up; while :; do sleep 0.01; done";
    for verb in ["run", "elect"] {
        let home = Home::new();
        let mut run = home.start([verb, &home.named_store(), "n", "--", "sh", "-c", script]);
        assert_eq!(run.line(), "up");
        run.signal(Signal::SIGINT);
        assert_eq!(run.code(), 0, "{verb}");
    }
}

/// The TTL is so long that no renewal is due before the test times out.
#[test]
fn a_deleted_lock_file_stops_the_command_whatever_the_ttl() {
    for verb in ["run", "elect"] {
        let home = Home::new();
        let script = "trap 'echo TERM; exit' TERM; echo held; while :; do sleep 0.01; done";
        let store = home.named_store();
        let mut holder = home.start([verb, &store, "--ttl=1h", "--json", "n", "sh", "-c", script]);
        assert_eq!(holder.line(), "held");
        std::fs::remove_file(home.folder.path().join("tenure/locks/n.lock")).unwrap();
        assert_eq!(holder.line(), "TERM");
        holder.expect_stderr(r#""reason":"gone""#);
    }
}
