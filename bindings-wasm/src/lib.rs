//! Tenure's state machines and dialects for JavaScript, bound with `wasm-bindgen`.
//!
//! Values cross the boundary as plain JavaScript objects. Their conversions and their TypeScript
//! types come from one declaration each (see `js`).
#![cfg_attr(target_family = "wasm", no_std)]
#![cfg_attr(
    not(all(target_family = "wasm", feature = "full")),
    allow(
        dead_code,
        unused_imports,
        unused_macros,
        reason = "a smaller module exports only some functions, and other targets export none"
    )
)]
#![deny(unsafe_code)]
#![allow(unreachable_pub, reason = "`wasm-bindgen` exports only `pub` functions")]

extern crate alloc;

#[cfg(feature = "lease")]
mod access;
#[cfg(feature = "admin")]
mod admin;
mod conversation;
mod detached;
#[cfg(feature = "election")]
mod election;
mod etcd;
#[cfg(feature = "lease")]
mod fence;
#[cfg(feature = "postgres")]
mod fenced;
#[cfg(feature = "postgres")]
mod holders;
mod js;
mod leaders;
#[cfg(feature = "lease")]
mod machine;
#[cfg(feature = "postgres")]
mod marks;
#[cfg(feature = "lease")]
mod period;
#[cfg(any(feature = "postgres", feature = "redis"))]
mod permit;
#[cfg(any(
    feature = "postgres",
    feature = "admin",
    feature = "postgres_leader",
    feature = "ticket"
))]
mod postgres;
#[cfg(any(feature = "redlock", feature = "redlock_election"))]
mod quorum;
#[cfg(feature = "readers")]
mod readers;
#[cfg(feature = "records")]
mod record;
#[cfg(any(feature = "redis", feature = "admin", feature = "redis_leader", feature = "ticket"))]
mod redis;
#[cfg(feature = "redis")]
mod redis_batch;
#[cfg(any(feature = "postgres", feature = "redis"))]
mod reservation;
#[cfg(feature = "redis")]
mod restart;
#[cfg(feature = "postgres")]
mod resumable;
#[cfg(feature = "server")]
mod server;
mod settings;
mod stores;
#[cfg(feature = "testing")]
mod testing;
#[cfg(feature = "ticket")]
mod ticket;
#[cfg(feature = "transaction")]
mod transaction_lock;
mod vocabulary;
#[cfg(feature = "lease")]
mod waiting;
#[cfg(any(feature = "lease", feature = "transaction"))]
mod warning_limit;

#[cfg(target_family = "wasm")]
#[global_allocator]
static ALLOCATOR: rlsf::SmallGlobalTlsf = rlsf::SmallGlobalTlsf::new();

#[cfg(target_family = "wasm")]
#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    core::arch::wasm32::unreachable()
}
