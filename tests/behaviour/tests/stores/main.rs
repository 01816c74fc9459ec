//! The behaviour suite on every store whose feature is enabled.

#[cfg(feature = "azure-blob")]
mod azure_blob;
#[cfg(feature = "etcd")]
mod etcd;
mod file;
mod memory;
#[cfg(feature = "mysql")]
mod mysql;
#[cfg(feature = "postgres")]
mod postgres;
#[cfg(feature = "cosmos")]
mod records;
#[cfg(feature = "redis")]
mod redis;
#[cfg(feature = "redis")]
mod redlock;
#[cfg(any(feature = "mysql", feature = "postgres", feature = "sqlserver"))]
mod sql;
#[cfg(feature = "sqlserver")]
mod sqlserver;
#[cfg(feature = "zookeeper")]
mod zookeeper;

use std::process::ExitCode;

use tenure_behaviour::run;

/// The prefix of each store's cases in `cases.txt`, and whether its feature is enabled.
const FEATURES: [(&str, bool); 10] = [
    ("azure-blob", cfg!(feature = "azure-blob")),
    ("azure-table", cfg!(feature = "cosmos")),
    ("cosmos", cfg!(feature = "cosmos")),
    ("etcd", cfg!(feature = "etcd")),
    ("mysql", cfg!(feature = "mysql")),
    ("postgres", cfg!(feature = "postgres")),
    ("redis", cfg!(feature = "redis")),
    ("redlock", cfg!(feature = "redis")),
    ("sqlserver", cfg!(feature = "sqlserver")),
    ("zookeeper", cfg!(feature = "zookeeper")),
];

fn main() -> ExitCode {
    #[cfg(feature = "sqlserver")]
    if tenure_mock_sqlserver::served() {
        return ExitCode::SUCCESS;
    }
    let stores: &[&[_]] = &[
        &[file::SUBJECT, memory::SUBJECT],
        #[cfg(feature = "redis")]
        &[redis::SUBJECT, redis::QUEUE, redis::CLUSTER, redlock::SUBJECT],
        #[cfg(feature = "postgres")]
        &[postgres::SUBJECT, postgres::ADVISORY, postgres::PGBOUNCER],
        #[cfg(feature = "mysql")]
        &[mysql::SUBJECT, mysql::GET_LOCK],
        #[cfg(feature = "sqlserver")]
        &sqlserver::subjects(),
        #[cfg(feature = "etcd")]
        &[etcd::SUBJECT],
        #[cfg(feature = "zookeeper")]
        &[zookeeper::SUBJECT],
        #[cfg(feature = "azure-blob")]
        &[azure_blob::SUBJECT],
        #[cfg(feature = "cosmos")]
        &[records::COSMOS, records::AZURE_TABLE],
    ];
    let cases = include_str!("../../cases.txt").lines();
    let cases =
        cases.filter(|case| FEATURES.iter().all(|(store, on)| *on || !case.starts_with(store)));
    #[cfg(feature = "sqlserver")]
    let cases = cases.filter(|case| sqlserver::tries(case));
    run(&stores.concat(), &cases.collect::<Vec<_>>().join("\n"))
}
