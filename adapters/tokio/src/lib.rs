// The README's example needs the file store.
#![cfg_attr(feature = "file", doc = include_str!("../README.md"))]
#![cfg_attr(not(feature = "file"), doc = "Distributed locks and leader election.")]

pub mod admin;
mod arguments;
pub mod blocking;
mod client;
mod confirm;
mod connect;
mod contention;
mod context;
mod default_record;
mod detach;
mod driver;
mod election;
mod engine;
mod error;
#[cfg(feature = "postgres")]
mod fenced;
#[cfg(feature = "postgres")]
mod fenced_lock;
mod guard;
mod host;
mod identify;
mod job_run;
mod local_queue;
mod lock;
mod lock_request;
mod lock_status;
mod long_wait;
mod machine;
pub mod metric_names;
mod observer;
mod period;
mod process;
mod registry;
mod request_log;
mod retries;
mod scoped;
mod sharing;
mod sleep;
mod status;
pub mod store;
mod store_call;
mod store_queue;
#[cfg(feature = "testing")]
pub mod testing;
pub mod ticket;
mod turn;
mod wakes;
mod warnings;
mod watch;

pub use client::Client;
#[doc(hidden)]
pub use confirm::find_loss;
pub use connect::{AllClientsUpgraded, connect, connect_with, init, prune, schema};
pub use context::Contended;
pub use election::{Election, Leadership};
pub use error::{AcquireError, LockError, Lost, WithError};
#[cfg(feature = "postgres")]
pub use fenced_lock::FencedLock;
pub use guard::Guard;
pub use lock::{Lock, LockBuilder};
pub use lock_request::{Outcome, Request};
pub use observer::{Leader, Observer};
pub use period::{Begin, Due, Period, Skip, TurnError};
pub use process::exit::finish_releases;
#[doc(hidden)]
pub use process::thread::simulate_thread;
pub use sharing::{
    Holding, Member, MultiGuard, MultiLock, Named, Permit, ReadGuard, RwLock, Semaphore,
};
pub use status::{Released, Status, StatusReceiver, Stopping, TokenWentBack};
pub use ticket::Ticket;
pub use turn::Turn;
pub use watch::Watch;

#[cfg(feature = "azure-blob")]
pub use tenure_azure_blob as azure_blob;
pub use tenure_core::{
    Access, Basis, ConfigError, Drift, Failure, Fence, Held, Instant, LeaseConfig, LossReason,
    OutOfOrder, ReadNote, ReadToken, Role, SharedFence, StaleToken, Token, TokenOutOfRange,
    WorstCase, WriteRefused,
};
#[cfg(feature = "cosmos")]
pub use tenure_cosmos as cosmos;
#[cfg(feature = "etcd")]
pub use tenure_etcd as etcd;
#[cfg(feature = "file")]
pub use tenure_file as file;
#[cfg(feature = "kubernetes-unpinned")]
pub use tenure_kubernetes as kubernetes;
#[cfg(feature = "memory")]
pub use tenure_memory as memory;
#[cfg(feature = "mysql")]
pub use tenure_mysql as mysql;
#[cfg(feature = "postgres")]
pub use tenure_postgres as postgres;
#[cfg(feature = "redis")]
pub use tenure_redis as redis;
#[cfg(feature = "s3")]
pub use tenure_s3 as s3;
#[cfg(feature = "sqlite")]
pub use tenure_sqlite as sqlite;
#[cfg(feature = "sqlserver")]
pub use tenure_sqlserver as sqlserver;
#[doc(hidden)]
pub use tenure_store::{AtAfterSlash, Excerpt, Host, TlsFiles, UrlOptions};
pub use tenure_store::{
    Clock, ConnectError, EmptyName, ErrorKind, Failover, Fairness, FenceError, Fences, Fencing,
    Finding, Grant, Guarantees, Holder, HolderInfo, Inspection, LockName, LockStatus, Requirements,
    Secret, Sharing, Store, StoreAddress, StoreError, StoreUrl, SystemClock, Tenancy, Unmet,
    UrlError,
};
#[cfg(feature = "zookeeper")]
pub use tenure_zookeeper as zookeeper;
pub use tokio_util::sync::CancellationToken;
