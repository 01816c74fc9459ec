//! Tests of logins, TLS and the guarantees that a store reports.

use tenure_core::Failure;
use tenure_mock_sqlserver::{Mirroring, MockServer};
use tenure_sqlserver::{SqlServerAppLockStore, SqlServerStore, schema_sql};
use tenure_store::{ConnectError, ErrorKind, Failover, Fencing, Store as _, Tenancy};

use crate::{applocks, asking::*, leases, server, transaction::client};

#[tokio::test]
async fn a_good_server_has_no_findings() {
    let server = server().await;
    let guarantees = leases(&server).await.guarantees().clone();
    assert_eq!((guarantees.fencing, guarantees.tenancy), (Fencing::Durable, Tenancy::Term));
    assert_eq!((guarantees.failover, guarantees.findings), (Failover::Impossible, vec![]));
    assert_eq!(applocks(&server).await.guarantees().tenancy, Tenancy::Session);
}

#[tokio::test]
async fn missing_tables_error_suggests_init() {
    let server = MockServer::start().unwrap();
    for error in [
        SqlServerStore::connect(&server.url("sqlserver")).await.unwrap_err(),
        SqlServerAppLockStore::connect(&server.url("sqlserver+applock")).await.unwrap_err(),
    ] {
        assert!(error.to_string().contains("`tenure store init URL`"), "{error}");
        assert_eq!(error.kind(), ErrorKind::NotInitialised);
        let ConnectError::Unreachable(error) = error else { panic!("{error}") };
        assert_eq!(error.failure(), Failure::Refused { permanent: true, retry_after: None });
    }
}

/// The mock server repeats the password in its error.
#[tokio::test]
async fn no_secret_is_shown() {
    let server = server().await;
    let wrong = server.url("sqlserver").replace("pass%40word", "secret%40word");
    let error = SqlServerStore::connect(&wrong).await.unwrap_err();
    assert!(error.to_string().contains("does not accept this user and password"), "{error}");
    assert!(error.to_string().contains("Login failed for user 'tenure' with '***'"), "{error}");
    assert_eq!((error.kind(), error.code()), (ErrorKind::Authentication, Some("18456")));
    let leases = leases(&server).await;
    let applocks = applocks(&server).await;
    for shown in [format!("{error} {error:?}"), format!("{leases:?} {applocks:?}")] {
        for secret in ["secret", "pass@word", "pass%40word", "tenure:"] {
            assert!(!shown.contains(secret), "{shown}");
        }
    }
}

/// A server without TLS is refused unless the address has `encrypt=false`.
#[tokio::test]
async fn encryption_is_required_by_default() {
    let server = server().await;
    let url = server.url("sqlserver").replace("?encrypt=false", "");
    let error = SqlServerStore::connect(&url).await.unwrap_err();
    assert!(matches!(error, ConnectError::Unreachable(_)), "{error}");
    assert_eq!(error.kind(), ErrorKind::Tls, "{error}");
}

#[tokio::test]
async fn a_database_that_may_be_mirrored_may_lose_a_lease() {
    let server = server().await;
    for mirroring in [Mirroring::On, Mirroring::Hidden] {
        server.model().set_mirroring(mirroring);
        let leases = leases(&server).await;
        let applocks = applocks(&server).await;
        for guarantees in [leases.guarantees(), applocks.guarantees()] {
            assert_eq!(guarantees.failover, Failover::MayLose, "{mirroring:?}");
            assert!(guarantees.findings[0].text.contains("mirrored"), "{guarantees}");
        }
    }
}

