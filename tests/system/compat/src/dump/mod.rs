//! Reads each store's raw state without Tenure's adapters or dialects, one fact on each line.

pub(crate) mod azure;
mod document;
pub(crate) mod etcd;
pub(crate) mod file;
pub(crate) mod kubernetes;
mod output;
pub(crate) mod redis;
pub(crate) mod s3;
pub(crate) mod sql;
pub(crate) mod sqlite;
pub(crate) mod zookeeper;
