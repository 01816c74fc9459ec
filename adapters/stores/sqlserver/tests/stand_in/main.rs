//! Tests the stores on a mock SQL Server, which implements the protocol but does not execute SQL.
//! The tests that need a real server are in `tests/real_server.rs`.

#![expect(clippy::unwrap_used, reason = "these are tests")]

mod admin;
mod applock;
mod connecting;
mod lease;
mod prune;
mod transaction;

use tenure_asking as asking;
use tenure_mock_sqlserver::MockServer;
use tenure_sqlserver::{SqlServerAppLockStore, SqlServerStore, init};

/// Starts a mock server and creates the tables.
async fn server() -> MockServer {
    let server = MockServer::start().unwrap();
    init(&server.url("sqlserver")).await.unwrap();
    server
}

/// Connects the store that uses the lease table.
async fn leases(server: &MockServer) -> SqlServerStore {
    SqlServerStore::connect(&server.url("sqlserver")).await.unwrap()
}

/// Connects the store that uses application locks.
async fn applocks(server: &MockServer) -> SqlServerAppLockStore {
    SqlServerAppLockStore::connect(&server.url("sqlserver+applock")).await.unwrap()
}
