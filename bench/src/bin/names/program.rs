//! A client in another language.
//!
//! Its last argument is the store's URL. For each round it reads a line with the number of callers
//! and the round's milliseconds, and prints the number of pairs. It ends when its input does.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    process::{Child, Command, Stdio},
    sync::{Mutex, PoisonError},
    time::Duration,
};

use anyhow::{Context as _, Result};

pub(crate) struct Program(Mutex<Child>);

impl Program {
    pub(crate) fn start(command: &[String], url: &str) -> Result<Self> {
        let (program, arguments) = command.split_first().context("give the program's command")?;
        let mut command = Command::new(program);
        command.args(arguments).arg(url).stdin(Stdio::piped()).stdout(Stdio::piped());
        Ok(Self(Mutex::new(command.spawn()?)))
    }

    /// Blocks for one round, and returns its pairs.
    pub(crate) fn round(&self, callers: usize, length: Duration) -> Result<u32> {
        let mut child = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let input = child.stdin.as_mut().context("the program has no input")?;
        writeln!(input, "{callers} {}", length.as_millis())?;

        let output = child.stdout.as_mut().context("the program has no output")?;
        let line = BufReader::new(output).lines().next().context("the program has ended")??;
        Ok(line.parse()?)
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        // This closes its input first.
        drop(self.0.get_mut().unwrap_or_else(PoisonError::into_inner).wait());
    }
}
