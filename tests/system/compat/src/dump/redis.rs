//! Redis, through `redis-cli`.

use anyhow::{Result, bail};
use tenure_servers::{Server, redis::cli};

/// Lists each server's keys with their type, expiry and content, and its subscribed channels.
pub(crate) fn keys(servers: &[Server]) -> Result<Vec<String>> {
    let mut lines = Vec::new();
    for server in servers {
        for key in cli(server, &["KEYS", "*"])?.lines() {
            let kind = cli(server, &["TYPE", key])?;
            let (read, step): (&[&str], _) = match kind.as_str() {
                "none" => continue,
                "string" => (&["GET", key], usize::MAX),
                "list" => (&["LRANGE", key, "0", "-1"], usize::MAX),
                "set" => (&["SMEMBERS", key], 1),
                "hash" => (&["HGETALL", key], 2),
                "zset" => (&["ZRANGE", key, "0", "-1", "WITHSCORES"], 2),
                _ => bail!("cannot read {key}, which is a {kind}"),
            };
            let life = if cli(server, &["PTTL", key])? == "-1" { "permanent" } else { "expiring" };
            let content = cli(server, &[&["--csv"], read].concat())?;
            for part in content.split(',').collect::<Vec<_>>().chunks(step) {
                lines.push(format!("{key} ({life} {kind}) = {}", part.join(",")));
            }
        }
        let channels = cli(server, &["PUBSUB", "CHANNELS"])?;
        lines.extend(channels.lines().map(|channel| format!("channel {channel}")));
    }
    Ok(lines)
}
