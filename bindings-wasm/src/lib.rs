//! Tenure's state machines and dialects for JavaScript, bound with `wasm-bindgen`.
//!
//! Values cross the boundary as plain JavaScript objects. Their conversions and their TypeScript
//! types come from one declaration each (see `js`).
#![cfg_attr(target_family = "wasm", no_std)]
#![cfg_attr(
    not(target_family = "wasm"),
    allow(
        dead_code,
        unused_imports,
        unused_macros,
        reason = "nothing is exported on other targets"
    )
)]
#![deny(unsafe_code)]
#![allow(unreachable_pub, reason = "`wasm-bindgen` exports only `pub` functions")]

extern crate alloc;

mod access;
#[cfg(feature = "full")]
mod conversation;
#[cfg(feature = "full")]
mod election;
#[cfg(feature = "full")]
mod etcd;
mod fence;
mod js;
#[cfg(feature = "full")]
mod leaders;
mod machine;
mod period;
#[cfg(feature = "full")]
mod postgres;
#[cfg(feature = "full")]
mod quorum;
#[cfg(feature = "full")]
mod readers;
#[cfg(feature = "full")]
mod record;
#[cfg(feature = "full")]
mod redis;
#[cfg(feature = "full")]
mod settings;
#[cfg(feature = "full")]
mod stores;
mod vocabulary;

#[cfg(target_family = "wasm")]
#[global_allocator]
static ALLOCATOR: rlsf::SmallGlobalTlsf = rlsf::SmallGlobalTlsf::new();

#[cfg(target_family = "wasm")]
#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    core::arch::wasm32::unreachable()
}
