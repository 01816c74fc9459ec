//! Writes defmt's frames, unencoded, to the first UART.

use super::board::Register;

const DATA: Register = Register(0x4000_c000);

#[defmt::global_logger]
struct Logger;

// SAFETY: it has no state, and only one task logs.
unsafe impl defmt::Logger for Logger {
    fn acquire() {}

    unsafe fn flush() {}

    unsafe fn release() {}

    unsafe fn write(bytes: &[u8]) {
        bytes.iter().for_each(|&byte| DATA.write(byte.into()));
    }
}
