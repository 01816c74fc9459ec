//! Shared helpers for the command's tests: a private state folder, and running processes whose
//! output is read line by line. The crate `tenure-cli-tests` includes this file too.

#![allow(
    dead_code,
    unreachable_pub,
    unexpected_cfgs,
    missing_debug_implementations,
    clippy::unwrap_used,
    clippy::unwrap_in_result,
    reason = "each test uses what it needs"
)]

pub mod exit;
pub mod leaks;

use std::{
    env,
    ffi::OsStr,
    io::{BufRead, BufReader, Read},
    path::PathBuf,
    process::{Child, Command, ExitStatus, Output, Stdio},
    sync::mpsc::{Receiver, RecvTimeoutError, channel},
    thread,
    time::Duration,
};

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use tempfile::TempDir;

/// Whether the command is built to follow a job's descendants, and not only its process group.
pub const FOLLOWS_DESCENDANTS: bool = cfg!(all(target_os = "linux", not(tenure_portable)));

/// Starts a process as far from the job as the command can still follow it.
pub const SETSID: &str = if FOLLOWS_DESCENDANTS { "setsid" } else { "" };

/// A job's shell command that sets `$tenure` to the process ID of `tenure run`.
pub const FIND_TENURE: &str = if cfg!(target_os = "linux") {
    "read _ _ _ tenure _ < /proc/$PPID/stat"
} else {
    "tenure=$(ps -o ppid= -p $PPID)"
};

/// Returns the command under test: `TENURE`, or `tenure` in the target folder.
pub fn program() -> PathBuf {
    if let Some(own) = option_env!("CARGO_BIN_EXE_tenure")
        && env::var_os("TENURE").is_none()
    {
        return own.into();
    }
    let built = || {
        let test = env::current_exe().unwrap();
        test.ancestors().find(|folder| folder.join(".cargo-lock").exists()).unwrap().join("tenure")
    };
    let path = env::var_os("TENURE").map_or_else(built, PathBuf::from);
    assert!(
        path.is_file(),
        "{} is missing: run `cargo build -p tenure-cli --all-features`, or set TENURE to the command",
        path.display()
    );
    path
}

/// A temporary state folder for one test.
pub struct Home {
    pub folder: TempDir,
}

impl Home {
    pub fn new() -> Self {
        Self { folder: tempfile::tempdir().unwrap() }
    }

    /// Returns a command that runs `tenure` with these arguments.
    pub fn tenure<S: AsRef<OsStr>>(&self, arguments: impl IntoIterator<Item = S>) -> Command {
        let mut command = Command::new(program());
        command
            .env_remove("TENURE_STORE")
            .env_remove("CRON_TZ")
            .env("TZ", "UTC")
            .env("XDG_STATE_HOME", self.folder.path())
            .stdin(Stdio::null())
            .args(arguments);
        command
    }

    /// Returns a command that runs `line` in a shell, with this folder as its home and working
    /// folder, and `tenure` on its path.
    pub fn shell(&self, line: &str) -> Command {
        let folder = self.folder.path();
        if std::fs::create_dir(folder.join("bin")).is_ok() {
            std::os::unix::fs::symlink(program(), folder.join("bin/tenure")).unwrap();
        }
        let mut command = Command::new("sh");
        command
            .args(["-c", line])
            .current_dir(folder)
            .env_clear()
            .env("PATH", format!("{}/bin:{}", folder.display(), env::var("PATH").unwrap()))
            .env("HOME", folder)
            .env("TZ", "UTC")
            .env("XDG_STATE_HOME", folder)
            .stdin(Stdio::null());
        command
    }

    /// Starts `tenure run` with these options and name, and returns once its command runs.
    pub fn hold(&self, arguments: &[&str]) -> Running {
        let mut run = self.start_holder(arguments);
        run.line();
        run
    }

    /// Like [`hold`](Self::hold), but does not wait. The command prints its slot and tokens.
    pub fn start_holder(&self, arguments: &[&str]) -> Running {
        let script = "echo $TENURE_SLOT:$TENURE_TOKEN:$TENURE_READ_TOKEN; exec sleep 1000";
        self.start([&["run"], arguments, &["--", "sh", "-c", script]].concat())
    }

    /// Returns the option that names the default store's folder, as `tenure elect` needs.
    pub fn named_store(&self) -> String {
        format!("--store-file={}/tenure/locks", self.folder.path().display())
    }

