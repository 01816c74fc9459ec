//! Mutual exclusion with other libraries that lock the same path.

use std::{
    env,
    io::{BufRead as _, BufReader, Write as _},
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
};

use tenure_core::{Input, Reply};
use tenure_store::{Inspection, Store as _};
use tenure_zookeeper::ZooKeeperStore;
use zookeeper_client::{Acls, LockOptions, LockPrefix};

use crate::asking::*;

/// A kazoo client in a Python process, which takes one command per line.
struct Kazoo {
    process: Child,
    commands: ChildStdin,
    answers: BufReader<ChildStdout>,
}

impl Kazoo {
    fn start(port: u16, path: &str, patterns: &[&str]) -> Self {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/real_server/kazoo_client.py");
        let server = format!("127.0.0.1:{port}");
        // `cargo xtask test` sets this to a Python with `tests/system/interop/requirements.txt`.
        let python = env::var_os("TENURE_PYTHON").unwrap_or_else(|| "python3".into());
        let mut command = Command::new(python);
        command.arg(script).arg(server).arg(path).args(patterns);
        let mut process =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("python3 must run");

        let commands = process.stdin.take().unwrap();
        let answers = BufReader::new(process.stdout.take().unwrap());
        let mut kazoo = Self { process, commands, answers };
        assert_eq!(
            kazoo.answer(),
            "ready",
            "is kazoo installed? `cargo xtask test` does, and names it in TENURE_PYTHON"
        );
        kazoo
    }

    fn send_command(&mut self, command: &str) {
        writeln!(self.commands, "{command}").unwrap();
    }

    fn answer(&mut self) -> String {
        let mut line = String::new();
        self.answers.read_line(&mut line).unwrap();
        line.trim().to_owned()
    }

    /// Sends a command and returns the answer.
    fn run(&mut self, command: &str) -> String {
        self.send_command(command);
        self.answer()
    }
}

impl Drop for Kazoo {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Checks that Tenure and kazoo exclude each other, and are granted in order of arrival.
/// `patterns` are the additional node names that kazoo treats as queue entries.
async fn exclude_each_other(layout: &str, patterns: &[&str]) {
    let server = server(&[]);
    let port = server.port();
    let store = ZooKeeperStore::connect(&format!("{}?layout={layout}", url(port))).await.unwrap();
    let lock = name("jobs/nightly");
    let mut kazoo = Kazoo::start(port, "/jobs/nightly", patterns);

    // Tenure holds the lock. kazoo waits for it, and a second attempt of Tenure waits behind kazoo.
    let first = token(send(&store, &lock, enqueue(1)).await.unwrap());
    assert_eq!(kazoo.run("try"), "busy");
    kazoo.send_command("take");
    let client = client(port).await;
    while client.list_children("/jobs/nightly").await.unwrap().len() < 2 {
        tokio::task::yield_now().await;
    }
    assert_eq!(send(&store, &lock, enqueue(2)).await.unwrap(), enqueued(2));
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(kazoo.answer(), "taken");

    // While kazoo holds the lock, Tenure sees that and keeps waiting.
    let seen = store.inspect(&lock).await.unwrap();
    let Inspection::Held { token: Some(theirs), holder, .. } = seen else { panic!("{seen:?}") };
    assert_eq!(holder.as_deref(), Some("kazoo"));
    assert_eq!(send(&store, &lock, claim(2)).await.unwrap(), Reply::NotYet { retry_after: None });

    // kazoo's release wakes a waiter of Tenure.
    let (notices, mut received) = notices();
    send_with_notices(&store, &lock, enqueue(3), &notices).await.unwrap();
    send(&store, &lock, release(2)).await.unwrap();
    assert_eq!(send(&store, &lock, watch(3)).await.unwrap(), Reply::Watching);
    assert_eq!(kazoo.run("free"), "freed");
    assert_eq!(next_notice(&mut received).await, Input::Hint);
    let last = token(send(&store, &lock, claim(3)).await.unwrap());
    assert!(first < theirs && theirs < last);
}

#[tokio::test]
async fn kazoo_layout_interoperates_with_kazoo() {
    exclude_each_other("kazoo", &[]).await;
}

/// kazoo must be configured to respect Curator's entries. Tenure always respects kazoo's.
#[tokio::test]
async fn curator_layout_interoperates_with_kazoo() {
    exclude_each_other("curator", &["-lock-"]).await;
}

/// `zookeeper-client` has a lock of its own, in Curator's layout.
#[tokio::test]
async fn curator_layout_interoperates_with_zookeeper_client() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("nightly");
    let client = client(server.port()).await;
    token(send(&store, &lock, enqueue(1)).await.unwrap());

    // The other client waits behind Tenure's holder.
    let prefix = LockPrefix::new_curator("/nightly", "lock-").unwrap();
    let options = LockOptions::new(Acls::anyone_all());
    let theirs = tokio::spawn(async move {
        let lock = client.lock(prefix, b"", options).await.unwrap();
        lock.into_owned()
    });
    let watching = self::client(server.port()).await;
    while watching.list_children("/nightly").await.unwrap().len() < 2 {
        tokio::task::yield_now().await;
    }

    // A second attempt of Tenure gets the lock only after the other client has had it.
    assert_eq!(send(&store, &lock, enqueue(2)).await.unwrap(), enqueued(2));
    assert!(!theirs.is_finished());
    send(&store, &lock, release(1)).await.unwrap();
    let theirs = tokio::time::timeout(LONG_TIMEOUT, theirs).await.unwrap().unwrap();
    assert_eq!(send(&store, &lock, claim(2)).await.unwrap(), Reply::NotYet { retry_after: None });
    drop(theirs);
    let granted = async {
        while send(&store, &lock, claim(2)).await.unwrap() == (Reply::NotYet { retry_after: None })
        {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(LONG_TIMEOUT, granted).await.unwrap();
}
