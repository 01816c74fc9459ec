//! Tests that need a real SQL Server: its transactions must behave as the statements assume.
//!
//! `TENURE_SQLSERVER_URL=sqlserver://USER:PASSWORD@127.0.0.1:PORT/DB?trustServerCertificate=true
//! cargo test -p tenure-sqlserver --test real_server -- --ignored`

#![expect(clippy::unwrap_used, reason = "these are tests")]

use std::{env, time::Duration};

use tenure_core::Token;
use tenure_sqlserver::{
    fence, init,
    mssql_tds::{
        connection::{client_context::ClientContext, tds_client::TdsClient},
        connection_provider::tds_connection_provider::TdsConnectionProvider,
        core::{EncryptionOptions, EncryptionSetting},
        error::Error,
        message::transaction_management::TransactionIsolationLevel,
    },
};
use tenure_store::FenceError;
use tokio::time::timeout;

const MISSING_URL: &str = "TENURE_SQLSERVER_URL names no database";

/// Creates the tables, and connects as an application would.
async fn client() -> TdsClient {
    let url = env::var("TENURE_SQLSERVER_URL").expect(MISSING_URL);
    init(&url).await.unwrap();
    let (login, target) = url.split_once("://").unwrap().1.rsplit_once('@').unwrap();
    let (server, database) = target.split_once('/').unwrap();
    let source = format!("tcp:{}", server.replace(':', ","));
    let mut context = ClientContext::with_data_source(&source);
    let (user, password) = login.split_once(':').unwrap();
    context.user_name = user.to_owned();
    context.password = password.to_owned();
    context.database = database.split('?').next().unwrap().to_owned();
    context.encryption_options = EncryptionOptions {
        mode: EncryptionSetting::Required,
        trust_server_certificate: true,
        ..EncryptionOptions::new()
    };
    TdsConnectionProvider::new().create_client(context, &source, None).await.unwrap()
}

async fn begin(client: &mut TdsClient) {
    client.begin_transaction(TransactionIsolationLevel::ReadCommitted, None).await.unwrap();
}

/// Returns a resource name that is unique to this run, and an older and a newer token.
fn resource(name: &str) -> (String, Token, Token) {
    let resource = format!("{name}-{}", std::process::id());
    (resource, Token::new(33).unwrap(), Token::new(34).unwrap())
}

#[tokio::test]
#[ignore = "needs TENURE_SQLSERVER_URL"]
async fn install_waits_until_an_admitted_write_commits() {
    let mut old = client().await;
    let mut new = client().await;
    let (resource, older, newer) = resource("orders");
    begin(&mut old).await;
    fence::admit(&mut old, resource.as_bytes(), older).await.unwrap();

    // The newer token's install is blocked until the old holder's transaction commits.
    begin(&mut new).await;
    {
        let mut installing = Box::pin(fence::install(&mut new, resource.as_bytes(), newer));
        assert!(timeout(Duration::from_millis(500), &mut installing).await.is_err());
        old.commit_transaction(None, None).await.unwrap();
        installing.await.unwrap();
    }
    new.commit_transaction(None, None).await.unwrap();

    // After that, the older token is rejected.
    begin(&mut old).await;
    let late = fence::admit(&mut old, resource.as_bytes(), older).await;
    assert!(matches!(late, Err(FenceError::Stale(stale)) if stale.highest == newer), "{late:?}");
}

#[tokio::test]
#[ignore = "needs TENURE_SQLSERVER_URL"]
async fn plain_sql_has_the_same_fence() {
    let mut client = client().await;
    let (resource, older, _) = resource("plain");
    client.execute(format!("EXEC dbo.tenure_install N'{resource}', 34"), ()).await.unwrap();
    client.close_query().await.unwrap();
    begin(&mut client).await;
    let late = fence::admit(&mut client, resource.as_bytes(), older).await;
    assert!(matches!(late, Err(FenceError::Stale(_))), "{late:?}");
    let thrown = client.execute(format!("EXEC dbo.tenure_admit N'{resource}', 33"), ()).await;
    let Err(Error::SqlServerError { diagnostics }) = thrown else { panic!("{thrown:?}") };
    assert_eq!(diagnostics.errors[0].number, tenure_dialects::sqlserver::STALE);
}

/// JDBC uses implicit transactions after `setAutoCommit(false)`.
#[tokio::test]
#[ignore = "needs TENURE_SQLSERVER_URL"]
async fn admit_begins_an_implicit_transaction_that_one_commit_ends() {
    let mut client = client().await;
    let (resource, ..) = resource("implicit");
    for text in [
        "SET IMPLICIT_TRANSACTIONS ON",
        &format!("EXEC dbo.tenure_admit N'{resource}', 34"),
        "IF @@TRANCOUNT <> 1 THROW 50000, N'not one transaction', 1; COMMIT",
    ] {
        client.execute(text.to_owned(), ()).await.unwrap();
        client.close_query().await.unwrap();
    }
}
