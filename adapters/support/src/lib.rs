#![doc = include_str!("../README.md")]

pub mod admission;
mod attempts;
#[doc(hidden)]
pub mod blocking;
#[doc(hidden)]
pub mod blocking_pool;
mod connect_gate;
#[doc(hidden)]
pub mod connecting;
#[cfg(feature = "events")]
pub mod events;
#[doc(hidden)]
pub mod fenced;
mod fork;
#[cfg(feature = "http")]
pub mod http;
#[cfg(feature = "events")]
#[doc(hidden)]
pub mod long_waits;
mod mutex;
#[doc(hidden)]
pub mod per_process;
mod pool;
mod race;
mod reconnect;
#[doc(hidden)]
pub mod reconnections;
#[cfg(feature = "record")]
pub mod record;
#[doc(hidden)]
pub mod reservations;
mod server_text;
#[doc(hidden)]
pub mod session_wait;
#[cfg(unix)]
mod signals;
#[cfg(feature = "sql")]
pub mod sql;
#[cfg(feature = "tcp")]
#[doc(hidden)]
pub mod tcp;
pub mod timeouts;
#[cfg(feature = "tls")]
pub mod tls;
#[cfg(feature = "events")]
#[doc(hidden)]
pub mod transaction_log;
mod waiters;

pub use attempts::{Attempt, Attempts};
pub use connect_gate::ConnectGate;
pub use fork::without_fork;
pub use mutex::locked;
pub use pool::{Pool, PoolConnector};
pub use race::race_connect;
pub use reconnect::{Connector, Reconnecting};
pub use server_text::server_text;
#[cfg(unix)]
pub use signals::BlockedSignals;
#[doc(hidden)]
pub use waiters::LISTEN_LINGER;
pub use waiters::{WaiterGuard, Waiters};
