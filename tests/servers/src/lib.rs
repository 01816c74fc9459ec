//! Real servers for tests.
//!
//! Each runs on a free port of 127.0.0.1, in a temporary folder of its own, and ends with its
//! [`Server`]. One that cannot be started is an error: a test that was skipped has shown nothing.

pub mod azurite;
pub mod chosen;
pub mod cosmos;
pub mod etcd;
mod family;
mod heir;
pub mod mariadb;
pub mod mysql;
mod node;
pub mod postgres;
#[cfg(feature = "proxy")]
mod proxy;
pub mod redis;
pub mod redis_cluster;
mod server;
pub mod this_program;
mod url;
pub mod zookeeper;

#[cfg(feature = "proxy")]
pub use proxy::Proxy;
pub use server::{Place, Server};
pub use url::url;
