//! Tests that need other processes: exclusion, a killed or stopped holder, an inherited descriptor,
//! and a failing write.
//!
//! The last argument of a request is a client's number. `token(reply, n)` checks that the reply is
//! a grant to client `n`, and returns its fencing token.

#![allow(clippy::unwrap_used, reason = "what fails here fails the test")]

use std::{
    env, fs,
    io::{BufRead, BufReader, Read, Write},
    path::Path,
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
};

use crate::support::*;
#[cfg(unix)]
use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};
use tenure_core::Reply;
use tenure_file::FileStore;
use tenure_store::Inspection;

/// The variable that passes the store's folder to a child. Without it, the child's test does
/// nothing.
const FOLDER: &str = "TENURE_FILE_TEST_FOLDER";

/// A process that holds the lock "nightly" until its standard input ends.
struct Holder {
    child: Child,
    stdin: Option<ChildStdin>,
    stdout: BufReader<ChildStdout>,
    token: u64,
}

impl Holder {
    fn start(fixture: &Fixture) -> Self {
        let mut child = this_test("child_that_holds")
            .env(FOLDER, fixture.folder.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let stdin = child.stdin.take();
        let mut stdout = BufReader::new(child.stdout.take().unwrap());
        let mut line = String::new();
        let token = loop {
            line.clear();
            assert_ne!(stdout.read_line(&mut line).unwrap(), 0, "the child did not get the lock");
            if let Some(token) = line.trim().strip_prefix("token ") {
                break token.parse().unwrap();
            }
        };
        Self { child, stdin, stdout, token }
    }

    #[cfg(unix)]
    fn pid(&self) -> Pid {
        Pid::from_child(&self.child)
    }

    fn kill(mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

/// Returns a command that runs one test of this test binary.
fn this_test(test: &str) -> Command {
    let mut command = Command::new(env::current_exe().unwrap());
    command.args(["--exact", &format!("processes::{test}"), "--nocapture"]);
    command
}

/// The body of the child process that [`Holder`] starts.
#[test]
fn child_that_holds() {
    let Ok(folder) = env::var(FOLDER) else { return };
    let store = FileStore::open(folder).unwrap();
    // The test harness has started a line, so begin a new one.
    println!("\ntoken {}", token(acquire(&store, "nightly", 1), 1));
    std::io::stdout().flush().unwrap();
    std::io::stdin().read_to_end(&mut Vec::new()).unwrap();
    assert_reply(renew(&store, "nightly", 1), Reply::Renewed { term: TTL });
    assert_reply(release(&store, "nightly", 1), Reply::Released);
}

#[test]
fn processes_exclude_each_other() {
    let fixture = Fixture::new();
    let mut holder = Holder::start(&fixture);
    assert_busy(acquire(&fixture.store, "nightly", 2));
    let Inspection::Held { holder: Some(who), .. } = inspect(&fixture.store, "nightly") else {
        panic!("not held")
    };
    assert!(who.starts_with(&format!("pid {} on ", holder.child.id())), "{who}");

    // Closing its input makes the child release the lock.
    drop(holder.stdin.take());
    holder.stdout.read_to_end(&mut Vec::new()).unwrap();
    assert!(holder.child.wait().unwrap().success());
    assert_eq!(inspect(&fixture.store, "nightly"), Inspection::Free);
    assert_eq!(token(acquire(&fixture.store, "nightly", 2), 2), holder.token + 1);
}

/// The body of a child process. It acquires the lock repeatedly, and increments a number in a file
/// that only the lock protects.
#[test]
fn child_that_counts() {
    let Ok(folder) = env::var("TENURE_FILE_TEST_COUNT") else { return };
    let store = FileStore::open(&folder).unwrap();
    let count = Path::new(&folder).join("count");
    for round in 0..ROUNDS {
        let granted = loop {
            match acquire(&store, "nightly", round) {
                Ok(Reply::Granted { token, .. }) => break token,
                reply => assert_busy(reply),
            }
        };
        let before: u64 = fs::read_to_string(&count).map_or(0, |text| text.parse().unwrap());
        fs::write(&count, (before + 1).to_string()).unwrap();
        assert_eq!(granted.get(), before + 1, "one token for each grant, in their order");
        assert_reply(release(&store, "nightly", round), Reply::Released);
    }
}

const ROUNDS: u8 = 8;

#[test]
fn racing_processes_lose_no_update_and_share_no_token() {
    const PROCESSES: u64 = 3;
    let fixture = Fixture::new();
    let children: Vec<Child> = (0..PROCESSES)
        .map(|_| {
            this_test("child_that_counts")
                .env("TENURE_FILE_TEST_COUNT", fixture.folder.path())
                .stdout(Stdio::piped())
                .spawn()
                .unwrap()
        })
        .collect();
    for child in children {
        let output = child.wait_with_output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
    }
    let next = token(acquire(&fixture.store, "nightly", 1), 1);
    assert_eq!(next, PROCESSES * u64::from(ROUNDS) + 1);
}

/// The lock is free once the dead process has been reaped, and tokens keep rising.
#[test]
fn killed_holder_frees_the_lock_at_once() {
    let fixture = Fixture::new();
    let mut last = 0;
    for number in 2..5 {
        let holder = Holder::start(&fixture);
        assert!(holder.token > last);
        last = holder.token;
        holder.kill();
        assert_eq!(inspect(&fixture.store, "nightly"), Inspection::Free);
        let next = token(acquire(&fixture.store, "nightly", number), number);
        assert!(next > last);
        last = next;
        release(&fixture.store, "nightly", number).unwrap();
    }
}

#[cfg(unix)]
#[test]
fn stopped_holder_keeps_the_lock() {
    let fixture = Fixture::new();
    let holder = Holder::start(&fixture);
    kill_process(holder.pid(), Signal::STOP).unwrap();
    let (_, status) = waitpid(Some(holder.pid()), WaitOptions::UNTRACED).unwrap().unwrap();
    assert!(status.stopped());
    assert_busy(acquire(&fixture.store, "nightly", 2));
    assert!(matches!(inspect(&fixture.store, "nightly"), Inspection::Held { .. }));
    holder.kill();
    token(acquire(&fixture.store, "nightly", 2), 2);
}

/// `tenure run` relies on this: the lock outlives its holder in any process that has its
/// descriptor.
#[cfg(unix)]
#[test]
fn a_descriptor_in_another_process_holds_the_lock() {
    let Fixture { store, folder } = Fixture::new();
    token(acquire(&store, "nightly", 1), 1);
    let descriptor = store.descriptor(&name("nightly")).unwrap();
    let mut inheritor =
        Command::new("cat").stdin(Stdio::piped()).stdout(Stdio::from(descriptor)).spawn().unwrap();
    drop(store);

    let store = FileStore::open(folder.path()).unwrap();
    assert_busy(acquire(&store, "nightly", 2));
    drop(inheritor.stdin.take());
    assert!(inheritor.wait().unwrap().success());
    // Another test's child may have a copy too, between its fork and its exec.
    while !matches!(acquire(&store, "nightly", 2), Ok(Reply::Granted { .. })) {}
}

#[cfg(target_os = "linux")]
#[test]
fn flock_1_on_the_lock_file_excludes_and_is_excluded() {
    let fixture = Fixture::new();
    let flock = || {
        let mut flock = Command::new("flock");
        flock.arg("--nonblock").arg(fixture.path("nightly.lock"));
        flock
    };
    assert_eq!(token(acquire(&fixture.store, "nightly", 1), 1), 1);
    assert_eq!(flock().arg("true").status().unwrap().code(), Some(1));
    release(&fixture.store, "nightly", 1).unwrap();

    let holds = ["sh", "-c", "echo held; exec cat"];
    let mut holder =
        flock().args(holds).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut line = String::new();
    BufReader::new(holder.stdout.take().unwrap()).read_line(&mut line).unwrap();
    assert_eq!(line, "held\n");
    assert_busy(acquire(&fixture.store, "nightly", 2));
    let held = Inspection::Held { token: None, remaining: None, holder: None };
    assert_eq!(inspect(&fixture.store, "nightly"), held);
    drop(holder.stdin.take());
    assert!(holder.wait().unwrap().success());
    assert_eq!(token(acquire(&fixture.store, "nightly", 2), 2), 2);
}

/// The body of a child process whose file size limit is zero.
#[cfg(unix)]
#[test]
fn child_without_room() {
    let Ok(folder) = env::var("TENURE_FILE_TEST_NO_ROOM") else { return };
    let store = FileStore::open(folder).unwrap();
    let error = acquire(&store, "nightly", 1).unwrap_err();
    assert_eq!(
        error.failure(),
        tenure_core::Failure::Refused { permanent: true, retry_after: None }
    );
    assert!(error.to_string().contains("nightly.token"), "{error}");
    assert!(error.to_string().contains("ulimit -f"), "{error}");
    assert_reply(release(&store, "nightly", 1), Reply::Gone);
}

/// Causes a real write error with the file size limit. The unit tests inject every other failure.
#[cfg(unix)]
#[test]
fn failed_write_grants_nothing() {
    let fixture = Fixture::new();
    let test = this_test("child_without_room");
    let outcome = Command::new("sh")
        .args(["-c", "trap '' XFSZ; ulimit -f 0; \"$@\" | cat; exit $?", "sh"])
        .arg(test.get_program())
        .args(test.get_args())
        .env("TENURE_FILE_TEST_NO_ROOM", fixture.folder.path())
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&outcome.stdout);
    assert!(text.contains("1 passed"), "{text}{}", String::from_utf8_lossy(&outcome.stderr));
    assert_eq!(token(acquire(&fixture.store, "nightly", 1), 1), 1);
}
