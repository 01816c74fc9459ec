//! Real servers for tests.
//!
//! Each runs on a free port of 127.0.0.1, in its own temporary folder, and stops when its
//! [`Server`] is dropped. A server that cannot be started is an error, because a skipped test
//! proves nothing.

pub mod azurite;
pub mod built;
pub mod chosen;
pub mod cosmos;
mod curl;
pub mod etcd;
mod family;
pub mod galera;
pub mod haproxy;
mod idle;
pub mod kubernetes;
pub mod kvrocks;
pub mod mariadb;
pub mod mysql;
mod node;
mod output;
pub mod pgpool;
pub mod postgres;
pub mod redis;
pub mod redis_cluster;
pub mod redis_sentinel;
pub mod s3;
mod server;
mod system;
mod template;
pub mod this_program;
mod until;
mod url;
mod watchdog;
pub mod zookeeper;

pub use idle::until_idle;
pub use output::output;
pub use server::{Place, Server};
#[cfg(feature = "proxy")]
pub use tenure_proxy::Proxy;
pub use until::until;
pub use url::url;
