//! Other libraries' clients at the same path.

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

/// A client of kazoo, in a process of its own.
struct Kazoo {
    process: Child,
    orders: ChildStdin,
    answers: BufReader<ChildStdout>,
}

impl Kazoo {
    fn start(port: u16, path: &str, patterns: &[&str]) -> Self {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/real_server/kazoo_client.py");
        let server = format!("127.0.0.1:{port}");
        // One with the packages of `tests/system/interop/requirements.txt`, as `cargo xtask test` has it.
        let python = env::var_os("TENURE_PYTHON").unwrap_or_else(|| "python3".into());
        let mut command = Command::new(python);
        command.arg(script).arg(server).arg(path).args(patterns);
        let mut process =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("python3 must run");
        let orders = process.stdin.take().unwrap();
        let answers = BufReader::new(process.stdout.take().unwrap());
        let mut kazoo = Self { process, orders, answers };
        assert_eq!(
            kazoo.answer(),
            "ready",
            "is kazoo installed? `cargo xtask test` does, and names it in TENURE_PYTHON"
        );
        kazoo
    }

    fn order(&mut self, order: &str) {
        writeln!(self.orders, "{order}").unwrap();
    }

    fn answer(&mut self) -> String {
        let mut line = String::new();
        self.answers.read_line(&mut line).unwrap();
        line.trim().to_owned()
    }

    fn told(&mut self, order: &str) -> String {
        self.order(order);
        self.answer()
    }
}

impl Drop for Kazoo {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Both ways, in the order in which they came; `patterns` are what kazoo is told to heed besides.
async fn exclude_each_other(layout: &str, patterns: &[&str]) {
    let server = server(&[]);
    let port = server.port();
    let store = ZooKeeperStore::connect(&format!("{}?layout={layout}", url(port))).await.unwrap();
    let lock = name("jobs/nightly");
    let mut kazoo = Kazoo::start(port, "/jobs/nightly", patterns);

    let first = token(ask(&store, &lock, enqueue(1)).await.unwrap());
    assert_eq!(kazoo.told("try"), "busy");
    kazoo.order("take");
    let client = client(port).await;
    while client.list_children("/jobs/nightly").await.unwrap().len() < 2 {
        tokio::task::yield_now().await;
    }
    assert_eq!(ask(&store, &lock, enqueue(2)).await.unwrap(), enqueued(2));
    assert_eq!(ask(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(kazoo.answer(), "taken");

    let seen = store.inspect(&lock).await.unwrap();
    let Inspection::Held { token: Some(theirs), holder, .. } = seen else { panic!("{seen:?}") };
    assert_eq!(holder.as_deref(), Some("kazoo"));
    assert_eq!(ask(&store, &lock, claim(2)).await.unwrap(), Reply::NotYet { retry_after: None });
    let (notices, mut heard) = notices();
    tell(&store, &lock, enqueue(3), &notices).await.unwrap();
    ask(&store, &lock, release(2)).await.unwrap();
    assert_eq!(ask(&store, &lock, watch(3)).await.unwrap(), Reply::Watching);
    assert_eq!(kazoo.told("free"), "freed");
    assert_eq!(noticed(&mut heard).await, Input::Hint);
    let last = token(ask(&store, &lock, claim(3)).await.unwrap());
    assert!(first < theirs && theirs < last);
}

#[tokio::test]
async fn kazoo_and_its_layout_exclude_each_other() {
    exclude_each_other("kazoo", &[]).await;
}

/// kazoo can be told to heed Curator's places; Tenure heeds kazoo's by itself.
#[tokio::test]
async fn kazoo_and_curator_s_layout_exclude_each_other() {
    exclude_each_other("curator", &["-lock-"]).await;
}

/// `zookeeper-client` has a lock of its own, in Curator's layout.
#[tokio::test]
async fn another_client_of_curator_s_layout_excludes_and_is_excluded() {
    let server = server(&[]);
    let (store, lock) = (store(server.port()).await, name("nightly"));
    let client = client(server.port()).await;
    token(ask(&store, &lock, enqueue(1)).await.unwrap());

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
    assert_eq!(ask(&store, &lock, enqueue(2)).await.unwrap(), enqueued(2));
    assert!(!theirs.is_finished());
    ask(&store, &lock, release(1)).await.unwrap();
    let theirs = tokio::time::timeout(GENEROUS, theirs).await.unwrap().unwrap();
    assert_eq!(ask(&store, &lock, claim(2)).await.unwrap(), Reply::NotYet { retry_after: None });
    drop(theirs);
    let granted = async {
        while ask(&store, &lock, claim(2)).await.unwrap() == (Reply::NotYet { retry_after: None }) {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(GENEROUS, granted).await.unwrap();
}
