//! Writing to standard output and standard error.

use std::{
    fmt::Write as _,
    io::{self, Write as _, stderr, stdout},
    os::fd::AsFd,
};

use nix::{
    libc::PIPE_BUF,
    poll::{PollFd, PollFlags, PollTimeout, poll},
    sys::signal::{SigSet, SigmaskHow, Signal},
};

use serde_json::Value;

use crate::exit::Failure;

/// Writes to standard output, and returns exit code 0. A closed pipe, as in `tenure man | head`, is
/// not an error.
pub(crate) fn print(text: &[u8]) -> Result<u8, Failure> {
    write(text).map(|_| 0)
}

/// Writes to standard output. Returns `false` if the reader has closed the pipe.
pub(crate) fn write(text: &[u8]) -> Result<bool, Failure> {
    match stdout().write_all(text).and_then(|()| stdout().flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(Failure::system(error)),
        outcome => Ok(outcome.is_ok()),
    }
}

/// Writes one line to standard error, with control characters escaped.
pub(crate) fn say(text: &str) {
    write_error(&format!("tenure: {}\n", visible(text.as_bytes())));
}

/// Formats `value` as one line. It also escapes the control characters that JSON allows.
pub(crate) fn json_line(value: &Value) -> String {
    let mut line = String::new();
    for character in value.to_string().chars() {
        if is_control(character) {
            let _infallible = write!(line, "\\u{:04x}", u32::from(character));
        } else {
            line.push(character);
        }
    }
    line + "\n"
}

/// Writes to standard error, which may be a terminal that has gone away. Drops what is not read
/// in time, because nothing renews the lease while this blocks.
pub(crate) fn write_error(text: &str) {
    const STALL_TIMEOUT_MS: u8 = 100;

    let timeout = PollTimeout::from(STALL_TIMEOUT_MS);
    let stderr = stderr();
    // While the command has the terminal, writing to it could stop this process: see `stty tostop`.
    let mask = SigSet::from(Signal::SIGTTOU).thread_swap_mask(SigmaskHow::SIG_BLOCK);
    // A writable pipe accepts `PIPE_BUF` bytes without blocking.
    for part in text.as_bytes().chunks(PIPE_BUF) {
        let ready = poll(&mut [PollFd::new(stderr.as_fd(), PollFlags::POLLOUT)], timeout);
        if ready != Ok(1) || (&stderr).write_all(part).is_err() {
            break;
        }
    }
    // Restore the signal mask, because the command inherits it.
    let _best_effort = mask.and_then(|mask| mask.thread_set_mask());
}

/// Escapes control characters and invalid UTF-8, so that text from outside cannot affect a terminal.
pub(crate) fn visible(value: &[u8]) -> String {
    let mut text = String::new();
    for chunk in value.utf8_chunks() {
        for character in chunk.valid().chars() {
            if is_control(character) {
                text.extend(character.escape_default())
            } else {
                text.push(character)
            }
        }
        for byte in chunk.invalid() {
            let _infallible = write!(text, "\\x{byte:02x}");
        }
    }
    text
}

/// Returns whether `character` is a control character, separates lines, or reverses text.
fn is_control(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_and_invalid_utf8_are_escaped() {
        for (value, shown) in [
            (b"10.0.0.7:8080".as_slice(), "10.0.0.7:8080"),
            ("größe 鍵 \"x\" C:\\y".as_bytes(), "größe 鍵 \"x\" C:\\y"),
            (b"a\nb\t\x1b[2J", "a\\nb\\t\\u{1b}[2J"),
            (b"\xffa\xc2\x9b", "\\xffa\\u{9b}"),
            (b"", ""),
        ] {
            assert_eq!(visible(value), shown);
        }
    }
}
