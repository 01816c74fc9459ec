//! PostgreSQL and MySQL, through their command-line clients.
//!
//! The queries name the released columns, so a new column changes no line.

use std::process::Command;

use anyhow::Result;
use tenure_servers::url;

use super::output;

/// Server options that make `GET_LOCK` locks visible in `performance_schema`.
pub(crate) const SHOW_USER_LOCKS: [&str; 2] =
    ["--performance-schema=ON", "--performance-schema-instrument=wait/lock/metadata/sql/mdl=ON"];

/// Lists the columns, functions, rows and advisory locks.
pub(crate) fn postgres(port: u16) -> Result<Vec<String>> {
    let mut psql = Command::new("psql");
    psql.args(["--no-psqlrc", "--no-align", "--tuples-only", "--field-separator= | "]);
    psql.args(["--pset=null=NULL", "--command", include_str!("postgres.sql")]);
    output::lines(psql.arg(url("postgres", &[port])).env("PGCLIENTENCODING", "UTF8"))
}

/// Lists the columns, rows and `GET_LOCK` locks.
pub(crate) fn mysql(port: u16) -> Result<Vec<String>> {
    let mut client = Command::new("mariadb");
    client.args(["--no-defaults", "--host=127.0.0.1", "--user=root", &format!("--port={port}")]);
    client.args(["--batch", "--skip-column-names", "--default-character-set=utf8mb4", "mysql"]);
    let rows = output::lines(client.args(["--execute", include_str!("mysql.sql")]))?;
    Ok(rows.iter().map(|row| row.replace('\t', " | ")).collect())
}
