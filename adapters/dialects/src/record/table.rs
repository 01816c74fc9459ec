//! Records as entities of Azure Table Storage.
//!
//! See <https://learn.microsoft.com/rest/api/storageservices/table-service-rest-api>.

use core::fmt;

use super::{Id, Operation, Record};

/// The version of the REST API that the requests use. It is the first that supports Entra ID.
const VERSION: &str = "2020-12-06";

/// The row key of every record. Each record has its own partition, so none waits for another.
const ROW: &str = "tenure1";

pub(super) fn path(id: Id<'_>, operation: Operation, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match operation {
        Operation::Create(_) => Ok(()),
        Operation::Read | Operation::Replace(..) => {
            write!(f, "(PartitionKey='{}',RowKey='{ROW}')", id)
        }
    }
}

pub(super) fn headers(f: &mut fmt::Formatter<'_>) -> fmt::Result {
    write!(f, "x-ms-version: {VERSION}\ndataserviceversion: 3.0;NetFx\n")?;
    f.write_str("maxdataserviceversion: 3.0;NetFx\n")?;
    f.write_str("accept: application/json;odata=nometadata\nprefer: return-no-content")
}

/// Writes the entity without its closing brace.
pub(super) fn write(id: Id<'_>, record: Record, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    const LONG: &str = "@odata.type\":\"Edm.Int64\"";
    let token = record.token.map_or(0, tenure_core::Token::get);
    write!(f, "{{\"PartitionKey\":\"{id}\",\"RowKey\":\"{ROW}\"")?;
    write!(f, ",\"token{LONG},\"token\":\"{token}\"")?;
    if let Some(holder) = record.holder {
        let term = holder.term.as_micros();
        write!(f, ",\"nonce\":\"{}\",\"term{LONG},\"term\":\"{term}\"", holder.nonce)?;
    }
    Ok(())
}
