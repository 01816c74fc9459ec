// The README's example needs the file store.
#![cfg_attr(feature = "file", doc = include_str!("../README.md"))]
#![cfg_attr(not(feature = "file"), doc = "Distributed locks and leader election for tokio.")]

mod background;
mod batch;
mod connect;
mod driver;
mod election;
mod engine;
mod error;
mod guard;
mod herald;
mod inbox;
mod lock;
mod machine;
pub mod metric_names;
mod metrics;
mod nap;
mod observer;
mod registry;
mod status;

pub use connect::{AllClientsUpgraded, connect, init, prune, schema};
pub use election::{Election, Leader, Leadership};
pub use error::{AcquireError, LockError, Lost};
pub use guard::{Guard, Released, TokenWentBack};
pub use lock::{Contended, Lock, LockBuilder};
pub use observer::Observer;
pub use status::{Status, StatusReceiver, Stopping};

#[cfg(feature = "azure-blob")]
pub use tenure_azure_blob as azure_blob;
pub use tenure_core::{
    Basis, ConfigError, Drift, Failure, Fence, Held, Instant, LeaseConfig, LossReason, OutOfOrder,
    StaleToken, Token, TokenOutOfRange, WorstCase, WriteRefused,
};
#[cfg(feature = "cosmos")]
pub use tenure_cosmos as cosmos;
#[cfg(feature = "etcd")]
pub use tenure_etcd as etcd;
#[cfg(feature = "file")]
pub use tenure_file as file;
#[cfg(feature = "memory")]
pub use tenure_memory as memory;
#[cfg(feature = "mysql")]
pub use tenure_mysql as mysql;
#[cfg(feature = "postgres")]
pub use tenure_postgres as postgres;
#[cfg(feature = "redis")]
pub use tenure_redis as redis;
#[cfg(feature = "sqlserver")]
pub use tenure_sqlserver as sqlserver;
pub use tenure_store::{
    AtAfterSlash, Clock, ConnectError, EmptyName, ErrorKind, Failover, Fairness, FenceError,
    Fences, Fencing, Finding, Guarantees, Host, Inspection, LockName, Requirements, Secret, Store,
    StoreAddress, StoreError, StoreUrl, SystemClock, Tenancy, TlsFiles, Unmet, UrlError,
    UrlOptions,
};
#[cfg(feature = "zookeeper")]
pub use tenure_zookeeper as zookeeper;
