//! A record that is stored as JSON text.

use anyhow::{Context as _, Result};
use serde_json::{Map, Value};

/// Lists each field of the JSON object in `text`, after the record's `name`.
pub(super) fn fields(name: &str, text: &str) -> Result<Vec<String>> {
    let object: Map<String, Value> =
        serde_json::from_str(text).with_context(|| format!("{name} is {text}"))?;
    Ok(object.iter().map(|(field, value)| format!("{name} {field} = {value}")).collect())
}
