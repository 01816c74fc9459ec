//! A Redis with a login, a database and a prefix, shared by a device and the `tenure` command.

use std::{env, fs, process::Stdio};

use anyhow::{Result, ensure};
use tempfile::TempDir;
use tenure_servers::{Server, redis};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::UnixStream,
    process::{Child, Command},
};

use super::{console::Console, qemu};

/// The firmware has the same password, user, database and prefix.
pub(super) const PASSWORD: &str = "sesame";

pub(super) struct Site {
    pub(super) console: Console,
    server: Server,
    folder: TempDir,
}

impl Site {
    pub(super) fn new() -> Result<Self> {
        let server = redis::start(&[])?;
        let user = format!("ACL SETUSER app on >{PASSWORD} ~shop:* &shop:* +@all");
        redis::cli(&server, &user.split(' ').collect::<Vec<_>>())?;
        redis::cli(&server, &["ACL", "SETUSER", "default", "off"])?;
        Ok(Self { console: Console::new()?, server, folder: TempDir::new()? })
    }

    pub(super) fn boot(&mut self, firmware: &str) -> Result<()> {
        let mut qemu = qemu(firmware);
        let folder = self.folder.path().display();
        qemu.args(["-nic", "user,id=cable,ipv6=off", "-serial", &format!("file:{folder}/log")]);
        qemu.args(["-monitor", &format!("unix:{folder}/monitor,server=on,wait=off")]);
        self.console
            .boot(qemu.args(["-semihosting-config", &format!("arg={}", self.server.port())]))
    }

    /// Turns the device's link `on` or `off`.
    pub(super) async fn set_link(&self, state: &str) -> Result<()> {
        let mut monitor = UnixStream::connect(self.folder.path().join("monitor")).await?;
        monitor.write_all(format!("set_link cable {state}\n").as_bytes()).await?;

        // The prompt `(qemu)` appears before and after the command.
        let mut monitor = BufReader::new(monitor);
        let mut text = Vec::new();
        while String::from_utf8_lossy(&text).matches("(qemu)").count() < 2 {
            ensure!(monitor.read_until(b')', &mut text).await? > 0, "the monitor closed");
        }
        println!("the link is {state}");
        Ok(())
    }

    /// Returns what the device has written to its UART.
    pub(super) fn log(&self) -> Result<String> {
        Ok(String::from_utf8_lossy(&fs::read(self.folder.path().join("log"))?).into_owned())
    }

    /// Returns the `tenure` command beside this program.
    pub(super) fn tenure(&self, args: &[&str]) -> Result<Command> {
        let store =
            format!("redis://app:{PASSWORD}@127.0.0.1:{}/2?prefix=shop:", self.server.port());
        let mut tenure = Command::new(env::current_exe()?.with_file_name("tenure"));
        tenure.env("TENURE_STORE", store).args(args);
        Ok(tenure)
    }

    /// Starts `tenure` with a job that prints its token. [`Child::wait`] ends the job, by closing
    /// its standard input.
    pub(super) fn rival(&self, args: &[&str]) -> Result<Child> {
        let job = ["--quiet", "--", "sh", "-c", "echo job with token $TENURE_TOKEN; exec cat"];
        self.console.spawn(self.tenure(args)?.args(job).stdin(Stdio::piped()))
    }
}
