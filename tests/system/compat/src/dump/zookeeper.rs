//! ZooKeeper, through its protocol.

use std::time::Duration;

use anyhow::Result;
use zookeeper_client::Client;

/// Lists each node with its data and whether it is ephemeral.
pub(crate) async fn nodes(port: u16) -> Result<Vec<String>> {
    let connector = Client::connector().with_session_timeout(Duration::from_secs(30));
    let client = connector.connect(&format!("127.0.0.1:{port}")).await?;
    let mut lines = Vec::new();
    let mut parents = vec!["/".to_owned()];
    while let Some(parent) = parents.pop() {
        for child in client.list_children(&parent).await? {
            let path = format!("{}/{child}", parent.trim_end_matches('/'));
            if path == "/zookeeper" {
                continue;
            }
            let (data, stat) = client.get_data(&path).await?;
            let kind = if stat.ephemeral_owner == 0 { "persistent" } else { "ephemeral" };
            // The released client only displays an entry's data, so a description may follow it.
            let data = data.escape_ascii().to_string();
            let described = data.split_once(" tenure:1:host=").map(|(known, _)| known);
            lines.push(format!("{path} ({kind}) = {}", described.unwrap_or(&data)));
            if described.is_some() {
                lines.push(format!("{path} describes its holder"));
            }
            parents.push(path);
        }
    }
    Ok(lines)
}
