//! Records as items of Cosmos DB. See <https://learn.microsoft.com/rest/api/cosmos-db/documents>.

use core::fmt;

use super::{Id, Operation, Record};

/// The version of the REST API that the requests use.
pub(super) const VERSION: &str = "2018-12-31";

pub(super) fn path(id: Id<'_>, operation: Operation, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match operation {
        Operation::Create(_) => f.write_str("/docs"),
        Operation::Read | Operation::Replace(..) => write!(f, "/docs/{}", id),
    }
}

pub(super) fn headers(id: Id<'_>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    write!(f, "x-ms-version: {VERSION}\nx-ms-documentdb-partitionkey: [\"{}\"]", id)
}

/// Writes the item without its closing brace. `"ttl":-1` exempts it from the container's default
/// expiry, because deleting a record would reset its tokens.
pub(super) fn write(id: Id<'_>, record: Record, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    let token = record.token.map_or(0, tenure_core::Token::get);
    write!(f, "{{\"id\":\"{id}\",\"tenure\":1,\"ttl\":-1,\"token\":\"{token}\"")?;
    if let Some(holder) = record.holder {
        write!(f, ",\"nonce\":\"{}\",\"term\":\"{}\"", holder.nonce, holder.term.as_micros())?;
    }
    Ok(())
}
