//! S3, through its REST API.

use anyhow::Result;
use regex::Regex;
use tenure_servers::s3;

use super::document;

/// Lists each field of each object in `bucket`.
pub(crate) fn objects(port: u16, bucket: &str) -> Result<Vec<String>> {
    let list = s3::get(port, bucket)?;
    let mut lines = Vec::new();
    for found in Regex::new("<Key>([^<]*)</Key>")?.captures_iter(&list) {
        let key = &found[1];
        lines.extend(document::fields(key, &s3::get(port, &format!("{bucket}/{key}"))?)?);
    }
    Ok(lines)
}
