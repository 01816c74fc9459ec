//! Runs each example against servers of its own.

mod lite;

use std::{
    io::{BufRead as _, BufReader, Lines, Read as _, Write as _},
    net::TcpStream,
    process::{Child, ChildStdout, Command, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use tenure::blocking::{self, Election, Lock};
use tenure_servers::{postgres, redis, url};

#[test]
fn the_web_handler_ships_an_order_unless_it_is_locked() -> Result<()> {
    let server = redis::start(&[])?;
    let store = url("redis", &[server.port()]);
    let mut app = Program::start(env!("CARGO_BIN_EXE_web_handler"), &[], &store, "")?;
    let address = app.line()?.replace("listening on ", "");
    let ship = |id: u32| {
        let mut stream = TcpStream::connect(&address)?;
        write!(stream, "POST /orders/{id}/ship HTTP/1.0\r\n\r\n")?;
        let mut response = String::new();
        stream.read_to_string(&mut response).map(|_| response)
    };
    let held = Lock::new(blocking::connect(&store)?, "order:7")?.acquire()?;
    assert!(ship(7)?.contains("409 Conflict"));
    assert!(ship(8)?.contains("shipped order 8"));
    drop(held);
    assert!(ship(7)?.contains("shipped order 7"));
    Ok(())
}

#[test]
fn migrations_run_once_and_a_fence_rejects_a_stale_holder() -> Result<()> {
    let (server, other) = (postgres::start(&[])?, tempfile::tempdir()?);
    let database = url("postgres", &[server.port()]);
    blocking::init(&database)?;

    let migrate = || Program::start(env!("CARGO_BIN_EXE_migration"), &[], &database, &database);
    let instances = [migrate()?, migrate()?, migrate()?];
    let mut said = instances.into_iter().map(Program::finish).collect::<Result<Vec<_>>>()?;
    said.sort();
    assert_eq!(said, [0, 0, 2].map(|count| format!("applied {count} migrations")));

    let write = |id, store| {
        Program::start(env!("CARGO_BIN_EXE_fenced_write"), &[id], store, &database)?.finish()
    };
    assert_eq!(write("7", &database)?, "the balance of account 7 is 110");
    assert_eq!(write("7", &database)?, "the balance of account 7 is 121");
    // Another account has its own lock and fence.
    assert_eq!(write("8", &database)?, "the balance of account 8 is 110");
    // A new store starts again at token 1, which is stale.
    let forgetful = format!("file://{}", other.path().display());
    assert!(write("7", &forgetful).is_err());
    assert_eq!(write("7", &database)?, "the balance of account 7 is 133");
    Ok(())
}

#[test]
fn a_leader_that_is_terminated_hands_over() -> Result<()> {
    let server = redis::start(&[])?;
    let store = url("redis", &[server.port()]);
    let start = |name| Program::start(env!("CARGO_BIN_EXE_leader"), &[name], &store, "");
    let mut first = start("first")?;
    assert!(first.line()?.starts_with("leading"));
    let mut second = start("second")?;

    Command::new("kill").arg(first.child.id().to_string()).status()?;
    assert_eq!(first.finish()?, "stopped cleanly\nresigned");
    assert!(second.line()?.starts_with("leading"));
    let election = Election::new(Lock::new(blocking::connect(&store)?, "scheduler")?)?;
    assert_eq!(election.observe().changed().context("no leader")?.value, b"second");
    Ok(())
}

#[test]
fn the_blocking_job_runs_unless_it_is_running() -> Result<()> {
    let server = redis::start(&[])?;
    let store = url("redis", &[server.port()]);
    let run = || Program::start(env!("CARGO_BIN_EXE_blocking"), &[], &store, "")?.finish();
    assert!(run()?.ends_with("wrote 3 pages"));
    let _held = Lock::new(blocking::connect(&store)?, "report")?.try_acquire()?;
    assert_eq!(run()?, "another instance is running");
    Ok(())
}

/// A running example, which is killed when this is dropped.
struct Program {
    child: Child,
    output: Lines<BufReader<ChildStdout>>,
}

impl Program {
    fn start(path: &str, args: &[&str], store: &str, database: &str) -> Result<Self> {
        let mut command = Command::new(path);
        command.args(args).env("TENURE_STORE", store).env("DATABASE_URL", database);
        let mut child = command.stdout(Stdio::piped()).spawn()?;
        let output = BufReader::new(child.stdout.take().context("no output")?).lines();
        Ok(Self { child, output })
    }

    fn line(&mut self) -> Result<String> {
        Ok(self.output.next().context("the program has ended")??)
    }

    /// Waits for success, and returns the rest of the output.
    fn finish(mut self) -> Result<String> {
        let rest = self.output.by_ref().collect::<Result<Vec<_>, _>>()?.join("\n");
        ensure!(self.child.wait()?.success(), "the program failed after {rest:?}");
        Ok(rest)
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        drop((self.child.kill(), self.child.wait()));
    }
}
