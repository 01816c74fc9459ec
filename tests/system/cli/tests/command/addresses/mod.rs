//! Tests common spellings of store addresses against real servers. Each address must take the same
//! lock as the canonical spelling, or be refused with a message that names the cause.
//!
//! The addresses are in `cases.tsv`. Each test starts a server, and checks its sections of that
//! file.

mod table;

use std::{fs, process::Command};

use tenure_mock_sqlserver::MockServer;
use tenure_servers::{azurite, cosmos, etcd, mariadb, postgres, redis, redis_cluster, zookeeper};

use self::table::{PASSWORD, Table, users};
use crate::support::stderr;

fn execute(command: &mut Command) {
    let done = command.output().unwrap();
    assert!(done.status.success(), "{}", stderr(&done));
}

#[test]
fn postgres_addresses() {
    let table = Table::new();

    // Start a server that listens with TLS, without it, and on a Unix socket.
    let [cert, key] =
        ["server.pem", "server.key"].map(|f| fs::read_to_string(table.path(f)).unwrap());
    let rules = "local all all trust\nhost all postgres all trust\nhostnossl all tls all reject\n\
                 host all all all md5\n";
    let files = [("server.crt", &*cert), ("server.key", &key), ("pg_hba.conf", rules)];
    let server =
        postgres::start_with(&files, &[("ssl", "on"), ("unix_socket_directories", ".")]).unwrap();
    let port = server.port();
    let socket = server.folder().join("data").display().to_string();

    // Create the users, databases and tables that the addresses refer to.
    let psql = |database: &str, statements: &[String]| {
        let mut psql = Command::new("psql");
        psql.args([
            "-v",
            "ON_ERROR_STOP=1",
            &format!("postgres://postgres@127.0.0.1:{port}/{database}"),
        ]);
        execute(psql.args(statements.iter().flat_map(|statement| ["-c", statement])));
    };
    let create = |(user, password)| format!("CREATE USER {user} SUPERUSER PASSWORD '{password}'");
    // Only channel binding needs SCRAM; the other users cover MD5.
    let mut setup =
        vec![create(("tls", PASSWORD.to_owned())), "SET password_encryption = md5".into()];
    setup.extend(users().map(create));
    setup.extend(["app", "empty"].map(|name| format!("CREATE DATABASE {name}")));
    psql("postgres", &setup);
    psql("app", &["CREATE SCHEMA locks".to_owned()]);
    table.init(&format!("postgres://postgres@127.0.0.1:{port}/app"));
    table.init(&format!("postgres://postgres@127.0.0.1:{port}/app?options=-csearch_path%3Dlocks"));
    table.write("user/.pgpass", &format!("127.0.0.1:{port}:*:app:{PASSWORD}\n"), 0o600);

    // Try each address. `{at}` stands for the host and the port.
    let escaped = socket.replace('/', "%2F");
    let placeholders: [(&str, &dyn ToString); 4] = [
        ("at", &format!("127.0.0.1:{port}")),
        ("port", &port),
        ("socket", &socket),
        ("%socket", &escaped),
    ];
    table.check("postgres", &placeholders);
    table.check("postgres schema", &placeholders);
}

#[test]
fn mysql_addresses() {
    let table = Table::new();
    let tls = [("cert", "server.pem"), ("key", "server.key")];
    let tls = tls.map(|(option, file)| format!("--ssl-{option}={}", table.path(file)));
    let server = mariadb::start(&[&tls[0], &tls[1], "--skip-name-resolve"]).unwrap();
    let port = server.port();
    let socket = server.folder().join("socket").display().to_string();

    // Create the databases and users that the addresses refer to.
    let mut setup = "CREATE DATABASE app; CREATE DATABASE `empty`;".to_owned();
    let logins = users().map(|(user, password)| (user, format!("IDENTIFIED BY '{password}'")));
    let others =
        [("tls", format!("IDENTIFIED BY '{PASSWORD}' REQUIRE SSL")), ("open", String::new())];
    for (user, rule) in logins.chain(others) {
        setup += &format!("CREATE USER `{user}` {rule}; GRANT ALL ON *.* TO `{user}`;");
    }
    execute(Command::new("mariadb").args(["--no-defaults", "-uroot", "-S", &socket, "-e", &setup]));
    table.write("user/.my.cnf", &format!("[client]\nuser=app\npassword=\"{PASSWORD}\"\n"), 0o600);
    table.check(
        "mysql",
        &[("at", &format!("127.0.0.1:{port}")), ("port", &port), ("socket", &socket)],
    );
}

