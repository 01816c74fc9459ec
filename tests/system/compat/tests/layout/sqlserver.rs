//! SQL Server's stand-in executes no SQL, so only the text of the schema is compared.

use tenure_dialects::sqlserver::SCHEMA;

/// Lists the table, name and type of each column that the schema creates.
pub(crate) fn columns() -> Vec<String> {
    let mut columns = Vec::new();
    let mut table = None;
    for line in SCHEMA.iter().flat_map(|batch| batch.lines()) {
        let words: Vec<_> = line.split_whitespace().collect();
        match (table, words.as_slice()) {
            (_, &["CREATE", "TABLE", name, ..]) => table = Some(name),
            (_, [");"]) => table = None,
            (Some(table), [name, kind, ..]) => columns.push(format!("{table} {name} {kind}")),
            _ => {}
        }
    }
    columns
}
