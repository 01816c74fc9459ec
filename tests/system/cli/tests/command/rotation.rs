//! Passwords and certificates that are rotated while a lock is held.

use std::{fs, os::unix::fs::PermissionsExt as _};

use rcgen::KeyPair;
use tenure_servers::{Server, etcd, mariadb, postgres, redis, s3, url, zookeeper::ZooKeeper};

use crate::{
    certificate_files,
    sql_clients::{mysql, psql, succeed},
    support::{Home, Running},
};

/// A folder with secrets, and the jobs that use them.
struct Host(Home);

impl Host {
    fn new() -> Self {
        let home = Home::new();
        // Servers read their certificates as users of their own.
        fs::set_permissions(home.folder.path(), fs::Permissions::from_mode(0o755)).unwrap();
        Self(home)
    }

    fn path(&self, name: &str) -> String {
        self.0.folder.path().join(name).to_str().unwrap().to_owned()
    }

    fn write(&self, name: &str, contents: &str) -> String {
        fs::write(self.path(name), contents).unwrap();
        self.path(name)
    }

    /// Runs a job under each URL, and calls `disturb`, which must end their connections. Each job
    /// must keep its lock and release it. `start` is shell text before the command.
    fn survives(&self, start: &str, urls: &[String], disturb: impl FnOnce()) {
        let _ = fs::remove_file(self.path("end"));
        let job = "'echo up; until [ -e end ]; do sleep 0.1; done'";
        let jobs = urls.iter().enumerate().map(|(number, url)| {
            let line =
                format!("{start} tenure run --json --store '{url}' --ttl 60s n{number} -c {job}");
            let mut run = Running::of(&mut self.0.shell(&line));
            assert_eq!(run.next_line().as_deref(), Some("up"), "{:?}", run.rest_of_stderr());
            run
        });
        let jobs: Vec<_> = jobs.collect();
        disturb();
        self.write("end", "");
        for mut run in jobs {
            let events = run.rest_of_stderr().join("\n");
            assert!(events.contains(r#""confirmed":true"#), "{events}");
            assert_eq!(run.code(), 0, "{events}");
        }
    }

    fn issue_certificates(&self) {
        certificate_files::issue(self.0.folder.path());
    }

    /// Checks each form of the files, a rotation of all certificates, and then one that has
    /// replaced only the client's key.
    fn survives_new_certificates(
        &self,
        url: String,
        server: &mut Server,
        install: impl Fn(&Server),
    ) {
        succeed(&mut self.0.shell(&format!("tenure store init '{url}'")));
        for form in certificate_files::in_each_form(&self.0) {
            succeed(&mut self.0.shell(&format!("cd {form}; tenure status --store '{url}' n")));
        }
        let urls = [url];

        // Replace the CA, and the certificates of the server and the client.
        self.survives("", &urls, || {
            self.issue_certificates();
            install(server);
            server.restart().unwrap();
        });

        // Replace only the client's key, so that it no longer matches the certificate.
        self.survives("", &urls, || {
            self.write("app.key", &KeyPair::generate().unwrap().serialize_pem());
            server.restart().unwrap();
        });
    }
}

#[test]
fn postgres_reads_its_password_files_again() {
    let rules = "host all postgres 127.0.0.1/32 trust\nhost all app 127.0.0.1/32 scram-sha-256";
    let host = Host::new();
    let mut server = postgres::start_with(&[("pg_hba.conf", rules)], &[]).unwrap();
    succeed(&mut host.0.tenure(["store", "init", &url("postgres", &[server.port()])]));
    psql(&server, "CREATE USER app SUPERUSER");
    let rotate = |server: &Server, password: &str| {
        psql(server, &format!("ALTER USER app PASSWORD '{password}'"));
        host.write("password", password);
        let file = host.write(".pgpass", &format!("*:*:*:app:{password}"));
        fs::set_permissions(file, fs::Permissions::from_mode(0o600)).unwrap();
    };
    let base = format!("postgres://app@127.0.0.1:{}/postgres", server.port());
    let urls = [format!("{base}?password_file=password"), base];

    // The password changes, in the server and in both files.
    rotate(&server, "first");
    host.survives("", &urls, || {
        rotate(&server, "second");
        server.restart().unwrap();
    });

    // One password file becomes empty, and the other disappears.
    host.survives("", &urls, || {
        host.write("password", "");
        fs::remove_file(host.path(".pgpass")).unwrap();
        server.restart().unwrap();
    });
}

#[test]
fn mysql_reads_its_password_files_again() {
    let host = Host::new();
    let mut server = mariadb::start(&["--skip-name-resolve"]).unwrap();
    succeed(&mut host.0.tenure(["store", "init", &url("mysql", &[server.port()])]));
    mysql(&server, "CREATE USER app; GRANT ALL ON *.* TO app");
    let rotate = |server: &Server, password: &str| {
        mysql(server, &format!("ALTER USER app IDENTIFIED BY '{password}'"));
        host.write("password", password);
        host.write(".my.cnf", &format!("[client]\npassword={password}"));
    };
    let base = format!("mysql://app@127.0.0.1:{}/mysql", server.port());
    rotate(&server, "first");
    host.survives("", &[format!("{base}?password_file=password"), base], || {
        rotate(&server, "second");
        server.restart().unwrap();
    });
}

/// Replaces the password of the user `app`, and ends its connections.
fn set_redis_password(server: &Server, password: &str) {
    let password = format!(">{password}");
    let rights = ["ACL", "SETUSER", "app", "on", "resetpass", &password, "~*", "&*", "+@all"];
    redis::cli(server, &rights).unwrap();
    redis::cli(server, &["CLIENT", "KILL", "USER", "app"]).unwrap();
}

#[test]
fn redis_sentinels_and_redlock_read_their_password_files_again() {
    let host = Host::new();
    let servers = [(); 4].map(|()| redis::start(&[]).unwrap());
    let sentinel = redis::start_sentinel(&servers[0]).unwrap();
    let rotate = |password: &str| {
        host.write("password", password);
        host.write("sentinel", &password.repeat(2));
        set_redis_password(&sentinel, &password.repeat(2));
        for server in &servers {
            set_redis_password(server, password);
        }
    };
    let [one, quorum @ ..] = servers.each_ref().map(Server::port);
    let own = "sentinel_username=app&sentinel_password_file=sentinel";
    let urls = [
        format!("{}?", url("redis", &[one])),
        format!("{}?", url("redlock", &quorum)),
        format!("{}/watched?{own}&", url("redis+sentinel", &[sentinel.port()])),
    ];
    rotate("first");
    let urls = urls.map(|url| url.replace("://", "://app@") + "password_file=password");
    host.survives("", &urls, || rotate("second"));
}

#[test]
fn a_password_from_a_pipe_serves_every_connection() {
    let host = Host::new();
    let mut server = redis::start(&["--requirepass", "x"]).unwrap();
    let url = format!("{}?password_file=/dev/stdin", url("redis", &[server.port()]));
    server.kill();
    let line = format!("echo x | tenure run --json --store '{url}' -w 1h n echo ran");
    let mut run = Running::of(&mut host.0.shell(&line));
    run.expect_stderr("no_answer");
    server.restart().unwrap();
    assert_eq!((run.line(), run.code()), ("ran".to_owned(), 0));

    let port = server.port().to_string();
    host.survives("echo x |", &[url], || {
        let kill = ["-p", &port, "-a", "x", "CLIENT", "KILL", "TYPE", "normal"];
        succeed(std::process::Command::new("redis-cli").args(kill));
    });
}

#[test]
fn etcd_reads_its_password_file_for_each_token() {
    let host = Host::new();
    let server = etcd::start(&["--bcrypt-cost", "4"]).unwrap();
    let etcdctl = |line: &str| succeed(etcd::etcdctl(server.port()).args(line.split(' ')));
    for line in ["user add root:first", "user grant-role root root", "auth enable"] {
        etcdctl(line);
    }
    host.write("password", "first");
    let url = format!("etcd://root@127.0.0.1:{}?password_file=password", server.port());
    host.survives("", &[url], || {
        host.write("password", "second");
        // This revokes the user's tokens, and keeps the connection.
        let port = server.port();
        let change = "user passwd root --interactive=false --user root:first";
        let line =
            format!("echo second | ETCDCTL_API=3 etcdctl --endpoints 127.0.0.1:{port} {change}");
        succeed(&mut host.0.shell(&line));
    });
}

#[test]
fn postgres_reads_its_certificates_again() {
    let host = Host::new();
    host.issue_certificates();
    let files = || {
        ["ca.pem", "server.pem", "server.key"]
            .map(|name| (name, fs::read_to_string(host.path(name)).unwrap()))
    };
    let first = files();
    let mut own: Vec<_> = first.iter().map(|(name, pem)| (*name, pem.as_str())).collect();
    own.push(("pg_hba.conf", "hostssl all all 127.0.0.1/32 trust clientcert=verify-ca"));
    let settings = [("ssl", "on"), ("ssl_ca_file", "ca.pem"), ("ssl_cert_file", "server.pem")];
    let mut server = postgres::start_with(&own, &settings).unwrap();
    let options = "sslmode=verify-full&sslrootcert=ca.pem&sslcert=app.pem&sslkey=app.key";
    let url = format!("{}?{options}", url("postgres", &[server.port()]));
    host.survives_new_certificates(url, &mut server, |server| {
        for (name, pem) in files() {
            fs::write(server.folder().join("data").join(name), pem).unwrap();
        }
    });
}

/// Returns `options`, each followed by the path of the CA, the server's certificate or its key.
fn server_files(host: &Host, options: [&str; 3]) -> Vec<String> {
    host.issue_certificates();
    let files = options.into_iter().zip(["ca.pem", "server.pem", "server.key"]);
    files.map(|(option, name)| format!("{option}{}", host.path(name))).collect()
}

#[test]
fn mysql_reads_its_certificates_again() {
    let host = Host::new();
    let files = server_files(&host, ["--ssl-ca=", "--ssl-cert=", "--ssl-key="]);
    let mut server = mariadb::start(&files.iter().map(String::as_str).collect::<Vec<_>>()).unwrap();
    let url = url("mysql", &[server.port()]) + "?ssl-ca=ca.pem&ssl-cert=app.pem&ssl-key=app.key";
    host.survives_new_certificates(url, &mut server, |_| {});
}

#[test]
fn redis_reads_its_certificates_again() {
    let host = Host::new();
    let files = server_files(&host, ["--tls-ca-cert-file ", "--tls-cert-file ", "--tls-key-file "]);
    let mut args: Vec<_> = files.iter().flat_map(|pair| pair.splitn(2, ' ')).collect();
    args.extend(["--appendonly", "yes", "--appendfsync", "always"]);
    let mut server = redis::start_tls(&args).unwrap();
    let url = url("rediss", &[server.peer_port()]) + "?cacert=ca.pem&cert=app.pem&key=app.key";
    host.survives_new_certificates(url, &mut server, |_| {});
}

#[test]
fn etcd_reads_its_certificates_again() {
    let host = Host::new();
    let files = server_files(&host, ["--trusted-ca-file=", "--cert-file=", "--key-file="]);
    let flags: Vec<_> = files.iter().map(String::as_str).chain(["--client-cert-auth"]).collect();
    let mut server = etcd::start(&flags).unwrap();
    let url = url("etcds", &[server.port()]) + "?cacert=ca.pem&cert=app.pem&key=app.key";
    host.survives_new_certificates(url, &mut server, |_| {});
}

#[test]
fn zookeeper_reads_its_certificates_again_within_a_session() {
    let host = Host::new();
    host.issue_certificates();
    let mut server = ZooKeeper::with(&[
        "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
        &format!("ssl.keyStore.location={}", host.path("server.both")),
        "ssl.keyStore.type=PEM",
        &format!("ssl.trustStore.location={}", host.path("ca.pem")),
        "ssl.trustStore.type=PEM",
        "ssl.clientAuth=need",
        "ssl.hostnameVerification=false",
        "maxSessionTimeout=60000",
    ])
    .secure()
    .start()
    .unwrap();
    let url = url("zookeepers", &[server.port()]) + "?ca=ca.pem&cert=app.pem&key=app.key";
    // The server's first handshake loads its TLS classes, which can outlast the connect timeout.
    succeed(&mut host.0.shell(&format!("tenure run --store '{url}' -w 60s warm true")));
    host.survives_new_certificates(url, &mut server, |_| {});
}

#[test]
fn s3_reads_its_certificates_again() {
    let host = Host::new();
    let mut server = s3::start_minio().unwrap();
    let install = |server: &Server| {
        let folder = server.folder().join(".minio/certs");
        fs::create_dir_all(&folder).unwrap();
        fs::copy(host.path("server.pem"), folder.join("public.crt")).unwrap();
        fs::copy(host.path("server.key"), folder.join("private.key")).unwrap();
    };
    host.issue_certificates();
    install(&server);
    server.restart().unwrap();
    let url = s3::url(server.port(), "locks").replace("http://", "https://");
    let url = url + "&cacert=ca.pem&cert=app.pem&key=app.key";
    host.survives_new_certificates(url, &mut server, install);
}
