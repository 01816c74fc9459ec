//! The deployments that are tested.

mod etcd;
mod postgres;
mod redis;
mod zookeeper;

use anyhow::Result;

use super::deployment::Deployment;

pub(super) type Start = fn() -> Result<Box<dyn Deployment>>;

/// The deployment that breaks its promises, to show that the test notices.
pub(super) const CONTROL: &str = "control";

pub(super) const DEPLOYMENTS: [(&str, Start); 7] = [
    ("postgres", || Ok(Box::new(postgres::Pair::start()?))),
    ("postgres-haproxy", || Ok(Box::new(postgres::Pair::start()?.behind_proxy()?))),
    ("redis-sentinel", || Ok(Box::new(redis::Sentinels::start()?))),
    ("redis-cluster", || Ok(Box::new(redis::Cluster::start()?))),
    ("etcd", || Ok(Box::new(etcd::Members::start()?))),
    ("zookeeper", || Ok(Box::new(zookeeper::Ensemble::start()?))),
    (CONTROL, || Ok(Box::new(redis::Forgetful::start()?))),
];
