//! Reads a child's output without blocking.

use std::io::{self, ErrorKind, PipeReader, PipeWriter, Read as _};

use crate::event::escaped;

/// The limit for one read and for one line, so that endless output cannot stall the check.
const LIMIT: usize = 64 * 1024;

pub(crate) struct Lines {
    pipe: PipeReader,
    partial: Vec<u8>,
}

impl Lines {
    pub(crate) fn pipe() -> io::Result<(Self, PipeWriter)> {
        let (pipe, writer) = io::pipe()?;
        rustix::io::ioctl_fionbio(&pipe, true)?;
        Ok((Self { pipe, partial: Vec::new() }, writer))
    }

    /// Returns the new lines, escaped, and whether they are all that has been written.
    pub(crate) fn read(&mut self) -> io::Result<(Vec<String>, bool)> {
        // `has_ended` means that the pipe is closed, and `is_empty` that all of it has been read.
        let (has_ended, is_empty) =
            match (&self.pipe).take(LIMIT as u64).read_to_end(&mut self.partial) {
                Ok(length) => (length < LIMIT, length < LIMIT),
                Err(error) if error.kind() == ErrorKind::WouldBlock => (false, true),
                Err(error) => return Err(error),
            };

        // An unfinished line is kept for the next read, unless the output has ended or it is too
        // long.
        let mut end = self.partial.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        if has_ended || self.partial.len() - end > LIMIT {
            end = self.partial.len();
        }
        let lines = self.partial[..end].split(|byte| *byte == b'\n');
        let lines = lines.filter(|line| !line.is_empty()).map(escaped).collect();
        self.partial.drain(..end);
        Ok((lines, is_empty))
    }
}
