//! Tenure's machines and dialects as a WebAssembly module that imports nothing and allocates nothing.
//!
//! Host and module speak [postcard](https://postcard.jamesmunns.com/wire-format), as the recorded
//! traces do: arguments in one area of the memory, the result in another (`exchange`). A machine lives
//! in the host between two calls, which puts it back before each (`slot`): there is nothing to free,
//! and a trap spoils nothing but the machine that it struck.
#![cfg_attr(target_family = "wasm", no_std)]

#[cfg(any(feature = "stores", feature = "election"))]
mod conversation;
mod exchange;
mod fence;
#[cfg(feature = "election")]
mod leaders;
mod machine;
#[cfg(any(feature = "stores", feature = "election"))]
mod redis;
#[cfg(feature = "stores")]
mod settings;
mod slot;
#[cfg(feature = "stores")]
mod stores;

#[cfg(target_family = "wasm")]
#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    core::arch::wasm32::unreachable()
}
