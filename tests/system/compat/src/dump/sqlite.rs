//! SQLite, through its library.

use std::path::Path;

use anyhow::Result;
use rusqlite::{Connection, OpenFlags, types::Value};

/// Lists each column with its type, and each field of each record.
pub(crate) fn records(file: &Path) -> Result<Vec<String>> {
    let database = Connection::open_with_flags(file, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
    let mut columns = database.prepare(
        "SELECT format('column %s %s, not null: %d, key: %d', name, type, \"notnull\", pk) \
         FROM pragma_table_info('tenure_records')",
    )?;
    let mut lines = columns.query_map([], |row| row.get(0))?.collect::<Result<Vec<_>, _>>()?;

    let mut select = database.prepare("SELECT * FROM tenure_records")?;
    let names: Vec<_> = select.column_names().map(String::from).collect();
    let mut records = select.query([])?;
    while let Some(record) = records.next()? {
        let id: String = record.get("id")?;
        for name in names.iter().filter(|name| *name != "id") {
            match record.get(name.as_str())? {
                Value::Null => {}
                Value::Integer(number) => lines.push(format!("{id} {name} = {number}")),
                Value::Text(text) => lines.push(format!("{id} {name} = {text:?}")),
                other @ (Value::Real(_) | Value::Blob(_)) => {
                    lines.push(format!("{id} {name} = {other:?}"));
                }
            }
        }
    }
    Ok(lines)
}
