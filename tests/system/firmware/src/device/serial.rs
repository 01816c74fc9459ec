//! The serial line: the board's first UART.

use core::convert::Infallible;

use embassy_sync::{blocking_mutex::raw::CriticalSectionRawMutex, pipe::Pipe};
use embedded_io_async::{ErrorType, Read, Write};

use super::{INBOX_BYTES, board::Register};

/// The UART's interrupt.
pub(super) const RECEIVED: i16 = 5;

const DATA: Register = Register(0x4000_c000);
const FLAGS: Register = Register(0x4000_c018);
const INTERRUPT_MASK: Register = Register(0x4000_c038);

const NOTHING_RECEIVED: u32 = 1 << 4;
const CANNOT_SEND: u32 = 1 << 5;

/// The bytes that have been received and not yet read.
static INBOX: Pipe<CriticalSectionRawMutex, INBOX_BYTES> = Pipe::new();

/// Enables the receive interrupt.
pub(super) fn start() {
    INTERRUPT_MASK.write(1 << 4);
}

/// Handles the receive interrupt.
pub(super) fn received() {
    while FLAGS.read() & NOTHING_RECEIVED == 0 {
        let byte = DATA.read().to_le_bytes()[0];
        // If the inbox is full, the byte is lost, as on any serial line.
        let _ = INBOX.try_write(&[byte]);
    }
}

pub(super) struct Serial;

impl ErrorType for Serial {
    type Error = Infallible;
}

impl Read for Serial {
    async fn read(&mut self, buffer: &mut [u8]) -> Result<usize, Infallible> {
        Ok(INBOX.read(buffer).await)
    }
}

impl Write for Serial {
    async fn write(&mut self, bytes: &[u8]) -> Result<usize, Infallible> {
        for &byte in bytes {
            while FLAGS.read() & CANNOT_SEND != 0 {}
            DATA.write(byte.into());
        }
        Ok(bytes.len())
    }

    async fn flush(&mut self) -> Result<(), Infallible> {
        Ok(())
    }
}
