//! The command beside other users and under resource limits. These tests act as root and as users
//! without an account, so they need root, or `sudo` without a password.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    process::{self, Command, Stdio},
    sync::atomic::{AtomicU32, Ordering},
};

use nix::unistd::geteuid;
use tempfile::TempDir;

use crate::{
    redis_server::Server,
    support::{Running, exit, program, stderr, stdout},
};

/// A folder with the command and a `home`, which belongs to a user ID that no other test uses.
struct Machine {
    folder: TempDir,
    user: u32,
}

impl Machine {
    fn new() -> Self {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        // The ID is above those of ordinary accounts, and leaves room for 16 tests in each process.
        let user = 100_000 + process::id() * 16 + NEXT.fetch_add(1, Ordering::Relaxed);
        let machine = Self { folder: tempfile::tempdir().unwrap(), user };
        fs::set_permissions(machine.folder.path(), fs::Permissions::from_mode(0o755)).unwrap();
        // Other users may be unable to reach the build folder.
        let copy = machine.folder.path().join("tenure");
        let copied = Command::new("cp").arg(program()).arg(copy).status().unwrap();
        assert!(copied.success());
        machine.expect("chown 0 . && mkdir home && chown $USER_ID home", 0);
        machine
    }

    /// Returns a command that runs `line` as root with the user's `HOME`, as under `sudo -E`.
    /// `$AS_USER` switches to the user.
    fn shell(&self, line: &str) -> Command {
        let folder = self.folder.path().display();
        let user = self.user;
        let mut command = Command::new(if geteuid().is_root() { "env" } else { "sudo" });
        if !geteuid().is_root() {
            command.args(["-n", "env"]);
        }
        command.args([
            "-i".to_owned(),
            format!("PATH={folder}:/usr/bin:/bin"),
            format!("HOME={folder}/home"),
            format!("USER_ID={user}"),
            format!("AS_USER=setpriv --reuid={user} --regid={user} --clear-groups"),
        ]);
        command.args(["sh", "-c", line]).current_dir(self.folder.path()).stdin(Stdio::null());
        command
    }

    /// Runs `line` as root and checks its exit code. Returns standard output and standard error.
    #[track_caller]
    fn expect(&self, line: &str, code: i32) -> String {
        let output = self.shell(line).output().unwrap();
        let text = stdout(&output) + &stderr(&output);
        assert_eq!(output.status.code(), Some(code), "{line}: {text}");
        text
    }

    /// Holds `job` as the user, until the result is dropped.
    fn hold(&self, options: &str) -> Running {
        let line = format!("exec $AS_USER tenure run {options} job -c 'echo held; read line'");
        let mut run = Running::of(self.shell(&line).stdin(Stdio::piped()));
        assert_eq!(run.line(), "held");
        run
    }

    /// Lists the files in `home`, with their owners, sizes and times.
    fn home(&self) -> String {
        self.expect("find home -printf '%p %U %s %T@\\n' | sort", 0)
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        let _best_effort = self.shell(&format!("rm -rf ./*; chown {} .", geteuid())).status();
    }
}

#[test]
fn read_only_commands_create_nothing() {
    let machine = Machine::new();
    machine.expect("$AS_USER touch home/app.db", 0);
    let before = machine.home();
    for store in
        ["", "--store ./home/a/b", "--store sqlite:home/new.db", "--store sqlite:home/app.db"]
    {
        for user in ["$AS_USER", ""] {
            assert!(
                machine.expect(&format!("{user} tenure status {store} job"), 0).starts_with("free")
            );
            assert!(machine.expect(&format!("{user} tenure list {store}"), 0).contains("no lock"));
            machine.expect(&format!("{user} tenure leader {store} job"), 1);
        }
        machine.expect(&format!("$AS_USER tenure doctor {}", store.replace("--store", "")), 0);
        machine.expect(&format!("! $AS_USER tenure break {store} job --token 1"), 0);
        assert_eq!(machine.home(), before, "{store}");
    }

    // A store that the user cannot reach is not called empty.
    machine.expect(
        "mkdir -m 700 private && $AS_USER tenure status --store ./private/locks job",
        exit::UNAVAILABLE,
    );
}

#[test]
fn root_leaves_nothing_in_the_home_of_another_user() {
    let machine = Machine::new();
    let server = Server::start(&[]);
    machine.expect("mkdir elsewhere && $AS_USER ln -s ../elsewhere home/out && ln -s home in", 0);
    let before = machine.home();
    machine.expect(&format!("tenure run --store {} job true", server.url()), 0);
    for line in [
        "tenure run job true",
        "tenure elect --store ./home/locks job true",
        "tenure doctor",
        "tenure store init",
        "tenure store prune --all-clients-upgraded",
        "tenure fence install data 1",
        "tenure run --store ./home/locks job true",
        "tenure run --store ./home/out/locks job true",
        "tenure run --store ./in/locks job true",
        "tenure run --store ./missing/../home/locks job true",
        "tenure run --store sqlite:home/locks.db job true",
        "XDG_STATE_HOME=$HOME/state HOME=/ tenure run job true",
    ] {
        let text = machine.expect(line, exit::UNAVAILABLE);
        assert!(
            text.contains("root does not create") && text.contains("sudo -H"),
            "{line}: {text}"
        );
    }
    assert_eq!(machine.home(), before);
    assert_eq!(machine.expect("ls elsewhere", 0), "");
    machine.expect("$AS_USER tenure run job true", 0);
    // Any other folder of that user is the caller's choice.
    machine.expect("mkdir app && chown $USER_ID app && tenure run --store ./app/locks job true", 0);
}

