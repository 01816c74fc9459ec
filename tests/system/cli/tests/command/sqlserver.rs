//! The command on the mock SQL Server.

use tenure_mock_sqlserver::MockServer;

use crate::checks::{Fence, check_commands, check_init};

/// Needs a command that was built with `--features sqlserver`.
#[test]
fn commands_work_on_sql_server() {
    let server = MockServer::start().unwrap();
    let url = server.url("sqlserver");
    check_init(&url);
    check_commands(&url, Fence::Supported);
    check_commands(&server.url("sqlserver+applock"), Fence::Supported);
}
