//! Fenced changes to an application's own Cosmos DB items.

use serde_json::{Map, Value};
use tenure_core::Token;
use tenure_dialects::record::{DialectError, fence::verdict};
use tenure_store::{FenceError, StoreError};
use tenure_support::record::Backend as _;

use crate::{collection::Collection, store::RecordStore};

/// The field of an item that holds the highest token it has seen, as a decimal string.
const FIELD: &str = "tenure_token";

/// Returns `["id"]` as JSON in ASCII, which is all that a header can carry.
fn partition_key(id: &str) -> String {
    let escape = |unit: u16| match u8::try_from(unit) {
        Ok(byte) if byte.is_ascii() => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    Value::from(vec![id]).to_string().encode_utf16().map(escape).collect()
}

impl RecordStore {
    /// Changes a Cosmos DB item in the same container, atomically with a check of `token` against
    /// the item's field `tenure_token`. The closure gets an empty map if the item does not exist,
    /// and is called again if another client wrote the item meanwhile. The item never expires
    /// unless it has its own `ttl`; if it does expire, so does its fence. Do not use a lock's name
    /// as `item`.
    ///
    /// A new holder calls this before its first read, even with no change to make. From then on,
    /// older holders are refused.
    ///
    /// # Errors
    ///
    /// [`FenceError::Stale`] if the item has a higher token; [`FenceError::Store`] if the request
    /// fails, the id is invalid, or the store is a table.
    pub async fn change(
        &self,
        item: &str,
        token: Token,
        mut change: impl FnMut(&mut Map<String, Value>),
    ) -> Result<(), FenceError> {
        let collection = self.collection();
        let Collection::Cosmos { account, .. } = collection else {
            return Err(StoreError::refused(
                "`change` works only on Cosmos DB; change a table's entities with your own client",
            )
            .into());
        };
        if matches!(item, "" | "." | "..")
            || item.contains(['/', '\\', '?', '#', '%'])
            || item.chars().any(char::is_control)
        {
            return Err(StoreError::refused(
                "an item id must not be empty, . or .., or contain / \\ ? # % or a control character",
            ).into());
        }

        let docs = format!("{}/docs", collection.path());
        let path = format!("{docs}/{item}");
        let partition = partition_key(item);
        let headers = format!(
            "x-ms-version: 2018-12-31\ncontent-type: application/json\nx-ms-documentdb-partitionkey: {partition}"
        );

        loop {
            // Read the item. A 404 from a lagging replica does not mean that the item is missing.
            let read =
                collection.background(account.ask("GET", &path, &headers, String::new())).await?;
            let mut fields: Map<String, Value> = match read.status {
                200 => serde_json::from_slice(&read.body).map_err(StoreError::refused)?,
                404 if DialectError::of(404, &read.headers) != DialectError::Lagging => Map::new(),
                _ => return Err(collection.unexpected(&read).into()),
            };

            // Check `token` against the highest one that the item has seen.
            let highest = match fields.get(FIELD) {
                None => None,
                Some(digits) => {
                    let number = digits.as_str().and_then(|digits| digits.parse().ok());
                    let seen = number.and_then(Token::new);
                    Some(seen.ok_or_else(|| collection.error(DialectError::NoRecord, &read))?)
                }
            };
            verdict(highest, token)?;

            change(&mut fields);
            fields.insert("id".to_owned(), item.into());
            fields.insert(FIELD.to_owned(), token.to_string().into());
            // A `ttl` of -1 overrides the container's default time to live.
            fields.entry("ttl").or_insert((-1).into());
            let body = Value::Object(fields).to_string();

            // Replace the item if it is unchanged, or create it if it was missing.
            let etag = if read.status == 200 { read.header("etag") } else { None };
            let written = match etag {
                Some(etag) => {
                    let headers = format!("{headers}\nif-match: {etag}");
                    collection.background(account.ask("PUT", &path, &headers, body)).await?
                }
                None => collection.background(account.ask("POST", &docs, &headers, body)).await?,
            };
            match written.status {
                200 | 201 => return Ok(()),
                // These statuses mean that another client changed or deleted the item, so start
                // again. A 404 after a create is an error instead: the container is gone.
                404 if read.status == 200 => {}
                409 | 412 | 449 => {}
                _ => return Err(collection.unexpected(&written).into()),
            }
        }
    }
}
