//! Job control on a terminal. Needs `bash` and `script`.

use std::{
    fs,
    io::Write as _,
    process::{Command, Stdio},
    thread,
    time::Duration,
};

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use tenure_servers::kubernetes::{self, LOCKER};

use crate::support::{FIND_TENURE, Home, Running, program};

const CTRL_C: &[u8] = b"\x03";
const CTRL_Z: &[u8] = b"\x1a";
const CTRL_BACKSLASH: &[u8] = b"\x1c";

/// Runs `lines` in bash, on a terminal that `script` creates. `$TENURE` is the program.
pub(crate) fn on_a_terminal(home: &Home, lines: &str) -> Running {
    let mut command = Command::new("script");
    let shell = "exec bash -c \"$LINES_TO_RUN\"";
    command.args(["--quiet", "--return", "--command", shell, "/dev/null"]);
    command.env("XDG_STATE_HOME", home.folder.path());
    command.env("TENURE", program()).env("LINES_TO_RUN", lines);
    Running::of(command.stdin(Stdio::piped()))
}

/// Types `keys` at the terminal.
fn type_keys(terminal: &Running, keys: &[u8]) {
    terminal.child.stdin.as_ref().unwrap().write_all(keys).unwrap();
}

#[test]
fn ctrl_c_also_interrupts_the_calling_script() {
    let home = Home::new();
    let lines = "$TENURE run n -- sh -c 'echo up; exec sleep 1000'; echo next";
    let mut terminal = on_a_terminal(&home, lines);
    assert_eq!(terminal.line().trim_end(), "up");
    type_keys(&terminal, CTRL_C);
    let rest = terminal.rest();
    assert!(!rest.iter().any(|line| line.contains("next")), "{rest:?}");
}

/// A trap that prints the exit code of the interrupted step, and the lock's state.
const REPORTING: &str = r#"trap 'echo interrupted $? $($TENURE status n 2>/dev/null); exit' INT"#;

/// Runs `step` in a script with the trap [`REPORTING`], presses Ctrl-C when the step prints `up`,
/// and returns the last line.
fn after_ctrl_c(step: &str) -> String {
    let home = Home::new();
    let mut terminal = on_a_terminal(&home, &format!("{REPORTING}; {step}; echo next"));
    while terminal.line().trim_end() != "up" {}
    type_keys(&terminal, CTRL_C);
    terminal.rest().pop().unwrap()
}

