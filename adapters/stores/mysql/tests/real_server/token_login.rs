//! Tests logins with `mysql_clear_password`, against a mock server that only handles the login.

use std::{
    fs,
    io::{self, Read, Write},
    net::TcpListener,
    sync::Arc,
    thread,
};

use tenure_mysql::MySqlStore;
use tenure_store::ErrorKind;
use tenure_support::tls;
use tokio_rustls::rustls::{ServerConfig, ServerConnection, StreamOwned};

/// The handshake packet of a MySQL 8.4 server that offers TLS.
const GREETING: &[u8] =
    b"\n8.4.0\0\x01\0\0\0scramble\0\xdf\xff\x2d\x02\0\x2f\0\x15\0\0\0\0\0\0\0\0\0\0\
                          morescramble\0mysql_native_password\0";

/// Sends a short packet with this sequence number.
fn send(stream: &mut impl Write, number: u8, body: &[u8]) -> io::Result<()> {
    stream.write_all(
        &[&[body.len().try_into().map_err(io::Error::other)?, 0, 0, number], body].concat(),
    )
}

/// Reads a short packet, and returns its body.
fn receive(stream: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut head = [0; 4];
    stream.read_exact(&mut head)?;
    let mut body = vec![0; u16::from_le_bytes([head[0], head[1]]).into()];
    stream.read_exact(&mut body).map(|()| body)
}

/// Refuses one login, and returns the password that the client sent.
fn serve(listener: TcpListener, config: Arc<ServerConfig>) -> io::Result<Vec<u8>> {
    let (mut stream, _) = listener.accept()?;

    // The client answers the greeting with a request for TLS, and then sends its login.
    send(&mut stream, 0, GREETING)?;
    receive(&mut stream)?;
    let mut stream =
        StreamOwned::new(ServerConnection::new(config).map_err(io::Error::other)?, stream);
    receive(&mut stream)?;

    // Ask for the password in clear text, and answer with error 1045.
    send(&mut stream, 3, b"\xfemysql_clear_password\0")?;
    let password = receive(&mut stream)?;
    send(&mut stream, 5, b"\xff\x15\x04#28000Access denied").map(|()| password)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_token_is_sent_only_with_the_option_and_to_a_verified_server() {
    let issued = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let ca = tempfile::NamedTempFile::new().unwrap();
    fs::write(&ca, issued.cert.pem()).unwrap();
    let key = issued.signing_key.serialize_der().try_into().unwrap();
    let config = ServerConfig::builder_with_provider(tls::provider())
        .with_safe_default_protocol_versions()
        .unwrap();
    let config = Arc::new(
        config
            .with_no_client_auth()
            .with_single_cert(vec![issued.cert.der().clone()], key)
            .unwrap(),
    );
    let ca = format!("ssl-ca={}", ca.path().display());

    // Each case is the URL's options, whether the password is sent, and a part of the error.
    for (options, is_sent, words) in [
        (format!("{ca}&enable-cleartext-plugin=true"), true, "Access denied"),
        (ca, false, "add enable-cleartext-plugin=true"),
        ("enable-cleartext-plugin=true".into(), false, "no trusted CA"),
    ] {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let config = Arc::clone(&config);
        let at = listener.local_addr().unwrap();
        let server = thread::spawn(|| serve(listener, config));
        let url = format!("mysql://app:s3cr3t@{at}/app?ssl-mode=verify-identity&{options}");
        let text = MySqlStore::connect(&url).await.unwrap_err().to_string();
        assert!(text.contains(words) && !text.contains("s3cr3t"), "{text}");
        assert_eq!(server.join().unwrap().is_ok_and(|it| it.starts_with(b"s3cr3t")), is_sent);
    }
}

#[tokio::test]
async fn the_option_is_refused_without_verification() {
    for mode in [
        "",
        "&ssl-mode=disabled",
        "&ssl-mode=preferred",
        "&ssl-mode=required",
        "&ssl-mode=verify-ca",
    ] {
        let url = format!("mysql://app:s3cr3t@127.0.0.1:1/app?enable-cleartext-plugin=true{mode}");
        let error = MySqlStore::connect(&url).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::InvalidAddress);
        assert!(error.to_string().contains("needs a verified certificate"), "{error}");
    }
}
