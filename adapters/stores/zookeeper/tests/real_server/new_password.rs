//! A session whose SASL login is refused when it reconnects.

use std::{fs, time::Duration};

use tenure_core::{Input, Reply, RequestKind};
use tenure_servers::{Server, zookeeper::ZooKeeper};
use tenure_store::{ErrorKind, LockName, Notices};
use tenure_zookeeper::ZooKeeperStore;
use tokio::time::{sleep, timeout};

use crate::asking::*;

const PAUSE: Duration = Duration::from_millis(20);

/// Returns the server's login configuration, in which the user `app` has `password`.
fn users(password: &str) -> String {
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule";
    format!("Server {{\n  {module} required user_app=\"{password}\";\n}};\n")
}

/// Takes `lock`, and restarts the server with the password `second`. The client's file, `password`
/// in the server's folder, still says `first`.
async fn hold_during_a_change(
    lock: &LockName,
    term: Duration,
    notices: &Notices,
) -> (Server, ZooKeeperStore, Reply) {
    let sasl = "authProvider.sasl=org.apache.zookeeper.server.auth.SASLAuthenticationProvider";
    let mut server = ZooKeeper::with(&[sasl, "maxSessionTimeout=600000"])
        .file("jaas.conf", &users("first"))
        .file("password", "first")
        .option("-Djava.security.auth.login.config=jaas.conf")
        .start()
        .unwrap();

    let port = server.port();
    let file = server.folder().join("password");
    let url =
        format!("zookeeper://app@127.0.0.1:{port}?auth=sasl&password_file={}", file.display());
    let store = ZooKeeperStore::connect(&url).await.unwrap();
    let request = RequestKind::Enqueue { nonce: nonce(1), term };
    let granted = send_with_notices(&store, lock, request, notices).await.unwrap();

    fs::write(server.folder().join("jaas.conf"), users("second")).unwrap();
    server.restart().unwrap();
    (server, store, granted.reply)
}

#[tokio::test]
async fn a_lease_is_kept_when_the_password_file_follows_the_server() {
    let lock = name("nightly");
    let term = Duration::from_secs(600);
    let (notices, mut received) = notices();
    let (server, store, granted) = hold_during_a_change(&lock, term, &notices).await;

    // Renewals fail while the client still has the old password.
    let renew =
        || send_with_notices(&store, &lock, RequestKind::Renew { nonce: nonce(1), term }, &notices);
    let refused = async {
        while renew().await.unwrap_err().kind() != ErrorKind::Authentication {
            sleep(PAUSE).await;
        }
    };
    timeout(LONG_TIMEOUT, refused).await.unwrap();

    // With the new password in the file, the same session resumes and keeps its grant.
    fs::write(server.folder().join("password"), "second").unwrap();
    let renewed = async {
        loop {
            match renew().await {
                Ok(answer) => return answer.reply,
                Err(_) => sleep(PAUSE).await,
            }
        }
    };
    assert_eq!(timeout(LONG_TIMEOUT, renewed).await.unwrap(), Reply::Renewed { term });
    assert!(received.try_recv().is_err(), "the session was reported lost");
    let again = send(&store, &lock, RequestKind::Enqueue { nonce: nonce(1), term }).await;
    assert_eq!(token(again.unwrap()), token(granted));
    send(&store, &lock, release(1)).await.unwrap();
    token(send(&store, &lock, enqueue(2)).await.unwrap());
}

#[tokio::test]
async fn a_session_whose_login_stays_refused_is_reported_lost() {
    let (notices, mut received) = notices();
    let _held = hold_during_a_change(&name("nightly"), Duration::from_secs(12), &notices).await;
    let notice = next_notice(&mut received).await;
    assert!(matches!(notice, Input::SessionLost { .. }), "{notice:?}");
}