    /// Deletes the default store's folder, in which a new holder may still be creating files.
    pub fn delete_locks(&self) {
        let delete = || std::fs::remove_dir_all(self.folder.path().join("tenure/locks"));
        for _ in 0..10 {
            if delete().is_ok() {
                return;
            }
        }
        delete().unwrap();
    }

    /// Runs `tenure` to completion, and parses each line of its standard output as JSON.
    pub fn objects(&self, arguments: &[&str]) -> Vec<serde_json::Value> {
        objects(&stdout(&self.output(arguments)))
    }

    /// Runs `tenure` to completion.
    pub fn output<S: AsRef<OsStr>>(&self, arguments: impl IntoIterator<Item = S>) -> Output {
        self.tenure(arguments).output().unwrap()
    }

    /// Starts `tenure`, and captures its standard output and standard error.
    pub fn start<S: AsRef<OsStr>>(&self, arguments: impl IntoIterator<Item = S>) -> Running {
        Running::of(&mut self.tenure(arguments))
    }
}

/// Every URL scheme of a server that the first release accepts.
pub const SCHEMES: [&str; 27] = [
    "redis",
    "rediss",
    "unix",
    "redlock",
    "redlocks",
    "postgres",
    "postgresql",
    "postgres+advisory",
    "postgresql+advisory",
    "mysql",
    "mariadb",
    "mysql+getlock",
    "mariadb+getlock",
    "sqlserver",
    "mssql",
    "sqlserver+applock",
    "mssql+applock",
    "etcd",
    "etcds",
    "zookeeper",
    "zookeepers",
    "azure-blob",
    "azure-blob+http",
    "cosmos",
    "cosmos+http",
    "azure-table",
    "azure-table+http",
];

/// A running `tenure`. Dropping it kills the process, which ends its command too.
pub struct Running {
    pub child: Child,
    stdout: Lines,
    stderr: Lines,
}

impl Running {
    pub fn of(command: &mut Command) -> Self {
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let stdout = Lines::from(child.stdout.take().unwrap());
        let stderr = Lines::from(child.stderr.take().unwrap());
        Self { child, stdout, stderr }
    }

    /// Returns the next line of standard output, and fails if there is none.
    pub fn line(&mut self) -> String {
        self.next_line().expect("the command should print another line")
    }

    /// Returns the next line of standard output, or `None` at its end.
    pub fn next_line(&mut self) -> Option<String> {
        self.stdout.next()
    }

    /// Reads standard output to its end.
    pub fn rest(&mut self) -> Vec<String> {
        self.stdout.by_ref().collect()
    }

    /// Waits for a line of standard error that contains `text`, and returns it.
    pub fn expect_stderr(&mut self, text: &str) -> String {
        let mut seen = Vec::new();
        for line in self.stderr.by_ref() {
            if line.contains(text) {
                return line;
            }
            seen.push(line);
        }
        panic!("standard error ended without {text:?}: {seen:#?}");
    }

