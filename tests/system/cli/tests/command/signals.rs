//! Signal handling that needs `bash` or GNU `env` to test.

use std::process::Command;

use nix::sys::signal::Signal;

use crate::support::{Home, program};

#[test]
fn signals_are_passed_on() {
    let home = Home::new();
    let script = "for s in HUP INT QUIT USR1 USR2 WINCH; do trap \"echo $s\" $s; done; \
        trap 'echo TERM; exit 4' TERM; echo ready; while :; do sleep 1000 & wait $!; kill $!; done";
    let mut run = home.start(["run", "n", "--", "bash", "-c", script]);
    assert_eq!(run.line(), "ready");
    for (signal, name) in [
        (Signal::SIGHUP, "HUP"),
        (Signal::SIGINT, "INT"),
        (Signal::SIGQUIT, "QUIT"),
        (Signal::SIGUSR1, "USR1"),
        (Signal::SIGUSR2, "USR2"),
        (Signal::SIGWINCH, "WINCH"),
        (Signal::SIGTERM, "TERM"),
    ] {
        run.signal(signal);
        assert_eq!(run.line(), name);
    }
    assert_eq!(run.code(), 4);
}

#[test]
fn exit_code_is_kept_when_sigchld_is_ignored() {
    let home = Home::new();
    let mut command = Command::new("env");
    command.arg("--ignore-signal=CHLD").arg(program()).args(["run", "n", "--"]);
    command.args(["sh", "-c", "exit 3"]).env("XDG_STATE_HOME", home.folder.path());
    assert_eq!(command.status().unwrap().code(), Some(3));
}
