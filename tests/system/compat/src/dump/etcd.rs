//! etcd, through `etcdctl`.

use anyhow::Result;
use tenure_servers::etcd::etcdctl;

use super::output;

/// Lists each key with its value and whether it is attached to a lease.
pub(crate) fn keys(port: u16) -> Result<Vec<String>> {
    let fields = output::lines(etcdctl(port).args(["get", "", "--prefix", "--write-out=fields"]))?;
    let column = |name| fields.iter().filter_map(move |line| line.strip_prefix(name));
    let keys = column(r#""Key" : "#).zip(column(r#""Value" : "#)).zip(column(r#""Lease" : "#));
    let describe = |((key, value), lease): ((&str, &str), &str)| {
        Ok(match lease.parse::<i64>()? {
            0 => format!("{key} (permanent) = {value}"),
            id => format!("{} (leased) = {value}", key.replace(&format!("{id:x}"), "<lease>")),
        })
    };
    keys.map(describe).collect()
}
