//! The environment variables that select another build of a server than the system's.

use std::{env, path::PathBuf};

/// Names the folder that contains `mysqld` of MySQL, which then takes the place of MariaDB.
pub const MYSQL: &str = "TENURE_TEST_MYSQL";
/// Names the folder that contains `postgres` and `initdb`.
pub const POSTGRES: &str = "TENURE_TEST_POSTGRES";
/// Names the folder that contains `redis-server` or `valkey-server`.
pub const REDIS: &str = "TENURE_TEST_REDIS";
/// Names the folder that contains `kvrocks`. The behaviour suite then runs only on that.
pub const KVROCKS: &str = "TENURE_TEST_KVROCKS";
/// Names the folder that contains `etcd`.
pub const ETCD: &str = "TENURE_TEST_ETCD";
/// Names the folder that contains `minio`.
pub const MINIO: &str = "TENURE_MINIO";
/// Names the folder of a `python` that has moto.
pub const MOTO: &str = "TENURE_MOTO";
/// Names the folder that contains `kube-apiserver` and `kube-scheduler`.
pub const KUBERNETES: &str = "TENURE_KUBERNETES";

/// Returns `program` in the folder that `variable` names, or else where `cargo xtask setup`
/// installs the tool `name`.
pub(crate) fn tool(variable: &str, name: &str, program: &str) -> PathBuf {
    let exe = env::current_exe().unwrap_or_default();
    let mut installed = exe.ancestors().map(|folder| folder.join("tools").join(name).join("bin"));
    let folder = folder(variable).or_else(|| installed.find(|folder| folder.exists()));
    folder.unwrap_or_else(|| "run `cargo xtask setup` for this".into()).join(program)
}

/// Returns the folder that `variable` names, if it is set.
pub(crate) fn folder(variable: &str) -> Option<PathBuf> {
    env::var_os(variable).filter(|folder| !folder.is_empty()).map(PathBuf::from)
}
