//! Tests of connecting: addresses, credentials, the self-check and error messages.

use std::{sync::Arc, time::Duration};

use tenure_azure::Key;
use tenure_azure_blob::{AzureBlobStore, Identity, TokenFuture, init};
use tenure_core::Failure;
use tenure_servers::azurite::{ACCOUNT, KEY};
use tenure_store::{ConnectError, ErrorKind, Failover, Fencing, Store as _};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpListener,
    sync::mpsc,
};

use crate::{asking::*, container::Container};

#[tokio::test]
async fn guarantees_follow_from_the_accounts_properties() {
    let store = Container::new().await.store().await;
    let guarantees = store.guarantees();
    assert_eq!(
        (guarantees.fencing, guarantees.failover),
        (Fencing::LostWithData, Failover::MayLose)
    );
    let findings: Vec<_> = guarantees.findings.iter().map(ToString::to_string).collect();
    assert!(
        findings[0].contains("Standard_RAGRS") && findings[1].contains("Azurite"),
        "{findings:?}"
    );
}

#[tokio::test]
async fn missing_container_error_suggests_init() {
    let container = Container::missing();
    let Err(ConnectError::Unreachable(error)) = AzureBlobStore::connect(&container.url()).await
    else {
        panic!()
    };
    assert_eq!(error.failure(), Failure::Refused { permanent: true, retry_after: None });
    assert!(error.to_string().contains("tenure store init"), "{error}");
    assert_eq!(error.kind(), ErrorKind::NotInitialised);

    // `init` creates the container, and can be repeated.
    for _ in 0..2 {
        init(&container.url()).await.unwrap();
    }
    container.store().await;
}

#[tokio::test]
async fn a_wrong_key_is_refused_and_never_shown() {
    let container = Container::new().await;

    // Azurite's well-known key starts with `Eby8`.
    let url = container.url().replace("Eby8", "secr");
    for error in [AzureBlobStore::connect(&url).await.err(), init(&url).await.err()] {
        let Some(ConnectError::Unreachable(error)) = error else { panic!("{error:?}") };
        assert_eq!(error.failure(), Failure::Refused { permanent: true, retry_after: None });
        let text = format!("{error} {error:?}");
        assert!(text.contains("rejected the credentials") && !text.contains("secr"), "{text}");
        assert!(text.contains("Server failed to authenticate"), "{text}");
        assert_eq!(error.kind(), ErrorKind::Authentication);
    }
    let store = format!("{:?}", container.store().await);
    assert!(store.contains("test-") && !store.contains("Eby8"), "{store}");
}

/// Returns the container's URL with an account SAS. See
/// <https://learn.microsoft.com/rest/api/storageservices/create-account-sas>.
fn signed_url(container: &Container, permissions: &str) -> String {
    let signed =
        format!("{ACCOUNT}\n{permissions}\nb\no\n\n2099-01-01T00:00:00Z\n\n\n2018-11-09\n");
    let signature = Key::read(KEY).unwrap().sign(&signed).replace('+', "%2B").replace('/', "%2F");
    let location = container.url().replace("azure-blob+http://", "");
    let location = location.rsplit('@').next().unwrap();
    format!(
        "azure-blob+http://{location}?sp={permissions}&ss=b&srt=o&se=2099-01-01T00:00:00Z&sv=2018-11-09&sig={signature}"
    )
}

#[tokio::test]
async fn a_signature_that_may_read_write_and_create_is_enough() {
    let container = Container::new().await;
    let url = signed_url(&container, "rwc");
    let store = AzureBlobStore::connect(&url).await.unwrap();
    let lock = name("nightly");
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    for request in [renew(1), release(1)] {
        execute(&store, &lock, request).await.unwrap();
    }
    assert!(!format!("{store:?}").contains("sig"), "{store:?}");
}

#[tokio::test]
async fn signature_that_may_only_read_gives_a_permission_error() {
    let container = Container::new().await;
    let store = AzureBlobStore::connect(&signed_url(&container, "r")).await.unwrap();
    let error = execute(&store, &name("nightly"), acquire(1)).await.unwrap_err();
    let expected = (ErrorKind::Permission, Some("AuthorizationPermissionMismatch"));
    assert_eq!((error.kind(), error.code()), expected, "{error}");
    assert!(error.to_string().contains("read, write and create"), "{error}");
}

#[tokio::test]
async fn signature_is_removed_from_the_text_of_the_service() {
    let (port, _) = scripted(&["400 Bad query sig=hunter%2B2 or hunter+2"]).await;
    let url = format!("azure-blob+http://127.0.0.1:{port}/me/locks?sig=hunter%2B2");
    let error = AzureBlobStore::connect(&url).await.unwrap_err().to_string();
    assert!(error.contains("(HTTP 400: Bad query sig=*** or ***)"), "{error}");
}

#[tokio::test]
async fn an_unreachable_server_is_not_sent() {
    let url = "azure-blob+http://127.0.0.1:1/me/locks?sig=secret";
    for error in [AzureBlobStore::connect(url).await.err(), init(url).await.err()] {
        let Some(ConnectError::Unreachable(error)) = error else { panic!("{error:?}") };
        assert_eq!(error.failure(), Failure::NotSent);
        let text = error.to_string();
        assert!(text.contains("127.0.0.1:1") && !text.contains("secret"), "{text}");
    }
}