#[tokio::test]
async fn a_failover_cluster_instance_gets_a_warning() {
    let server = server().await;
    assert_eq!(leases(&server).await.guarantees().failover, Failover::Impossible);
    server.model().join_cluster();

    for (mirroring, of_leases) in
        [(Mirroring::Off, Failover::Keeps), (Mirroring::Hidden, Failover::MayLose)]
    {
        server.model().set_mirroring(mirroring);
        let leases = leases(&server).await;
        let applocks = applocks(&server).await;

        for (guarantees, failover, effect) in [
            (leases.guarantees(), of_leases, "another node's clock"),
            (applocks.guarantees(), Failover::MayLose, "ends all application locks"),
        ] {
            assert_eq!(guarantees.failover, failover, "{mirroring:?}");
            let warning = &guarantees.findings[0].text;
            assert!(warning.contains("failover cluster instance"), "{warning}");
            assert!(warning.contains(effect), "{warning}");
        }
    }
}

#[tokio::test]
async fn the_azure_firewall_is_named() {
    let server = server().await;

    // Error 40615 means that Azure's firewall does not allow the client's address.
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

#[tokio::test]
async fn an_error_has_its_kind_and_the_servers_number_and_text() {
    let server = server().await;
    let store = leases(&server).await;

    // The errors are: permission denied, no such table, cannot open the database, too many
    // connections, database unavailable, and a number that Tenure does not know.
    for (number, kind) in [
        (229, ErrorKind::Permission),
        (208, ErrorKind::NotInitialised),
        (4060, ErrorKind::InvalidAddress),
        (17_809, ErrorKind::Overloaded),
        (40_613, ErrorKind::Unreachable),
        (77_777, ErrorKind::Other),
    ] {
        server.model().fail_next(number);
        let connecting = SqlServerStore::connect(&server.url("sqlserver")).await.unwrap_err();
        let ConnectError::Unreachable(connecting) = connecting else { panic!("{connecting}") };
        server.model().fail_next(number);
        for error in [connecting, execute(&store, &name("a"), acquire(1)).await.unwrap_err()] {
            let text = error.to_string();
            let number = number.to_string();
            assert_eq!((error.kind(), error.code()), (kind, Some(&*number)), "{text}");
            assert!(text.contains(&number) && text.ends_with("The stand-in's own text."), "{text}");
        }
    }
}

#[tokio::test]
async fn the_schema_text_is_all_that_a_database_needs() {
    let server = MockServer::start().unwrap();
    let mut migrator = client(&server).await;
    for batch in schema_sql().split_terminator("\nGO\n") {
        migrator.execute(batch.to_owned(), ()).await.unwrap();
        migrator.close_query().await.unwrap();
    }
    assert_eq!(
        execute(&leases(&server).await, &name("a"), acquire(1)).await.unwrap(),
        granted(1, 1)
    );
}

#[tokio::test]
async fn the_password_file_is_read_for_each_connection() {
    let server = server().await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let proxy = tenure_servers::Proxy::start(server.port()).await.unwrap();
    let url = tenure_mock_sqlserver::url("sqlserver", proxy.port()).replace(":pass%40word", "");
    std::fs::write(&file, "pass@word").unwrap();
    let url = format!("{url}&password_file={}", file.path().display());
    let store = SqlServerStore::connect(&url).await.unwrap();
    let lock = name("a");
    std::fs::write(&file, "secret").unwrap();
    proxy.cut();
    let refusal = in_time(async {
        loop {
            match store.inspect(&lock).await {
                Err(error) if error.kind() == ErrorKind::Authentication => break error,
                Ok(_) | Err(_) => tokio::task::yield_now().await,
            }
        }
    });
    assert!(refusal.await.to_string().contains("with '***'"));
    // The refusal is not remembered.
    std::fs::write(&file, "pass@word").unwrap();
    store.inspect(&lock).await.unwrap();
}

#[tokio::test]
async fn a_secondary_replica_is_a_temporary_refusal() {
    let server = server().await;
    for (number, is_temporary) in [(978, true), (3906, true), (4060, true), (229, false)] {
        server.model().fail_next(number);
        let error = SqlServerStore::connect(&server.url("sqlserver")).await.unwrap_err();
        assert_eq!(error.is_temporary(), is_temporary, "{error}");
    }
}
