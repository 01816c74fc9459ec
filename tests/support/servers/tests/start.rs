//! Each server accepts connections after a start and a restart, and none after a kill or a drop.

use std::{
    env,
    io::{self, BufRead as _, BufReader},
    net::{Ipv4Addr, TcpStream},
    path::Path,
    process::{Command, Stdio},
    thread::sleep,
    time::Duration,
};

use anyhow::{Context as _, Result};
use tenure_servers::{Server, azurite, cosmos, etcd, mariadb, postgres, redis, zookeeper};

#[test]
fn redis_starts_and_stops() -> Result<()> {
    check_life_cycle(redis::start(&[])?)
}

#[test]
fn postgres_starts_and_stops() -> Result<()> {
    check_life_cycle(postgres::start(&[])?)
}

#[test]
fn mariadb_starts_and_stops() -> Result<()> {
    check_life_cycle(mariadb::start(&[])?)
}

#[test]
fn etcd_starts_and_stops() -> Result<()> {
    check_life_cycle(etcd::start(&[])?)
}

#[test]
fn zookeeper_starts_and_stops() -> Result<()> {
    check_life_cycle(zookeeper::start(&[])?)
}

#[test]
fn azurite_starts_and_stops() -> Result<()> {
    check_life_cycle(azurite::start_blobs()?)?;
    check_life_cycle(azurite::start_tables()?)
}

#[test]
fn cosmos_starts_and_stops() -> Result<()> {
    check_life_cycle(cosmos::start()?)
}

#[test]
fn server_stops_when_its_test_is_killed() -> Result<()> {
    const STARTS: &str = "TENURE_TEST_STARTS_A_SERVER";
    // This test runs itself as a child, which starts a server and waits to be killed.
    if env::var_os(STARTS).is_some() {
        let server = redis::start(&[])?;
        println!("\nserves {} {}", server.port(), server.folder().display());
        io::stdin().read_line(&mut String::new())?;
        return Ok(());
    }

    let mut starter = Command::new(env::current_exe()?);
    starter.args(["--exact", "server_stops_when_its_test_is_killed"]);
    starter.arg("--nocapture").env(STARTS, "");
    let mut starter = starter.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let output = BufReader::new(starter.stdout.take().context("no output")?);
    let mut lines = output.lines().map_while(Result::ok);
    let server = lines.find_map(|line| Some(line.strip_prefix("serves ")?.to_owned()));
    starter.kill()?;
    starter.wait()?;

    let server = server.context("no server")?;
    let (port, folder) = server.split_once(' ').context("no folder")?;
    while Path::new(folder).exists() {
        sleep(Duration::from_millis(20));
    }
    assert!(TcpStream::connect((Ipv4Addr::LOCALHOST, port.parse()?)).is_err());
    Ok(())
}

fn check_life_cycle(mut server: Server) -> Result<()> {
    let address = (Ipv4Addr::LOCALHOST, server.port());
    TcpStream::connect(address)?;

    server.kill();
    assert!(TcpStream::connect(address).is_err());

    server.restart()?;
    TcpStream::connect(address)?;

    let folder = server.folder().to_path_buf();
    drop(server);
    assert!(TcpStream::connect(address).is_err());
    assert!(!folder.exists());
    Ok(())
}