#[tokio::test]
async fn options_that_select_another_place_or_encryption_are_refused_by_name() {
    for option in ["snapshot", "versionid", "container", "comp", "ssl", "cacert", "BlobEndpoint"] {
        let url = format!("azure-blob+http://127.0.0.1:1/me/locks?sig=secret&{option}=secret");
        let Err(ConnectError::Invalid(text)) = AzureBlobStore::connect(&url).await else {
            panic!("{option}")
        };
        assert!(text.contains(&option.to_lowercase()) && !text.contains("secret"), "{text}");
    }
}

#[tokio::test]
async fn unknown_option_beside_a_signature_is_a_warning() {
    let (port, mut heads) = scripted(&["404 Not Found", "200 OK"]).await;
    let query = "sv=1&sig=a%2Bb&colour=red";
    let url = format!("azure-blob+http://127.0.0.1:{port}/me/locks?{query}");
    let store = AzureBlobStore::connect(&url).await.unwrap();
    assert!(heads.recv().await.unwrap().contains(query));
    let findings = &store.guarantees().findings;
    assert!(findings.iter().any(|one| one.to_string().contains("`colour`")), "{findings:?}");
}

#[tokio::test]
async fn equivalent_addresses_have_one_scope() {
    let container = Container::new().await;
    let url = container.url();
    let location = url.rsplit('@').next().unwrap();
    for url in [&url, &url.replace("%2F", "/"), &format!("{url}/"), &format!("{url}\r")] {
        let store = AzureBlobStore::connect(url).await.unwrap();
        assert_eq!(store.scope(), Some(&*format!("container {location}")));
    }
}

struct FakeIdentity;

impl Identity for FakeIdentity {
    fn token<'a>(&'a self, scope: &'a str) -> TokenFuture<'a> {
        Box::pin(async move { Ok(format!("token-for-{scope}")) })
    }
}

#[tokio::test]
async fn an_identity_sends_its_token_and_temporary_errors_are_classified() {
    let (port, mut heads) = scripted(&[
        "404 Not Found\r\nx-ms-error-code: BlobNotFound",
        "200 OK\r\nx-ms-sku-name: Standard_ZRS",
        "429 Too Many Requests\r\nretry-after: 7",
        "403 Forbidden\r\ndate: Thu, 01 Jan 1970 00:00:00 GMT",
    ])
    .await;
    let url = format!("azure-blob+http://127.0.0.1:{port}/me/locks");
    let Err(ConnectError::Invalid(text)) = AzureBlobStore::connect(&url).await else { panic!() };
    assert!(text.contains("identity"), "{text}");
    let store = AzureBlobStore::connect_as(&url, Arc::new(FakeIdentity)).await.unwrap();
    assert_eq!(store.guarantees().failover, Failover::Keeps);
    let head = heads.recv().await.unwrap();
    assert!(
        head.contains("authorization: Bearer token-for-https://storage.azure.com/.default"),
        "{head}"
    );
    let error = execute(&store, &name("nightly"), renew(1)).await.unwrap_err();
    let retry_after = Some(Duration::from_secs(7));
    assert_eq!(error.failure(), Failure::Refused { permanent: false, retry_after });
    assert_eq!((error.kind(), error.code()), (ErrorKind::Overloaded, Some("429")));
    let error = execute(&store, &name("nightly"), renew(1)).await.unwrap_err();
    assert_eq!(error.failure(), Failure::Refused { permanent: false, retry_after: None });
    assert!(error.to_string().contains("clock skew"), "{error}");
}

#[tokio::test]
async fn unanswered_leader_reads_leave_a_connection_for_leases() {
    let (port, mut heads) =
        scripted(&["404 Not Found\r\nx-ms-error-code: BlobNotFound", "200 OK", "", "", "", ""])
            .await;
    let url = format!("azure-blob+http://127.0.0.1:{port}/me/locks");
    let store = AzureBlobStore::connect_as(&url, Arc::new(FakeIdentity)).await.unwrap();
    let leaders = store.leaders().unwrap();
    let lock = name("nightly");
    let look = || leaders.look(&lock);
    let _ = tokio::join!(look(), look(), look(), look(), execute(&store, &lock, renew(1)));
    let mut renewals = 0;
    while let Some(head) = heads.recv().await {
        if head.contains("comp=lease") {
            renewals += 1;
        }
    }
    assert_eq!(renewals, 1);
}

/// Starts a server that sends these responses in order. An empty one leaves its request unanswered.
/// Returns the port, and a channel with the head of each request.
async fn scripted(answers: &'static [&'static str]) -> (u16, mpsc::UnboundedReceiver<String>) {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let (sender, heads) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        let mut unanswered = Vec::new();
        for answer in answers {
            let (mut client, _) = listener.accept().await.unwrap();
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                head.push(client.read_u8().await.unwrap());
            }
            let _ = sender.send(String::from_utf8(head).unwrap());
            if answer.is_empty() {
                unanswered.push(client);
                continue;
            }
            let answer =
                format!("HTTP/1.1 {answer}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
            client.write_all(answer.as_bytes()).await.unwrap();
        }
    });
    (port, heads)
}

#[tokio::test]
async fn the_password_file_is_read_for_each_request() {
    let container = Container::new().await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let url = container.url().replace(&format!(":{}", KEY.replace('/', "%2F")), "");
    std::fs::write(&file, KEY).unwrap();
    let url = format!("{url}?password_file={}", file.path().display());
    let store = AzureBlobStore::connect(&url).await.unwrap();
    for (contents, is_accepted) in
        [("a2V5", false), (KEY, true), ("half a key", true), ("?sv=2021-12-02&sig=a", false)]
    {
        std::fs::write(&file, contents).unwrap();
        assert_eq!(store.inspect(&name("a")).await.is_ok(), is_accepted, "{contents}");
    }
}
