//! An entity of a table of Azure. <https://learn.microsoft.com/rest/api/storageservices/table-service-rest-api>

use core::fmt;

use super::{Id, Operation, Record};

/// The version of the service's interface that all of this is written for: the first with Entra.
const VERSION: &str = "2020-12-06";

/// Each record is a partition of its own, so that none waits for another.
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

/// All but the closing brace.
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
