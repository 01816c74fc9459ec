//! Each server serves when it is started, again after it was killed, and not when it is dropped.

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
fn redis_does() -> Result<()> {
    lives(redis::start(&[])?)
}

#[test]
fn postgres_does() -> Result<()> {
    lives(postgres::start(&[])?)
}

#[test]
fn mariadb_does() -> Result<()> {
    lives(mariadb::start(&[])?)
}

#[test]
fn etcd_does() -> Result<()> {
    lives(etcd::start(&[])?)
}

#[test]
fn zookeeper_does() -> Result<()> {
    lives(zookeeper::start(&[])?)
}

#[test]
fn azurite_does() -> Result<()> {
    lives(azurite::start_blobs()?)?;
    lives(azurite::start_tables()?)
}

#[test]
fn cosmos_does() -> Result<()> {
    lives(cosmos::start()?)
}

#[test]
fn a_server_does_not_outlive_whoever_started_it_and_was_killed() -> Result<()> {
    const STARTS: &str = "TENURE_TEST_STARTS_A_SERVER";
    if env::var_os(STARTS).is_some() {
        let server = redis::start(&[])?;
        println!("\nserves {} {}", server.port(), server.folder().display());
        io::stdin().read_line(&mut String::new())?;
        return Ok(());
    }
    let mut starter = Command::new(env::current_exe()?);
    starter.args(["--exact", "a_server_does_not_outlive_whoever_started_it_and_was_killed"]);
    starter.arg("--nocapture").env(STARTS, "");
    let mut starter = starter.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let said = BufReader::new(starter.stdout.take().context("no output")?);
    let mut lines = said.lines().map_while(Result::ok);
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

fn lives(mut server: Server) -> Result<()> {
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
