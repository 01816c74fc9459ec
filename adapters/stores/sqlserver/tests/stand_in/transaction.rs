//! Tests of locks and fences within the caller's transaction.

use tenure_core::Reply;
use tenure_mock_sqlserver::MockServer;
use tenure_sqlserver::{
    SqlServerRowLock, SqlServerXactLock, fence,
    mssql_tds::{
        connection::{client_context::ClientContext, tds_client::TdsClient},
        connection_provider::tds_connection_provider::TdsConnectionProvider,
        core::{EncryptionOptions, EncryptionSetting},
        message::transaction_management::TransactionIsolationLevel,
    },
};
use tenure_store::{FenceError, Store as _};

use crate::{applocks, asking::*, leases, server};

/// Connects a plain client, as an application would.
pub(crate) async fn client(server: &MockServer) -> TdsClient {
    let source = format!("tcp:127.0.0.1,{}", server.port());
    let mut context = ClientContext::with_data_source(&source);
    context.user_name = "tenure".to_owned();
    context.password = "pass@word".to_owned();
    context.encryption_options =
        EncryptionOptions { mode: EncryptionSetting::PreferOff, ..EncryptionOptions::new() };
    TdsConnectionProvider::new().create_client(context, &source, None).await.unwrap()
}

async fn begin(client: &mut TdsClient) {
    client.begin_transaction(TransactionIsolationLevel::ReadCommitted, None).await.unwrap();
}

#[tokio::test]
async fn an_application_lock_ends_with_its_transaction() {
    let server = server().await;
    let mut one = client(&server).await;
    let mut two = client(&server).await;
    let store = leases(&server).await;
    let lock = name("a");
    begin(&mut one).await;
    begin(&mut two).await;
    let held = SqlServerXactLock::try_acquire(&mut one, &lock).await.unwrap().unwrap();
    assert!(SqlServerXactLock::try_acquire(&mut two, &lock).await.unwrap().is_none());
    assert!(server.model().is_locked("a"));
    assert_eq!(held.token(&mut one, &store).await.unwrap(), token(1));
    // A session's lock of the same name is the same lock, with the same counter.
    let sessions = applocks(&server).await;
    assert!(matches!(execute(&sessions, &lock, acquire(1)).await.unwrap(), Reply::Busy { .. }));
    one.rollback_transaction(None, None).await.unwrap();
    assert!(SqlServerXactLock::try_acquire(&mut two, &lock).await.unwrap().is_some());
}

#[tokio::test]
async fn an_ended_transaction_gets_no_token() {
    let server = server().await;
    let mut client = client(&server).await;
    let store = leases(&server).await;
    begin(&mut client).await;
    let held = SqlServerXactLock::try_acquire(&mut client, &name("a")).await.unwrap().unwrap();
    client.rollback_transaction(None, None).await.unwrap();
    assert!(held.token(&mut client, &store).await.is_err());
    begin(&mut client).await;
    assert!(held.token(&mut client, &store).await.is_err(), "another transaction");
}

/// A request for a token first advances the counter, and only then finds that its transaction has
/// ended. If a session holds the lock by then, that session must keep it.
#[tokio::test]
async fn a_late_token_request_does_not_disturb_the_new_holder() {
    let server = server().await;
    let mut client = client(&server).await;
    let store = leases(&server).await;
    let sessions = applocks(&server).await;
    let lock = name("a");
    begin(&mut client).await;
    let held = SqlServerXactLock::try_acquire(&mut client, &lock).await.unwrap().unwrap();
    client.rollback_transaction(None, None).await.unwrap();
    execute(&sessions, &lock, acquire(1)).await.unwrap();
    held.token(&mut client, &store).await.unwrap_err();
    assert_eq!(execute(&sessions, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_eq!(execute(&sessions, &lock, release(1)).await.unwrap(), Reply::Released);
}

#[tokio::test]
async fn outside_of_a_transaction_nothing_is_locked_or_admitted() {
    let server = server().await;
    let mut client = client(&server).await;
    let refused = SqlServerXactLock::try_acquire(&mut client, &name("a")).await.unwrap_err();
    assert!(refused.to_string().contains("begin one first"), "{refused}");
    let admitted = fence::admit(&mut client, b"orders", token(33)).await;
    assert!(matches!(admitted, Err(FenceError::Store(_))), "{admitted:?}");
}

#[tokio::test]
async fn a_row_is_locked_only_by_a_statement_that_locks() {
    let server = server().await;
    let mut client = client(&server).await;
    begin(&mut client).await;
    for select in ["SELECT 1 FROM orders", "SELECT 1 FROM orders WITH (UPDLOCK)"] {
        let tried = SqlServerRowLock::try_acquire(&mut client, &name("a"), select, vec![]).await;
        assert!(tried.unwrap_err().to_string().contains("NOWAIT"));
    }
    // Error 1222 means that another transaction has locked the row.
    server.model().fail_next(1222);
    let select = "SELECT 1 FROM orders WITH (UPDLOCK, HOLDLOCK, ROWLOCK, NOWAIT) WHERE id = 7";
    let tried = SqlServerRowLock::try_acquire(&mut client, &name("a"), select, vec![]).await;
    assert!(tried.unwrap().is_none());
}

#[tokio::test]
async fn a_stale_token_error_reports_the_highest_token() {
    let server = server().await;
    let mut client = client(&server).await;
    begin(&mut client).await;
    fence::install(&mut client, b"orders", token(34)).await.unwrap();
    fence::admit(&mut client, b"orders", token(34)).await.unwrap();
    match fence::admit(&mut client, b"orders", token(33)).await {
        Err(FenceError::Stale(stale)) => assert_eq!(stale.highest, token(34)),
        other => panic!("{other:?}"),
    }
}

/// A fence's row is locked while an admitted write is uncommitted.
#[tokio::test]
async fn install_retries_while_the_fence_is_locked() {
    let server = server().await;
    let store = leases(&server).await;

    // Error 1222 is the timeout of a wait for a locked row.
    server.model().fail_next(1222);
    store.fences().unwrap().install(b"orders", token(34)).await.unwrap();
}

#[tokio::test]
async fn a_token_is_not_counted_in_another_database() {
    let (server, other) = (server().await, server().await);
    other.model().set_name("other");
    let mut client = client(&server).await;
    begin(&mut client).await;
    let held = SqlServerXactLock::try_acquire(&mut client, &name("a")).await.unwrap().unwrap();
    let error = held.token(&mut client, &leases(&other).await).await.unwrap_err();
    assert!(error.to_string().contains("same database"), "{error}");
}
