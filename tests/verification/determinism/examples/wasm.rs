//! The report as a wasm module with one export and one import. `run.mjs` hosts it.
#![cfg(target_family = "wasm")]
#![no_std]

use core::{fmt, panic::PanicInfo};

#[link(wasm_import_module = "host")]
unsafe extern "C" {
    /// Prints `length` bytes of UTF-8.
    fn write(text: *const u8, length: usize);
}

/// Writes the report. Returns 0, or 1 if that failed.
#[unsafe(no_mangle)]
pub extern "C" fn run() -> u32 {
    tenure_determinism::report(&mut Host).is_err().into()
}

struct Host;

impl fmt::Write for Host {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        // SAFETY: the host only reads these bytes, and keeps no pointer to them after it returns.
        unsafe { write(text.as_ptr(), text.len()) };
        Ok(())
    }
}

#[panic_handler]
fn panic(_: &PanicInfo<'_>) -> ! {
    core::arch::wasm32::unreachable()
}
