//! The table `budgets.tsv`: what each measured cost is allowed to be.

use std::{fmt, fs};

use anyhow::{Context as _, Result, bail, ensure};

use crate::shell::root;

pub(crate) const FILE: &str = "budgets.tsv";

/// The unit of the manual's rows.
pub(crate) const WORDS: &str = "words";

const HEADER: &str = "group\tsubject\tunit\tfigure\ttools";

/// The tools of a count, which depends on none.
const ANY_TOOLS: &str = "any";

/// One cost. Its group, subject and unit identify it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Row {
    /// The rows that are measured together. All but the manual's have a table on the benchmark page.
    pub(crate) group: String,
    pub(crate) subject: String,
    pub(crate) unit: String,
    pub(crate) figure: u64,
    /// The versions of the tools on which a size depends. A count has none.
    pub(crate) tools: Option<String>,
}

impl Row {
    pub(super) fn count(group: &str, subject: &str, unit: &str, figure: u64) -> Self {
        Self {
            group: group.into(),
            subject: subject.into(),
            unit: unit.into(),
            figure,
            tools: None,
        }
    }

    pub(super) fn size(group: &str, subject: &str, unit: &str, bytes: u64, tools: &str) -> Self {
        Self { tools: Some(tools.into()), ..Self::count(group, subject, unit, bytes) }
    }

    pub(super) fn is_same_cost(&self, other: &Self) -> bool {
        self.group == other.group && self.subject == other.subject && self.unit == other.unit
    }
}

/// Shows the row's name.
impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} | {} | {}", self.group, self.subject, self.unit)
    }
}

pub(crate) fn read() -> Result<Vec<Row>> {
    let text = fs::read_to_string(root().join(FILE));
    parse(&text.with_context(|| format!("cannot read {FILE}"))?)
}

pub(super) fn write(rows: &[Row]) -> Result<()> {
    fs::write(root().join(FILE), print(rows)).with_context(|| format!("cannot write {FILE}"))
}

fn parse(text: &str) -> Result<Vec<Row>> {
    let mut lines = text.lines();
    ensure!(lines.next() == Some(HEADER), "{FILE} must start with the line {HEADER:?}");

    let mut rows: Vec<Row> = Vec::new();
    for (line, number) in lines.zip(2..) {
        let row = parse_row(line).with_context(|| format!("{FILE}, line {number}"))?;
        let is_repeated = rows.iter().any(|earlier| earlier.is_same_cost(&row));
        ensure!(!is_repeated, "{FILE}, line {number}: an earlier line also has {row}");
        rows.push(row);
    }
    Ok(rows)
}

fn parse_row(line: &str) -> Result<Row> {
    let [group, subject, unit, figure, tools] = line.split('\t').collect::<Vec<_>>()[..] else {
        bail!("expected five columns, separated by tabs");
    };
    let figure = figure.parse().with_context(|| format!("{figure:?} is not a whole number"))?;
    let tools = (tools != ANY_TOOLS).then(|| tools.to_owned());
    Ok(Row { tools, ..Row::count(group, subject, unit, figure) })
}

fn print(rows: &[Row]) -> String {
    let mut text = format!("{HEADER}\n");
    for Row { group, subject, unit, figure, tools } in rows {
        let tools = tools.as_deref().unwrap_or(ANY_TOOLS);
        text += &format!("{group}\t{subject}\t{unit}\t{figure}\t{tools}\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_printed_table_is_read_back_with_either_line_ending() {
        let rows = [
            Row::count("Redis", "lock, Rust", "requests", 2),
            Row::size("Examples", "A page", "bytes", 1_000, "esbuild 1.0, zlib 1.3"),
        ];
        let text = print(&rows);
        assert_eq!(parse(&text).unwrap(), rows);
        assert_eq!(parse(&text.replace('\n', "\r\n")).unwrap(), rows);
    }

    #[test]
    fn a_damaged_line_is_named_with_its_cause() {
        for (line, cause) in [
            ("<<<<<<< HEAD", "expected five columns"),
            ("Redis\tlock\tcommands\t7.5\tany", "\"7.5\" is not a whole number"),
            ("Redis\tlock\trequests\t3\tany", "an earlier line also has Redis | lock | requests"),
        ] {
            let text = format!("{HEADER}\nRedis\tlock\trequests\t2\tany\n{line}\n");
            let error = format!("{:#}", parse(&text).unwrap_err());
            assert!(error.starts_with(&format!("budgets.tsv, line 3: {cause}")), "{error}");
        }
    }
}