#[test]
fn root_sees_the_holders_of_a_users_folder_but_follows_none_of_their_links() {
    let machine = Machine::new();
    let _holder = machine.hold("--store ./home/app/locks --label nightly");
    machine.expect("ln -s home/app ours && $AS_USER ln -s app home/theirs", 0);
    machine.expect("$AS_USER ln -s job.lock home/app/locks/link.lock", 0);
    let before = machine.home();
    for folder in ["home/app/locks", "ours/locks"] {
        assert!(
            machine
                .expect(&format!("tenure status --store ./{folder} job"), exit::BUSY)
                .contains("nightly")
        );
        assert_eq!(
            machine.expect(&format!("tenure list --json --store ./{folder}"), 0).lines().count(),
            1
        );
    }
    for arguments in ["home/theirs/locks job", "home/app/locks link"] {
        let text =
            machine.expect(&format!("tenure status --store ./{arguments}"), exit::UNAVAILABLE);
        assert!(text.contains("symbolic links are not followed"), "{text}");
    }
    machine.expect("$AS_USER tenure status --store ./home/theirs/locks job", exit::BUSY);
    assert_eq!(machine.home(), before);
    // Root's own store may be behind any link, as in a deployment's `current`.
    machine.expect("mkdir own && $AS_USER ln -s ../own home/current", 0);
    let ask = "tenure status --store ./home/current/locks job";
    machine.expect(&format!("tenure run --store ./own/locks job {ask}"), exit::BUSY);
}

#[test]
fn two_users_are_told_how_to_share_a_lock() {
    let machine = Machine::new();
    machine.expect("$AS_USER tenure run --store ./home/locks job true", 0);
    machine.expect("tenure run --store ./locks job true && mkdir -m 1777 all", 0);
    for line in [
        "tenure run --store ./home/locks job true",
        "tenure doctor ./home/locks",
        "$AS_USER tenure run --store ./locks job true",
        "$AS_USER tenure status --store ./locks job",
        "tenure run --store ./all job true",
    ] {
        let text = machine.expect(line, exit::UNAVAILABLE);
        assert!(
            text.contains("between several Unix users, use an SQLite database"),
            "{line}: {text}"
        );
    }
    machine.expect("install -d -m 770 -g $USER_ID both", 0);
    machine.expect("install -m 660 -g $USER_ID /dev/null both/locks.db", 0);
    let _holder = machine.hold("--store sqlite:both/locks.db");
    machine.expect("tenure run -n --store sqlite:both/locks.db job true", exit::BUSY);
}

#[test]
fn a_resource_limit_gives_an_exit_code_and_leaves_no_lock() {
    let machine = Machine::new();
    let server = Server::start(&[]);
    let limits =
        (1..=7).map(|n| format!("nproc={n}")).chain((5..=19).map(|n| format!("nofile={n}")));
    let by_name = server.url().replace("127.0.0.1", "localhost");
    for store in [&*by_name, "./home/locks", "sqlite:home/locks.db"] {
        let mut codes = Vec::new();
        for limit in limits.clone() {
            let line = format!("$AS_USER prlimit --{limit} tenure run --store {store} job true");
            let mut run = Running::of(&mut machine.shell(&line));
            let errors = run.rest_of_stderr().concat();
            let code = run.code();
            assert!(
                [0, exit::UNAVAILABLE, exit::SYSTEM, 126].contains(&code)
                    && !errors.contains("panicked"),
                "{line}: {errors}"
            );
            machine.expect(&format!("$AS_USER tenure status --store {store} job"), 0);
            codes.push(code);
        }
        assert!(codes.contains(&0) && codes.contains(&71), "{store}: {codes:?}");
    }
    let line = "$AS_USER prlimit --fsize=0 tenure run --store sqlite:home/locks.db job true";
    let mut run = Running::of(&mut machine.shell(line));
    run.expect_stderr("ulimit -f");
    assert_eq!(run.code(), exit::SYSTEM);
    // The file that remembers the token cannot be written. The command gets the signal as usual.
    let line =
        format!("$AS_USER prlimit --fsize=0 tenure run --store {by_name} job -c 'echo >home/x'");
    machine.expect(&line, 128 + nix::libc::SIGXFSZ);
    machine.expect(&format!("tenure status --store {by_name} job"), 0);
}
