//! Runs SQL as a server's administrator.

use std::process::Command;

use tenure_servers::{Server, url};

use crate::support::{stderr, stdout};

pub(crate) fn psql(server: &Server, sql: &str) -> String {
    let url = url("postgres", &[server.port()]);
    succeed(Command::new("psql").args(["-XAtq", "-v", "ON_ERROR_STOP=1", &url, "-c", sql]))
}

pub(crate) fn mysql(server: &Server, sql: &str) -> String {
    let port = format!("--port={}", server.port());
    let login = ["--no-defaults", "--host=127.0.0.1", &port, "--user=root", "--database=mysql"];
    succeed(Command::new("mariadb").args(login).args(["-BNe", sql]))
}

/// Runs `command`, checks that it succeeds, and returns its trimmed standard output.
#[track_caller]
pub(crate) fn succeed(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", stderr(&output));
    stdout(&output).trim().to_owned()
}
