//! Kubernetes, through its REST API.

use anyhow::{Context as _, Result};
use serde_json::Value;
use tenure_servers::kubernetes::{NAMESPACE, request};

use super::document;

/// Lists the labels, the `spec` and the annotated record of each Lease.
pub(crate) fn leases(port: u16) -> Result<Vec<String>> {
    let path = format!("/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases");
    let list: Value = serde_json::from_str(&request(port, "GET", &path, "")?)?;

    let mut lines = Vec::new();
    for lease in list["items"].as_array().with_context(|| format!("no Leases in {list}"))? {
        let metadata = &lease["metadata"];
        let name = metadata["name"].as_str().context("a Lease has no name")?;
        let record = metadata["annotations"]["tenure-record"].as_str();
        let record = record.with_context(|| format!("{name} has no record"))?;

        lines.extend(document::fields(&format!("{name} label"), &metadata["labels"].to_string())?);
        lines.extend(document::fields(&format!("{name} spec"), &lease["spec"].to_string())?);
        lines.extend(document::fields(name, record)?);
    }
    Ok(lines)
}
