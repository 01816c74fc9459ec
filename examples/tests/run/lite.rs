//! The examples of `tenure-lite`.

use std::{
    io::{Write as _, read_to_string},
    net::TcpStream,
    process::Command,
    thread::sleep,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use tenure::{
    AcquireError,
    blocking::{self, Lock},
};
use tenure_servers::{
    Server, etcd,
    postgres::{self, psql},
    url,
};

use crate::Program;

/// An instance of the axum example.
struct Service {
    address: String,
    program: Program,
}

impl Service {
    fn start(database: &str) -> Result<Self> {
        let mut program = Program::start(env!("CARGO_BIN_EXE_shared_pool"), &[], "", database)?;
        Ok(Self { address: program.line()?.replace("listening on ", ""), program })
    }

    /// Sends a request. Dropping the stream disconnects.
    fn pay(&self) -> Result<TcpStream> {
        let mut stream = TcpStream::connect(&self.address)?;
        stream
            .write_all(b"POST /orders/7/pay HTTP/1.1\r\nHost: shop\r\nConnection: close\r\n\r\n")?;
        Ok(stream)
    }
}

#[track_caller]
fn assert_busy(lock: &Lock) {
    assert!(matches!(lock.try_acquire(), Err(AcquireError::Busy(_))));
}

fn wait_until(server: &Server, condition: &str) -> Result<()> {
    let start = Instant::now();
    while psql(server, &[&format!("SELECT {condition}")])?.trim() != "t" {
        ensure!(start.elapsed() < Duration::from_secs(60), "never true: {condition}");
        sleep(Duration::from_millis(20));
    }
    Ok(())
}

/// Makes each payment hang for as long as the table `gate` has a row.
fn close_gate(server: &Server) -> Result<()> {
    let gate = "CREATE TABLE gate AS SELECT 1 AS closed";
    let hang = "CREATE FUNCTION hang() RETURNS trigger LANGUAGE plpgsql AS \
        'BEGIN WHILE EXISTS (SELECT FROM gate) LOOP PERFORM pg_sleep(0.1); END LOOP; RETURN NEW; END'";
    let trigger = "CREATE TRIGGER hang AFTER INSERT ON payments EXECUTE FUNCTION hang()";
    psql(server, &[gate, hang, trigger])?;
    Ok(())
}

#[test]
fn a_client_that_disconnects_during_its_write_frees_the_lock_and_pays_nothing() -> Result<()> {
    let server = postgres::start(&[])?;
    let database = url("postgres", &[server.port()]);
    blocking::init(&database)?;
    let service = Service::start(&database)?;

    close_gate(&server)?;
    let request = service.pay()?;
    wait_until(&server, "bool_or(wait_event = 'PgSleep') FROM pg_stat_activity")?;
    assert_busy(&Lock::new(blocking::connect(&database)?, "order:7")?);

    // A release clears the nonce, and an expiry does not.
    drop(request);
    wait_until(&server, "nonce IS NULL FROM tenure_v1_lease WHERE name = 'order:7'")?;

    psql(&server, &["DELETE FROM gate"])?;
    assert!(read_to_string(service.pay()?)?.contains("payment 1 of order 7"));
    Ok(())
}

#[test]
fn a_shutdown_releases_the_lock_of_a_client_that_disconnects_during_the_drain() -> Result<()> {
    let server = postgres::start(&[])?;
    let database = url("postgres", &[server.port()]);
    blocking::init(&database)?;
    let service = Service::start(&database)?;

    close_gate(&server)?;
    let request = service.pay()?;
    wait_until(&server, "bool_or(wait_event = 'PgSleep') FROM pg_stat_activity")?;

    Command::new("kill").arg(service.program.child.id().to_string()).status()?;
    let start = Instant::now();
    while TcpStream::connect(&service.address).is_ok() {
        ensure!(start.elapsed() < Duration::from_secs(60), "the drain has not begun");
        sleep(Duration::from_millis(20));
    }

    drop(request);
    service.program.finish()?;
    wait_until(&server, "nonce IS NULL FROM tenure_v1_lease WHERE name = 'order:7'")
}

#[test]
fn two_instances_number_payments_without_gaps_while_clients_disconnect() -> Result<()> {
    let server = postgres::start(&[])?;
    let database = url("postgres", &[server.port()]);
    blocking::init(&database)?;
    let services = [Service::start(&database)?, Service::start(&database)?];

    for millis in 0..40 {
        let leaving = [services[0].pay()?, services[1].pay()?];
        let staying = [services[0].pay()?, services[1].pay()?];
        sleep(Duration::from_millis(millis));
        drop(leaving);

        for request in staying {
            let response = read_to_string(request)?;
            assert!(response.contains("200 OK"), "{response}");
        }
    }

    let numbers = "count(*) >= 80 AND count(*) = count(DISTINCT number) AND count(*) = max(number)";
    wait_until(&server, &format!("{numbers} FROM payments"))
}

#[test]
fn the_etcd_backend_renews_and_excludes_the_full_client() -> Result<()> {
    let server = etcd::start(&[])?;
    let lock = Lock::new(blocking::connect(url("etcd", &[server.port()]))?, "report")?;
    let gateway = format!("http://127.0.0.1:{}", server.port());
    let start =
        |seconds| Program::start(env!("CARGO_BIN_EXE_etcd_backend"), &[&gateway, seconds], "", "");

    // It holds the lock for longer than its TTL.
    let mut holder = start("15")?;
    let token: u64 = holder.line()?.replace("holding token ", "").parse()?;
    assert_busy(&lock);
    assert_eq!(holder.finish()?, "finished");

    let guard = lock.try_acquire().context("the lock was not released")?;
    assert!(guard.token().get() > token);
    assert!(start("0")?.finish().is_err());
    Ok(())
}
