//! Tests a store in which an application keeps its own data under a lock's name. The command
//! reports the key that blocks the lock, and never shows its value or deletes it.

use tenure_servers::{Server, etcd, redis, url};

use crate::support::{Home, Running, exit, stderr, stdout};

/// A store's address, and a home folder from which to run the command on it.
struct Fixture {
    home: Home,
    url: String,
}

impl Fixture {
    fn new(url: String) -> Self {
        Self { home: Home::new(), url }
    }

    /// Returns the exit code, and all output.
    fn tenure(&self, arguments: &str) -> (i32, String) {
        let mut command = self.home.shell(&format!("tenure {arguments}"));
        let output = command.env("TENURE_STORE", &self.url).output().unwrap();
        (output.status.code().unwrap(), stdout(&output) + &stderr(&output))
    }

    fn token(&self, lock: &str) -> String {
        self.home.objects(&["status", "--json", "--store", &self.url, lock])[0]["token"].to_string()
    }

    /// Checks that `lock` is blocked, and that every message contains `text` but not the
    /// application's value, which is `s3cr3t` in these tests.
    fn assert_blocked(&self, lock: &str, text: &str) {
        for command in ["run -n {} true", "run -w 1s {} true", "status {}", "status --json {}"] {
            let (code, output) = self.tenure(&command.replace("{}", lock));
            let output = output.replace("\\\"", "\"");
            assert!(code == exit::BUSY && output.contains(text), "{command}: {code}: {output}");
            assert!(!output.contains("s3cr3t"), "{output}");
        }
    }
}

fn etcd_fixture() -> (Server, Fixture) {
    let server = etcd::start(&[]).unwrap();
    let fixture = Fixture::new(url("etcd", &[server.port()]));
    (server, fixture)
}

fn etcdctl(server: &Server, arguments: &[&str]) -> String {
    let output = etcd::etcdctl(server.port()).args(arguments).output().unwrap();
    assert!(output.status.success(), "{}", stderr(&output));
    stdout(&output)
}

#[test]
fn etcd_data_is_named_and_not_broken() {
    let (server, fixture) = etcd_fixture();
    let granted = etcdctl(&server, &["lease", "grant", "3600"]);
    let lease = granted.split(' ').nth(1).unwrap();
    // In etcd, the lease "0" means no lease.
    for (lock, id, value, lease, reason) in [
        ("plain", "1001", "s3cr3t", "0", "has no lease"),
        ("empty", "db", "", "0", "has no lease"),
        ("leased", "42", "s3cr3t", lease, "is not named after its lease"),
        ("both", "42", "", lease, "is not named after its lease"),
    ] {
        let key = format!("{lock}/{id}");
        // Write the key twice, so that it looks like the key of a leader that has published a
        // value.
        for _ in 0..2 {
            etcdctl(&server, &["put", "--lease", lease, &key, value]);
        }
        let text = format!("the key \"{key}\" {reason}");
        fixture.assert_blocked(lock, &text);
        let (code, output) =
            fixture.tenure(&format!("break {lock} --token {}", fixture.token(lock)));
        assert!(code == exit::USAGE && output.contains(&text), "{code}: {output}");
        assert_eq!(etcdctl(&server, &["get", &key]), format!("{key}\n{value}\n"));
    }
}

#[test]
fn etcd_data_is_not_a_leader() {
    let (server, fixture) = etcd_fixture();
    for _ in 0..2 {
        etcdctl(&server, &["put", "orders/1001", "s3cr3t"]);
        let (code, output) = fixture.tenure("leader orders");
        assert!(code != 0 && !output.contains("s3cr3t"), "{code}: {output}");
    }
}

#[test]
fn etcd_data_behind_a_holder_is_named_and_the_holder_can_be_broken() {
    let (server, fixture) = etcd_fixture();
    let _reader = fixture.home.hold(&["--store", &fixture.url, "--ttl", "1h", "--shared", "n"]);
    etcdctl(&server, &["put", "n/1", "s3cr3t"]);
    fixture.assert_blocked("n", "the key \"n/1\"");
    assert!(fixture.tenure("run -n --shared n true").1.contains("the key \"n/1\""));
    assert_eq!(fixture.tenure(&format!("break n --token {}", fixture.token("n"))).0, 0);
    assert_eq!(etcdctl(&server, &["get", "--prefix", "n/"]), "n/1\ns3cr3t\n");
}