#[test]
fn mysql_without_tls_addresses() {
    let server = mariadb::start(&["--skip-ssl"]).unwrap();
    Table::new().check("mysql without tls", &[("at", &format!("127.0.0.1:{}", server.port()))]);
}

#[test]
fn redis_addresses() {
    let table = Table::new();
    let socket = table.path("r.sock");
    let cert = table.path("server.pem");
    let key = table.path("server.key");

    // One server needs no login. The other has passwords and a TLS port.
    let open = redis::start(&["--unixsocket", &socket]).unwrap();
    let sentinel = redis::start_sentinel(&open).unwrap();
    let tls = ["--tls-cert-file", &cert, "--tls-key-file", &key, "--tls-auth-clients", "no"];
    let closed = redis::start_tls(&tls).unwrap();
    for (user, password) in users().chain([("default", PASSWORD.to_owned())]) {
        let rules = [
            "ACL",
            "SETUSER",
            user,
            "on",
            "resetpass",
            &format!(">{password}"),
            "~*",
            "&*",
            "+@all",
        ];
        redis::cli(&closed, &rules).unwrap();
    }

    let at = |port| format!("127.0.0.1:{port}");
    table.check(
        "redis",
        &[("at", &at(open.port())), ("port", &open.port()), ("sentinel", &at(sentinel.port()))],
    );
    table.check("redis login", &[("at", &at(closed.port())), ("tls", &at(closed.peer_port()))]);
}

#[test]
fn redis_cluster_addresses() {
    let nodes = redis_cluster::start(1, &[]).unwrap();
    Table::new().check("redis cluster", &[("at", &format!("127.0.0.1:{}", nodes[0].port()))]);
}

#[test]
fn redlock_addresses() {
    let servers = [(); 3]
        .map(|()| redis::start(&["--appendonly", "yes", "--appendfsync", "always"]).unwrap());
    let [a, b, c] = servers.each_ref().map(|server| server.port());
    Table::new().check("redlock", &[("a", &a), ("b", &b), ("c", &c)]);
}

#[test]
fn etcd_addresses() {
    let table = Table::new();
    let server = etcd::start(&["--bcrypt-cost=4"]).unwrap();
    let placeholders: [(&str, &dyn ToString); 2] =
        [("at", &format!("127.0.0.1:{}", server.port())), ("port", &server.port())];
    table.check("etcd", &placeholders);

    // Turn authentication on, and try the addresses with a login.
    for words in [
        &format!("user add root:{PASSWORD}"),
        "user grant-role root root",
        "del --prefix n",
        "auth enable",
    ] {
        execute(etcd::etcdctl(server.port()).args(words.split(' ')));
    }
    table.check("etcd login", &placeholders);
}

#[test]
fn zookeeper_addresses() {
    let server = zookeeper::start(&[]).unwrap();
    Table::new().check("zookeeper", &[("at", &format!("127.0.0.1:{}", server.port()))]);
}

#[test]
fn azure_addresses() {
    let table = Table::new();
    table.write("key", azurite::KEY, 0o600);
    for (section, start) in [
        ("azure-blob", azurite::start_blobs as fn() -> _),
        ("azure-table", azurite::start_tables),
        ("cosmos", cosmos::start),
    ] {
        let server = start().unwrap();
        let at = format!("127.0.0.1:{}", server.port());
        table
            .check(section, &[("at", &at), ("account", &azurite::ACCOUNT), ("key", &azurite::KEY)]);
    }
}

/// Needs a command that was built with `--features sqlserver`.
#[test]
fn sqlserver_addresses() {
    let server = MockServer::start().unwrap();
    Table::new().check("sqlserver", &[("url", &server.url("sqlserver")), ("port", &server.port())]);
}

#[test]
fn folder_addresses() {
    Table::new().check("folder", &[]);
}
