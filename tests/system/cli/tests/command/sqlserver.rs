//! The command on the stand-in for SQL Server.

use tenure_mock_sqlserver::MockServer;

use crate::checks::{Fence, is_prepared, serves};

/// Needs a command that was built with `--features sqlserver`.
#[test]
fn a_sql_server() {
    let server = MockServer::start().unwrap();
    let url = server.url("sqlserver");
    is_prepared(&url);
    serves(&url, Fence::Its);
    serves(&server.url("sqlserver+applock"), Fence::Its);
}
