//! One pipe for the output of the device and its rivals, so that lines arrive in the order in which
//! they were written.

use std::io::{self, PipeWriter};

use anyhow::{Context as _, Result, bail, ensure};
use tenure::Token;
use tokio::{
    io::{AsyncBufReadExt as _, BufReader, Lines},
    net::unix::pipe::Receiver,
    process::{Child, Command},
};

pub(super) struct Console {
    lines: Lines<BufReader<Receiver>>,
    writer: PipeWriter,
    device: Option<Child>,
}

impl Console {
    pub(super) fn new() -> Result<Self> {
        let (reader, writer) = io::pipe()?;
        let lines = BufReader::new(Receiver::from_owned_fd(reader.into())?).lines();
        Ok(Self { lines, writer, device: None })
    }

    /// Starts a program that prints here. Dropping the child kills it.
    pub(super) fn spawn(&self, command: &mut Command) -> Result<Child> {
        let child = command.stdout(self.writer.try_clone()?).kill_on_drop(true).spawn();
        child.with_context(|| format!("cannot start {}", command.as_std().get_program().display()))
    }

    /// Starts the device. Reading fails once it has exited.
    pub(super) fn boot(&mut self, qemu: &mut Command) -> Result<()> {
        self.device = Some(self.spawn(qemu)?);
        Ok(())
    }

    pub(super) async fn next(&mut self) -> Result<String> {
        let line = tokio::select! {
            biased;
            line = self.lines.next_line() => line?.context("the pipe closed")?,
            Some(status) = async { self.device.as_mut()?.wait().await.ok() } => {
                bail!("the device ended with {status}")
            }
        };
        println!("    {line}");
        Ok(line)
    }

    /// Reads the next line, and checks that it is `expected`.
    pub(super) async fn expect_line(&mut self, expected: &str) -> Result<()> {
        let line = self.next().await?;
        ensure!(line == expected, "expected \"{expected}\", but got \"{line}\"");
        Ok(())
    }

    /// Reads the line `EVENT with token N`.
    pub(super) async fn token(&mut self, event: &str) -> Result<Token> {
        Ok(self.number(&format!("{event} with token "), "").await?.try_into()?)
    }

    pub(super) async fn stack(&mut self) -> Result<u64> {
        self.number("used ", " bytes of stack").await
    }

    async fn number(&mut self, before: &str, after: &str) -> Result<u64> {
        let line = self.next().await?;
        let number = line.strip_prefix(before).and_then(|it| it.strip_suffix(after)?.parse().ok());
        number.with_context(|| format!("expected \"{before}N{after}\", but got \"{line}\""))
    }
}
