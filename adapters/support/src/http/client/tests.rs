use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use rustls::{ServerConfig, pki_types::PrivateKeyDer, server::WebPkiClientVerifier};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    join,
    net::TcpListener,
    select, spawn,
};
use tokio_rustls::TlsAcceptor;

use super::*;
use crate::{
    http::response::MAX_HEAD,
    tls::{Settings, Verify},
};

async fn listen() -> (TcpListener, String) {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let host = listener.local_addr().unwrap().to_string();
    (listener, host)
}

async fn get(client: &HttpClient, path: &str) -> Result<Response, StoreError> {
    client.send(Request::get(path).body(Bytes::new()).unwrap()).await
}

/// Answers each request on `stream` with `response`, and keeps the connection open.
async fn serve(mut stream: impl AsyncRead + AsyncWrite + Unpin, response: String) {
    let mut request = Vec::new();
    while let Ok(byte) = stream.read_u8().await {
        request.push(byte);
        if request.ends_with(b"\r\n\r\n") {
            let _ = stream.write_all(response.as_bytes()).await;
        }
    }
}

/// Returns a response with `status` and no body.
fn empty(status: u16) -> String {
    format!("HTTP/1.1 {status} \r\ncontent-length: 0\r\n\r\n")
}

#[tokio::test]
async fn reads_tell_caches_not_to_answer() {
    let (listener, host) = listen().await;
    for (method, expected) in [(Method::GET, true), (Method::HEAD, true), (Method::PUT, false)] {
        let client = HttpClient::new(&host, None).unwrap();
        let request = Request::builder().method(&method).uri("/lease").body(Bytes::new()).unwrap();
        let server = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                head.push(stream.read_u8().await.unwrap().into());
            }
            stream.write_all(empty(200).as_bytes()).await.unwrap();
            head
        };
        let (_, head) = join!(client.send(request), server);
        assert_eq!(head.contains("cache-control: no-cache\r\n"), expected, "{head}");
    }
}

#[tokio::test]
async fn background_requests_leave_a_connection_for_leases() {
    let (listener, host) = listen().await;
    let client = HttpClient::new(&host, None).unwrap();
    let write = || client.background(get(&client, "/pages"));

    // The server answers nothing, and only waits for the lease's request to arrive.
    let lease_arrives = async {
        let mut unanswered = Vec::new();
        loop {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut head = [0; 10];
            stream.read_exact(&mut head).await.unwrap();
            if head == *b"GET /lease" {
                break;
            }
            unanswered.push(stream);
        }
    };

    // Four background requests would take all connections if they were not limited.
    select! {
        biased;
        _ = async { join!(write(), write(), write(), write()) } => panic!("never answered"),
        _ = get(&client, "/lease") => panic!("never answered"),
        arrived = timeout(timeouts::DEFAULT, lease_arrives) => arrived.unwrap(),
    }
}

#[tokio::test]
async fn connection_is_replaced_after_a_refusal_and_kept_after_success() {
    let (listener, host) = listen().await;
    let client = HttpClient::new(&host, None).unwrap();
    // Each connection always answers with one status, so a new status means a new connection.
    spawn(async move {
        for status in [403, 503, 200] {
            spawn(serve(listener.accept().await.unwrap().0, empty(status)));
        }
    });
    for status in [403, 503, 200, 200] {
        assert_eq!(get(&client, "/").await.unwrap().status, status);
    }
}

/// None of these responses ever ends, so a client that kept reading would hang.
#[tokio::test]
async fn oversized_response_is_refused_before_its_end() {
    let over = MAX_BODY + 1;
    for (rest, cause) in [
        (format!("content-length: {over}\r\n\r\n"), "4 MiB"),
        (format!("transfer-encoding: chunked\r\n\r\n{over:x}\r\n{}", "x".repeat(over)), "4 MiB"),
        (format!("x: {}", "x".repeat(2 * MAX_HEAD)), "too large"),
    ] {
        let (listener, host) = listen().await;
        let response = format!("HTTP/1.1 200 OK\r\n{rest}");
        spawn(async move { serve(listener.accept().await.unwrap().0, response).await });
        let client = HttpClient::new(&host, None).unwrap();
        let error = timeout(Duration::from_secs(60), get(&client, "/")).await.unwrap().unwrap_err();
        assert_eq!(error.failure(), Failure::Unknown);
        assert!(error.to_string().contains(cause), "{error}");
    }
}

#[tokio::test]
async fn tls_checks_what_the_settings_ask_for_and_explains_failures() {
    let new_ca = || {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(rcgen::DnType::CommonName, "test CA");
        CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap()
    };
    let ca = new_ca();
    let other_ca = new_ca();
    let issue = |name: &str| {
        let key = KeyPair::generate().unwrap();
        (CertificateParams::new([name.to_owned()]).unwrap().signed_by(&key, &ca).unwrap(), key)
    };

    let (certificate, key) = issue("client");
    let identity = [certificate.pem().into_bytes(), key.serialize_pem().into_bytes()];
    let anonymous = Settings::default().with_ca(Some(ca.pem().into_bytes()));
    let good = anonymous.clone().with_identity(Some(identity));
    let distrusting = good.clone().with_ca(Some(other_ca.pem().into_bytes()));

    // Each case has the name in the server's certificate, the client's settings, and the advice
    // that the error must contain. `None` means success.
    for (server_name, settings, remedy) in [
        ("127.0.0.1", good.clone(), None),
        ("127.0.0.1", anonymous, Some("requires a valid client certificate")),
        ("127.0.0.1", distrusting.clone(), Some("name its CA with ca=FILE")),
        ("127.0.0.1", distrusting.clone().with_verify(Verify::Chain), Some("name its CA")),
        ("other", good.clone(), Some("connect with a host name")),
        ("other", good.with_verify(Verify::Chain), None),
        ("other", distrusting.with_verify(Verify::Nothing), None),
    ] {
        let (certificate, key) = issue(server_name);
        let roots = Arc::new(tls::root_store(Some(ca.pem().as_bytes())).unwrap());
        let clients = WebPkiClientVerifier::builder_with_provider(roots, tls::provider());
        let config = ServerConfig::builder_with_provider(tls::provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_client_cert_verifier(clients.build().unwrap())
            .with_single_cert(
                vec![certificate.der().clone()],
                PrivateKeyDer::Pkcs8(key.serialize_der().into()),
            );
        let acceptor = TlsAcceptor::from(Arc::new(config.unwrap()));
        let (listener, host) = listen().await;
        spawn(async move {
            match acceptor.accept(listener.accept().await.unwrap().0).into_fallible().await {
                Ok(stream) => serve(stream, empty(200)).await,
                // Closing with unread data would reset the connection and lose the alert.
                Err((_, mut stream)) => drop(stream.read_to_end(&mut Vec::new()).await),
            }
        });
        let client = HttpClient::new(&host, Some(&settings)).unwrap().with_ca_option("ca=FILE");
        match (get(&client, "/").await, remedy) {
            (Ok(response), None) => assert_eq!(response.status, 200),
            (Err(error), Some(remedy)) => {
                assert_eq!(error.kind(), ErrorKind::Tls, "{error}");
                assert!(error.to_string().contains(remedy), "{error}");
            }
            unexpected => panic!("{server_name} {settings:?}: {unexpected:?}"),
        }
    }
    assert!(rustls::crypto::CryptoProvider::get_default().is_none(), "a provider was installed");
}
