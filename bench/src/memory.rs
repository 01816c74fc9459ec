//! The memory that this process uses.

use std::fs;

use anyhow::{Context as _, Result};

/// Returns a `field` of `/proc/self/status`, such as `VmRSS:`.
pub(crate) fn memory_kib(field: &str) -> Result<u64> {
    let status = fs::read_to_string("/proc/self/status")?;
    let value =
        status.lines().find_map(|line| line.strip_prefix(field)).context("no memory use")?;
    Ok(value.trim_end_matches("kB").trim().parse()?)
}
