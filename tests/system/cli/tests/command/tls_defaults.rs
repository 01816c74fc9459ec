//! Tests the TLS of a database's address that has no such options: the settings of the database's
//! own client, and MySQL's default.

use std::{fs, os::unix::fs::PermissionsExt as _};

use tenure_servers::{Server, mariadb, postgres};

use crate::{
    certificate_files::issue,
    sql_clients::{mysql, psql, succeed},
    support::{Home, stderr},
};

/// Returns a home with the files of `issue`, and those of another CA in `other`.
fn home_with_certificates() -> Home {
    let home = Home::new();
    let folder = home.folder.path();
    // A server runs as another user, and must be able to read the files.
    fs::set_permissions(folder, fs::Permissions::from_mode(0o755)).unwrap();
    fs::create_dir(folder.join("other")).unwrap();
    issue(folder);
    issue(&folder.join("other"));
    home
}

/// Runs the shell line `set_up` and then `tenure`, and returns its messages, as an error if it fails.
#[expect(clippy::unwrap_in_result, reason = "a failed set-up is no refusal")]
fn outcome(home: &Home, set_up: &str, arguments: &str) -> Result<String, String> {
    succeed(&mut home.shell(&format!("set -e; umask 077; {set_up}")));
    let output = home.shell(&format!("tenure {arguments}")).output().unwrap();
    let messages = stderr(&output);
    assert!(!messages.contains("hunter2"), "{messages}");
    if output.status.success() { Ok(messages) } else { Err(messages) }
}

/// Starts a server that has this certificate, and the user `app` with this requirement.
fn mariadb_with(home: &Home, certificate: &str, requirement: &str) -> Server {
    let folder = home.folder.path().display();
    let server = mariadb::start(&[
        &format!("--ssl-ca={folder}/ca.pem"),
        &format!("--ssl-cert={folder}/{certificate}"),
        &format!("--ssl-key={folder}/server.key"),
    ])
    .unwrap();
    let user = format!("CREATE USER app IDENTIFIED BY 'hunter2' REQUIRE {requirement}");
    mysql(&server, &format!("CREATE DATABASE app; {user}; GRANT ALL ON *.* TO app"));
    server
}

#[test]
fn postgres_uses_the_certificates_beside_its_password_file() {
    let home = home_with_certificates();
    let [ca, certificate, key] = ["ca.pem", "server.pem", "server.key"]
        .map(|name| fs::read_to_string(home.folder.path().join(name)).unwrap());
    let logins = "host all postgres all trust\nhostssl all app all password clientcert=verify-ca\n";
    let files = [
        ("root.crt", &*ca),
        ("server.crt", &certificate),
        ("server.key", &key),
        ("pg_hba.conf", logins),
    ];
    let settings = [("ssl", "on"), ("ssl_ca_file", "root.crt")];
    let server = postgres::start_with(&files, &settings).unwrap();
    psql(&server, "CREATE USER app PASSWORD 'hunter2'; GRANT ALL ON SCHEMA public TO app");
    let port = server.port();
    let init = format!("store init 'postgres://app@127.0.0.1:{port}/postgres?sslmode=require'");

    let password = "echo '*:*:*:app:hunter2' >.pgpass; mkdir .postgresql";
    let error = outcome(&home, password, &init).unwrap_err();
    assert!(error.contains("client certificate"), "{error}");
    let identity = "cp app.pem .postgresql/postgresql.crt; cp app.key .postgresql/postgresql.key";
    outcome(&home, identity, &init).unwrap();

    outcome(&home, "cp ca.pem .postgresql/root.crt", &init).unwrap();
    let error = outcome(&home, "cp other/ca.pem .postgresql/root.crt", &init).unwrap_err();
    assert!(error.contains("no trusted CA") && error.contains("root.crt"), "{error}");
    outcome(&home, "", &init.replace("require", "require&sslrootcert=ca.pem")).unwrap();
}

#[test]
fn mysql_uses_the_tls_settings_beside_its_password() {
    let home = home_with_certificates();
    let server = mariadb_with(&home, "server.pem", "X509");
    let init = |host: &str, options: &str| {
        let file = format!("printf '[client]\npassword=hunter2\n{options}\n' >.my.cnf");
        outcome(&home, &file, &format!("store init mysql://app@{host}:{}/app", server.port()))
    };

    let identity = "ssl-cert=app.pem\nssl-key=~/app.key";
    init("127.0.0.1", "").unwrap_err();
    init("127.0.0.1", identity).unwrap();

    let error = init("127.0.0.1", &format!("{identity}\nssl-ca=other/ca.pem")).unwrap_err();
    assert!(error.contains("no trusted CA"), "{error}");

    // The certificate is only for the IP address.
    init("localhost", &format!("{identity}\nssl-ca=ca.pem")).unwrap();
    let verified = format!("{identity}\nssl-ca=ca.pem\nssl-verify-server-cert");
    init("127.0.0.1", &verified).unwrap();
    let error = init("localhost", &verified).unwrap_err();
    assert!(error.contains("TLS handshake"), "{error}");
}

#[test]
fn mysql_falls_back_from_a_failed_handshake_only_without_any_setting() {
    let home = home_with_certificates();
    // Without extensions, the certificate is X.509 v1.
    succeed(&mut home.shell(
        "openssl req -config /dev/null -x509 -key server.key -subj /CN=old -out old.pem -x509v1 \
         || openssl req -config /dev/null -x509 -key server.key -subj /CN=old -out old.pem",
    ));
    let server = mariadb_with(&home, "old.pem", "NONE");
    let url = format!("mysql://app@127.0.0.1:{}/app", server.port());
    let file = |options| format!("printf '[client]\npassword=hunter2\n{options}\n' >.my.cnf");
    let run = |options, query| {
        outcome(&home, &file(options), &format!("run --verbose --store '{url}{query}' job true"))
    };
    outcome(&home, &file(""), &format!("store init {url}")).unwrap();

    assert!(!run("skip-ssl", "").unwrap().contains("not encrypted"));
    let warning = run("", "").unwrap();
    assert!(warning.contains("warning: connections are not encrypted"), "{warning}");

    for (options, query) in [("", "?ssl-mode=preferred"), ("ssl-mode=PREFERRED", ""), ("ssl", "")] {
        let error = run(options, query).unwrap_err();
        assert!(error.contains("TLS handshake"), "{options}{query}: {error}");
    }
}
