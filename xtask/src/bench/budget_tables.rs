//! Lays out the rows of `budgets.tsv` as tables for the benchmark page.

use crate::budgets::table::Row;

/// Returns each group's name and its table, which has a line for each subject and a column for each
/// unit.
pub(super) fn of(rows: &[Row]) -> Vec<(&str, String)> {
    let groups = distinct(rows.iter().map(|row| &*row.group));
    groups.into_iter().map(|group| (group, table(group, rows))).collect()
}

fn table(group: &str, rows: &[Row]) -> String {
    let rows: Vec<_> = rows.iter().filter(|row| row.group == group).collect();
    let units = distinct(rows.iter().map(|row| &*row.unit));

    let columns = units.join(" | ").replace("bytes", "KiB");
    let mut table = format!("| {group} | {columns} |\n|---|{}\n", "---|".repeat(units.len()));
    for subject in distinct(rows.iter().map(|row| &*row.subject)) {
        let cell = |unit: &&str| {
            let row = rows.iter().find(|row| row.subject == subject && row.unit == *unit);
            row.map(|row| figure(row)).unwrap_or_default()
        };
        let cells: Vec<_> = units.iter().map(cell).collect();
        table += &format!("| {subject} | {} |\n", cells.join(" | "));
    }
    table
}

fn figure(row: &Row) -> String {
    if row.unit.contains("bytes") {
        format!("{:.1}", row.figure as f64 / 1024.0)
    } else {
        row.figure.to_string()
    }
}

/// Returns the names without repetitions, in their first order.
fn distinct<'a>(names: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut distinct = Vec::new();
    for name in names {
        if !distinct.contains(&name) {
            distinct.push(name);
        }
    }
    distinct
}
