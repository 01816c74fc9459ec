//! Reads each store's raw state without Tenure's adapters or dialects, one fact on each line.

pub(crate) mod azure;
pub(crate) mod etcd;
pub(crate) mod file;
mod output;
pub(crate) mod redis;
pub(crate) mod sql;
pub(crate) mod zookeeper;