#[test]
fn etcd_data_is_named_although_it_does_not_fit_in_a_response() {
    let (server, fixture) = etcd_fixture();
    // The 40 values add up to 4.8 MB.
    let value = "x".repeat(120_000);
    for number in 1..=40 {
        etcdctl(&server, &["put", &format!("n/{number}"), &value]);
    }
    fixture.assert_blocked("n", "the key \"n/1\" has no lease");
}

#[test]
fn etcdctl_locks_and_leaders_can_be_broken() {
    let (server, fixture) = etcd_fixture();
    for arguments in [&["lock", "a"][..], &["elect", "b", "10.0.0.7"]] {
        let mut holder = Running::of(etcd::etcdctl(server.port()).args(arguments));
        holder.line();
        let lock = arguments[1];
        // A leader's key looks the same as a service's registration under its lease.
        let status = fixture.tenure(&format!("status {lock}")).1;
        assert_eq!(
            status.contains(&format!("the key \"{lock}/")),
            arguments[0] == "elect",
            "{status}"
        );
        let (code, output) =
            fixture.tenure(&format!("break {lock} --token {}", fixture.token(lock)));
        assert_eq!(code, 0, "{output}");
        assert_eq!(fixture.tenure(&format!("run -n {lock} true")).0, 0);
    }
}

#[test]
fn redis_data_is_named_and_not_broken() {
    let server = redis::start(&[]).unwrap();
    let like_a_lock = format!("{}:7", "ab".repeat(16));
    for (options, key) in [
        ("", "orders"),
        ("?queue=fair", "orders"),
        ("?prefix=p:", "p:__tenure:1:lock:{a`ng}:orders"),
    ] {
        let fixture = Fixture::new(url("redis", &[server.port()]) + options);
        for (set, reason) in [
            (&["s3cr3t"][..], "never expires"),
            (&[""], "never expires"),
            (&[&like_a_lock], "never expires"),
            (&["s3cr3t", "EX", "3600"], "was not written by Tenure"),
        ] {
            redis::cli(&server, &[&["SET", key], set].concat()).unwrap();
            let text = format!("the key \"{key}\" {reason}");
            let (code, output) = fixture.tenure("break orders --token 7");
            assert_eq!(redis::cli(&server, &["EXISTS", key]).unwrap().trim(), "1", "{set:?}");
            assert!(code == exit::STALE && output.contains(&text), "{code}: {output}");
            fixture.assert_blocked("orders", &text);
        }
    }
}

#[test]
fn a_redis_key_of_another_type_is_named() {
    let server = redis::start(&[]).unwrap();
    let fixture = Fixture::new(url("redis", &[server.port()]));
    redis::cli(&server, &["HSET", "orders", "card", "s3cr3t"]).unwrap();
    for command in ["run orders true", "status orders", "break orders --token 1"] {
        let (code, output) = fixture.tenure(command);
        assert!(
            code == exit::UNAVAILABLE && output.contains("the key \"orders\" holds"),
            "{code}: {output}"
        );
    }
}

#[test]
fn redlock_data_is_named() {
    let servers = [(); 3].map(|()| redis::start(&[]).unwrap());
    let fixture = Fixture::new(url("redlock", &servers.each_ref().map(Server::port)));
    assert_eq!(fixture.tenure("store init").0, 0);
    for server in &servers[1..] {
        redis::cli(server, &["SET", "orders", "s3cr3t"]).unwrap();
    }
    fixture.assert_blocked("orders", "the key \"orders\" never expires");
}

#[test]
fn a_waiter_reports_data_that_replaces_the_holder() {
    let server = redis::start(&[]).unwrap();
    let fixture = Fixture::new(url("redis", &[server.port()]));
    let key = "a\u{1b}[2J";
    let holder = format!("{}:7", "ab".repeat(16));
    redis::cli(&server, &["SET", key, &holder, "EX", "3600"]).unwrap();
    let mut waiter = fixture.home.start(["run", "--store", &fixture.url, key, "true"]);
    waiter.expect_stderr("token 7");
    redis::cli(&server, &["SET", key, "s3cr3t"]).unwrap();
    waiter.expect_stderr(r#"the key "a\x1b[2J" never expires"#);
}
