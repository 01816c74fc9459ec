//! Starts the further servers on which a transaction's lock is tested.

use std::process::Command;

use anyhow::Result;
use tenure_servers::{Server, postgres, url};

/// Starts PgBouncer in front of `primary`, and a standby. It gives `tests` their URLs, and returns
/// all three servers.
pub(super) fn add(primary: Server, tests: &mut Command) -> Result<Vec<Server>> {
    // Go's lib/pq sends this parameter.
    let settings =
        [("pool_mode", "transaction"), ("ignore_startup_parameters", "extra_float_digits")];
    let pgbouncer = postgres::pool(primary.port(), &settings)?;
    let standby = postgres::start_with(&[("standby.signal", "")], &[])?;

    tests.env("TENURE_TEST_PGBOUNCER_URL", url("postgres", &[pgbouncer.port()]));
    tests.env("TENURE_TEST_STANDBY_URL", url("postgres", &[standby.port()]));
    Ok(vec![pgbouncer, standby, primary])
}