    /// Waits for the JSON event `event`, and checks its fields with [`assert_fields`].
    pub fn expect_event(&mut self, event: &str, fields: &str) {
        let line = self.expect_stderr(&format!(r#""event":"{event}""#));
        assert_fields(&line, &format!("name:s {fields}"));
    }

    /// Reads standard error to its end.
    pub fn rest_of_stderr(&mut self) -> Vec<String> {
        self.stderr.by_ref().collect()
    }

    pub fn signal(&self, signal: Signal) {
        kill(self.pid(), signal).unwrap();
    }

    /// Ends the command with TERM, and waits until the lock is released.
    pub fn stop(&mut self) {
        self.signal(Signal::SIGTERM);
        assert_eq!(self.code(), exit::TERMINATED);
    }

    pub fn pid(&self) -> Pid {
        Pid::from_raw(self.child.id().cast_signed())
    }

    pub fn code(&mut self) -> i32 {
        self.wait().code().expect("tenure should exit, and not be killed")
    }

    pub fn wait(&mut self) -> ExitStatus {
        self.child.wait().unwrap()
    }
}

/// The lines of a pipe. A minute without a line fails the test.
struct Lines(Receiver<String>);

impl Lines {
    fn from(pipe: impl Read + Send + 'static) -> Self {
        let (sender, receiver) = channel();
        thread::spawn(move || {
            for line in BufReader::new(pipe).lines() {
                if sender.send(line.unwrap()).is_err() {
                    return;
                }
            }
        });
        Self(receiver)
    }
}

impl Iterator for Lines {
    type Item = String;

    fn next(&mut self) -> Option<String> {
        match self.0.recv_timeout(Duration::from_secs(60)) {
            Ok(line) => Some(line),
            Err(RecvTimeoutError::Disconnected) => None,
            Err(RecvTimeoutError::Timeout) => panic!("no output for a minute"),
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ended = self.child.kill();
        let _waited = self.child.wait();
    }
}

pub fn stdout(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).unwrap()
}

pub fn stderr(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

/// Parses each line as JSON.
pub fn objects(lines: &str) -> Vec<serde_json::Value> {
    lines.lines().map(|line| serde_json::from_str(line).expect(line)).collect()
}

/// Returns whether the process exists, even as a zombie.
pub fn exists(pid: &str) -> bool {
    kill(Pid::from_raw(pid.parse().unwrap()), None).is_ok()
}

/// Waits until the process has ended. Its parent may not have reaped it yet.
pub fn until_gone(pid: &str) {
    while is_running(pid) {
        thread::sleep(Duration::from_millis(1));
    }
}

/// Returns whether the process exists and is not a zombie.
pub fn is_running(pid: &str) -> bool {
    let state = if cfg!(target_os = "linux") {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        stat.rsplit(')').next().unwrap().to_owned()
    } else {
        stdout(&Command::new("ps").args(["-o", "stat=", "-p", pid]).output().unwrap())
    };
    state.trim().chars().next().is_some_and(|state| state != 'Z')
}

/// Reads the clock that times leases, in milliseconds.
pub fn boottime_ms() -> u64 {
    #[cfg(target_os = "linux")]
    let time = nix::time::ClockId::CLOCK_BOOTTIME.now().unwrap();
    #[cfg(not(target_os = "linux"))]
    let time = nix::time::ClockId::CLOCK_MONOTONIC.now().unwrap();
    time.tv_sec().unsigned_abs() * 1_000 + time.tv_nsec().unsigned_abs() / 1_000_000
}

/// A leader's command that exits 7 and leaves three processes behind: one that handles TERM, one in
/// another session, and one there that ignores TERM. Each prints its process id first.
const LEAVES_CHILDREN: &str = r#"cd "$XDG_STATE_HOME"; mkfifo ready; exec 3<>ready
    sh -c 'trap "echo TERM; exit" TERM; echo $$; echo >&3; while :; do sleep 0.05; done' &
    setsid sh -c 'echo $$; echo >&3; exec sleep 100' &
    setsid sh -c 'trap "" TERM; echo $$; echo >&3; exec sleep 100' &
    read a <&3; read b <&3; read c <&3; exit 7"#;

/// Checks that `tenure elect` stops what its command left behind before the next leader starts.
pub fn check_leftovers_are_stopped(store: &[&str]) {
    let home = Home::new();
    let elect = |script: &str| {
        let rest = ["--grace", "2s", "office", "--", "sh", "-c", script];
        home.start(["elect"].iter().chain(store).chain(&rest))
    };
    let mut first = elect(&LEAVES_CHILDREN.replace("setsid", SETSID));
    let pids = [first.line(), first.line(), first.line()].join(" ");
    let mut next = elect(&format!("for p in {pids}; do kill -0 $p && echo alive; done; echo led"));
    assert_eq!(next.line(), "led");
    assert_eq!((first.rest(), first.code()), (vec!["TERM".to_owned()], 7));
    first.expect_stderr("is being stopped");
}

/// Fails unless `line` is a JSON object with these fields. Each is written `name:type`, where the
/// type is `s`tring, `n`umber, `b`oolean or `a`rray, followed by `?` if it may be null.
pub fn assert_fields(line: &str, fields: &str) {
    let object: serde_json::Value = serde_json::from_str(line).unwrap();
    for (name, kind) in fields.split_whitespace().map(|field| field.split_once(':').unwrap()) {
        let found = match object.pointer(&format!("/{name}")) {
            Some(serde_json::Value::String(_)) => 's',
            Some(serde_json::Value::Number(_)) => 'n',
            Some(serde_json::Value::Bool(_)) => 'b',
            Some(serde_json::Value::Array(_)) => 'a',
            Some(serde_json::Value::Null) => '?',
            Some(serde_json::Value::Object(_)) | None => '!',
        };
        assert!(kind.contains(found), "{name}:{kind} is not in {line}");
    }
}
