//! Logins, TLS, and what a store says of itself.

use tenure_core::Failure;
use tenure_mock_sqlserver::{Mirroring, MockServer};
use tenure_sqlserver::{SqlServerAppLockStore, SqlServerStore};
use tenure_store::{ConnectError, Failover, Fencing, Store as _, Tenancy};

use crate::{applocks, leases, server};

#[tokio::test]
async fn a_good_server_has_no_findings() {
    let server = server().await;
    let guarantees = leases(&server).await.guarantees().clone();
    assert_eq!((guarantees.fencing, guarantees.tenancy), (Fencing::Durable, Tenancy::Term));
    assert_eq!((guarantees.failover, guarantees.findings), (Failover::Impossible, vec![]));
    assert_eq!(applocks(&server).await.guarantees().tenancy, Tenancy::Session);
}

#[tokio::test]
async fn without_its_tables_it_says_how_to_make_them() {
    let server = MockServer::start().unwrap();
    for error in [
        SqlServerStore::connect(&server.url("sqlserver")).await.unwrap_err(),
        SqlServerAppLockStore::connect(&server.url("sqlserver+applock")).await.unwrap_err(),
    ] {
        assert!(error.to_string().contains("`tenure store init URL`"), "{error}");
        let ConnectError::Unreachable(error) = error else { panic!("{error}") };
        assert_eq!(error.failure(), Failure::Refused { permanent: true, retry_after: None });
    }
}

/// Neither the password nor the server's own words, which may repeat what was sent.
#[tokio::test]
async fn no_secret_is_shown() {
    let server = server().await;
    let wrong = server.url("sqlserver").replace("pass%40word", "secret%40word");
    let error = SqlServerStore::connect(&wrong).await.unwrap_err();
    assert!(error.to_string().contains("does not accept this user and password"), "{error}");
    let (leases, applocks) = (leases(&server).await, applocks(&server).await);
    for shown in [format!("{error} {error:?}"), format!("{leases:?} {applocks:?}")] {
        for secret in ["secret", "pass@word", "pass%40word", "tenure:"] {
            assert!(!shown.contains(secret), "{shown}");
        }
    }
}

/// A server without TLS is not talked to unless the address says so.
#[tokio::test]
async fn a_connection_is_encrypted_unless_it_need_not_be() {
    let server = server().await;
    let url = server.url("sqlserver").replace("?encrypt=false", "");
    let error = SqlServerStore::connect(&url).await.unwrap_err();
    assert!(matches!(error, ConnectError::Unreachable(_)), "{error}");
}

#[tokio::test]
async fn a_database_that_may_be_mirrored_may_lose_a_lease() {
    let server = server().await;
    for mirroring in [Mirroring::On, Mirroring::Hidden] {
        server.model().set_mirroring(mirroring);
        let (leases, applocks) = (leases(&server).await, applocks(&server).await);
        for guarantees in [leases.guarantees(), applocks.guarantees()] {
            assert_eq!(guarantees.failover, Failover::MayLose, "{mirroring:?}");
            assert!(guarantees.findings[0].text.contains("mirrored"), "{guarantees}");
        }
    }
}

#[tokio::test]
async fn the_azure_firewall_is_named() {
    let server = server().await;
    server.model().fail_next(40_615);
    let error = SqlServerStore::connect(&server.url("sqlserver")).await.unwrap_err().to_string();
    assert!(error.contains("refused") && error.contains("firewall"), "{error}");
}

#[tokio::test]
async fn the_scope_is_the_database() {
    let server = server().await;
    let expected = format!("database `locks` on 127.0.0.1:{}", server.port());
    assert_eq!(leases(&server).await.scope(), Some(&*expected));
    assert_eq!(applocks(&server).await.scope(), Some(&*expected));
}

#[tokio::test]
async fn a_certificate_option_that_would_have_no_effect_is_refused() {
    let server = server().await;
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml");
    for (options, word) in [
        (&*format!("serverCertificate={file}"), "serverCertificate"),
        ("hostNameInCertificate=db", "hostNameInCertificate"),
        ("encrypt=true&trustServerCertificate=true&hostNameInCertificate=db", "hostNameIn"),
        (&format!("encrypt=true&serverCertificate={file}&hostNameInCertificate=db"), "hostNameIn"),
        ("database=other", "`database`"),
    ] {
        let url = format!("{}&{options}", server.url("sqlserver"));
        let refused = SqlServerStore::connect(&url).await;
        let Err(ConnectError::Invalid(text)) = refused else { panic!("{options}: {refused:?}") };
        assert!(text.contains(word), "{text}");
    }
}
