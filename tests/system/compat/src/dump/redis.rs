//! Redis, through `redis-cli`.

use anyhow::{Result, bail};
use tenure_servers::{Server, redis::cli};

/// A number of values per line that puts a key's whole content on one line.
const ALL_VALUES: usize = usize::MAX;

/// What `PTTL` replies for a key that never expires.
const NO_EXPIRY: &str = "-1";

/// Lists each server's keys with their type, expiry and content, and its subscribed channels.
pub(crate) fn keys(servers: &[Server]) -> Result<Vec<String>> {
    let mut lines = Vec::new();
    for server in servers {
        for key in cli(server, &["KEYS", "*"])?.lines() {
            let kind = cli(server, &["TYPE", key])?;
            // The members of a set or hash have no fixed order, so each gets a line of its own.
            let (command, values_per_line): (&[&str], _) = match kind.as_str() {
                "none" => continue,
                "string" => (&["GET", key], ALL_VALUES),
                "list" => (&["LRANGE", key, "0", "-1"], ALL_VALUES),
                "set" => (&["SMEMBERS", key], 1),
                "hash" => (&["HGETALL", key], 2),
                "zset" => (&["ZRANGE", key, "0", "-1", "WITHSCORES"], 2),
                _ => bail!("cannot read {key}, which is a {kind}"),
            };

            let is_permanent = cli(server, &["PTTL", key])? == NO_EXPIRY;
            let expiry = if is_permanent { "permanent" } else { "expiring" };
            let content = cli(server, &[&["--csv"], command].concat())?;
            for part in content.split(',').collect::<Vec<_>>().chunks(values_per_line) {
                lines.push(format!("{key} ({expiry} {kind}) = {}", part.join(",")));
            }
        }
        let channels = cli(server, &["PUBSUB", "CHANNELS"])?;
        lines.extend(channels.lines().map(|channel| format!("channel {channel}")));
    }
    Ok(lines)
}