#[test]
fn a_handled_ctrl_c_reaches_the_script_after_the_release_and_keeps_the_exit_code() {
    for (start, handler, code) in [
        ("run n", "exit 7", 7),
        ("run n", "exit 0", 0),
        ("run n", "sleep 0.2; kill -KILL 0", 137),
        ("elect --store $XDG_STATE_HOME/tenure/locks n", "exit 7", 7),
        ("run outer -- $TENURE run n", "exit 7", 7),
    ] {
        let job = format!(r#"trap "{handler}" INT; echo up; while :; do sleep 0.05; done"#);
        let last = after_ctrl_c(&format!("$TENURE {start} -- sh -c '{job}'"));
        let is_right = last.contains(&format!("interrupted {code} ")) && last.contains("free");
        assert!(is_right, "{start}, {handler}: {last}");
    }
}

#[test]
fn a_leader_that_got_ctrl_c_and_then_lost_its_lease_does_not_campaign_again() {
    let job = r#"trap "rm -r $XDG_STATE_HOME/tenure/locks" INT; echo up
        while :; do sleep 0.05; done"#;
    let elect = "$TENURE elect --store $XDG_STATE_HOME/tenure/locks --ttl 15s n";
    let last = after_ctrl_c(&format!("{elect} -- sh -c '{job}'"));
    assert!(last.contains("interrupted 70 "), "{last}");
}

#[test]
fn an_interrupt_that_is_sent_to_tenure_alone_does_not_reach_the_script() {
    let job = format!(
        r#"trap "exit 7" INT; {FIND_TENURE}; kill -INT $tenure; while :; do sleep 0.05; done"#
    );
    let home = Home::new();
    let lines = format!("{REPORTING}; $TENURE run n -- sh -c '{job}'; echo next $?");
    assert_eq!(on_a_terminal(&home, &lines).rest().concat().trim_end(), "next 7");
}

#[test]
fn an_interrupt_that_the_job_sends_to_its_own_group_does_not_reach_the_script() {
    // The job sends INT to its own process group, as `timeout --signal INT` does.
    let job = r#"trap "exit 7" INT; kill -INT 0; while :; do sleep 0.05; done"#;
    let home = Home::new();
    let lines = format!("{REPORTING}; $TENURE run n -- sh -c '{job}'; echo next $?");
    assert_eq!(on_a_terminal(&home, &lines).rest().concat().trim_end(), "next 7");
}

#[test]
fn ctrl_z_also_suspends_the_calling_script() {
    let command = r#"$TENURE run n -- sh -c "echo up; read word; echo heard \$word"; echo next"#;
    for around in ["", "$TENURE run outer -- "] {
        let home = Home::new();
        let lines = format!("set -m; sh -c '{around}{command}'; echo stopped; fg >/dev/null");
        let mut terminal = on_a_terminal(&home, &lines);
        assert_eq!(terminal.line().trim_end(), "up");
        type_keys(&terminal, CTRL_Z);
        while !terminal.line().trim_end().ends_with("stopped") {}
        type_keys(&terminal, b"hello\n");
        let rest = terminal.rest();
        assert!(rest.iter().any(|line| line.trim_end() == "heard hello"), "{around}: {rest:?}");
        assert!(rest.iter().any(|line| line.trim_end() == "next"), "{around}: {rest:?}");
    }
}

#[test]
fn background_waiter_draws_no_status_line() {
    let home = Home::new();
    let mut holder = home.start(["run", "n", "--", "sh", "-c", "echo held; sleep 1000"]);
    assert_eq!(holder.line(), "held");
    let mut terminal = on_a_terminal(&home, "set -m; $TENURE run n -- echo ran & wait");
    let output = terminal.line();
    assert!(output.contains("waiting") && !output.contains('\x1b'), "{output:?}");
    drop(holder);
    let rest = terminal.rest();
    assert!(rest.iter().any(|line| line.trim_end() == "ran"), "{rest:?}");
    assert!(!rest.iter().any(|line| line.contains('\x1b')), "{rest:?}");
}

#[test]
fn ctrl_z_has_no_effect_without_job_control() {
    let home = Home::new();
    let mut holder = home.start(["run", "n", "--", "sh", "-c", "echo held; sleep 1000"]);
    assert_eq!(holder.line(), "held");
    let lines = "$TENURE run --json n -- sh -c 'echo started; read word; echo heard $word'";
    let mut terminal = on_a_terminal(&home, lines);
    while !terminal.line().contains("waiting") {}
    type_keys(&terminal, CTRL_Z);
    drop(holder);
    while !terminal.line().contains("started") {}
    type_keys(&terminal, &[CTRL_Z, b"hello\n"].concat());
    let rest = terminal.rest();
    assert!(rest.iter().any(|line| line.contains("heard hello")), "{rest:?}");
}

#[test]
fn writing_to_the_terminal_with_tostop_does_not_suspend_tenure() {
    let home = Home::new();
    let lines = "set -m; stty tostop; \
        $TENURE run --ttl 60s n -- sh -c 'echo up; exec sleep 1000'; echo code $?";
    let mut terminal = on_a_terminal(&home, lines);
    assert_eq!(terminal.line().trim_end(), "up");
    home.delete_locks();
    let rest = terminal.rest();
    assert!(rest.iter().any(|line| line.contains("code 70")), "{rest:?}");
}

#[test]
fn command_in_a_pipeline_can_read_the_terminal() {
    for lines in [
        "$TENURE run n -- sh -c 'read word; echo heard $word' | cat",
        "echo | $TENURE run n -- sh -c 'read word </dev/tty; echo heard $word'",
    ] {
        let home = Home::new();
        let mut terminal = on_a_terminal(&home, lines);
        type_keys(&terminal, b"hello\n");
        let output = terminal.rest();
        assert!(output.iter().any(|line| line.contains("heard hello")), "{lines}: {output:?}");
    }
}

#[test]
fn a_scheduled_job_that_handles_a_key_and_exits_0_is_not_recorded() {
    let home = Home::new();
    let job = r#"trap "exit 0" INT QUIT; echo up; while :; do sleep 0.05; done"#;
    let run = |job: &str| {
        let run = "$TENURE run --once-per 1d --due @1600000000 n -- sh -c";
        on_a_terminal(&home, &format!("ulimit -c 0; {run} '{job}'; echo code $?"))
    };
    for key in [CTRL_C, CTRL_BACKSLASH] {
        let mut terminal = run(job);
        while terminal.line().trim_end() != "up" {}
        type_keys(&terminal, key);
        let rest = terminal.rest().concat();
        assert!(rest.contains("not recorded") && rest.contains("code 0"), "{rest}");
    }
    let kills_its_group = run("sleep 0.2; kill -KILL 0").rest().concat();
    assert_eq!(kills_its_group.trim_end(), "code 137");
    let cleans_up = run(r#"trap "" TERM; sleep 0.2; kill 0; echo ran"#).rest().concat();
    assert_eq!(cleans_up.replace('\r', ""), "rancode 0");
    assert!(run("echo ran").rest().concat().contains("has already run"));
}

#[test]
fn a_scheduled_job_that_is_stopped_does_not_hide_the_watchdogs_death() {
    let home = Home::new();
    // The signal that tenure passes on shows that the watchdog has finished starting the job.
    let job = r#"trap "echo $PPID $$; kill -STOP 0" USR1
        read _ _ _ tenure _ < /proc/$PPID/stat; kill -USR1 $tenure
        while :; do sleep 0.05; done"#;
    let lines = format!("$TENURE run --once-per 1d n -- sh -c '{job}' 2>/dev/null; echo code $?");
    let mut terminal = on_a_terminal(&home, &lines);
    let line = terminal.line();
    let (watchdog, job) = line.trim_end().split_once(' ').unwrap();
    while !fs::read_to_string(format!("/proc/{job}/stat")).unwrap().contains(") T") {
        thread::sleep(Duration::from_millis(1));
    }
    kill(Pid::from_raw(watchdog.parse().unwrap()), Signal::SIGKILL).unwrap();
    assert_eq!(terminal.line().trim_end(), "code 71");
}

#[test]
fn a_kubeconfigs_plugin_gets_the_input_only_on_a_terminal_and_at_connect() {
    let [_etcd, api] = kubernetes::start().unwrap();
    let home = Home::new();
    let file = |name: &str| home.folder.path().join(name);
    // The token has expired, so the first renewal runs the plugin again.
    let plugin = format!(
        "[ -t 0 ] && input=terminal || input=\"<$(cat)>\"
        echo $input $(echo $KUBERNETES_EXEC_INFO | grep -oE 'true|false') >>runs
        echo 'status: {{token: {LOCKER}, expirationTimestamp: \"2000-01-01T00:00:00Z\"}}'"
    );
    fs::write(file("plugin"), plugin).unwrap();
    let refreshed = "run -c 'until [ $(wc -l <runs) -gt 1 ]; do sleep 0.1; done'";
    for (mode, line, expected) in [
        ("IfAvailable", "echo data | run grep data", "<> false\n"),
        ("Always", "echo data | run grep data", "<> false\n"),
        ("Never", "run true", "<> false\n"),
        ("IfAvailable", refreshed, "terminal true\n<> false\n"),
    ] {
        let user = format!("exec: {{command: sh, args: [plugin], interactiveMode: {mode}}}");
        kubernetes::write_kubeconfig(&file("config"), &kubernetes::cluster(api.port()), &user)
            .unwrap();
        let run = r#"run() { $TENURE run --store k8s://?kubeconfig=config --ttl 12s n "$@"; }"#;
        let lines = format!("cd $XDG_STATE_HOME; : >runs; {run}; {line}");
        let mut terminal = on_a_terminal(&home, &lines);
        let shown = terminal.rest();
        let runs = fs::read_to_string(file("runs")).unwrap();
        assert!(terminal.code() == 0 && runs.starts_with(expected), "{line}: {runs}{shown:?}");
    }
}
