//! The environment variables that select another build of a server than the system's.

use std::{env, path::PathBuf};

/// Names the folder that contains `mysqld` of MySQL, which then takes the place of MariaDB.
pub const MYSQL: &str = "TENURE_TEST_MYSQL";
/// Names the folder that contains `postgres` and `initdb`.
pub const POSTGRES: &str = "TENURE_TEST_POSTGRES";
/// Names the folder that contains `redis-server` or `valkey-server`.
pub const REDIS: &str = "TENURE_TEST_REDIS";

/// Returns the folder that `variable` names, if it is set.
pub(crate) fn folder(variable: &str) -> Option<PathBuf> {
    env::var_os(variable).filter(|folder| !folder.is_empty()).map(PathBuf::from)
}
