//! A client that starts during a failover, or while a member of its store hangs.

use std::time::Duration;

use tenure_servers::{
    Server, etcd, mariadb, postgres, redis, redis_cluster, redis_sentinel, url, zookeeper,
};

use crate::{
    sql_clients::{mysql, psql, succeed},
    support::{Home, exit, stderr},
};

/// Checks that a run on each of `urls` is refused because of `cause`, and that a run with `--wait`
/// succeeds after `promote` has made the server writable.
fn waits_for_promotion(urls: &[String], cause: &str, promote: impl FnOnce()) {
    let home = Home::new();
    let waiters = urls.iter().map(|url| {
        for wait in [&[][..], &["-n"]] {
            let refused = home.output([&["run", "--store", url], wait, &["n", "true"]].concat());
            assert_eq!(refused.status.code(), Some(exit::UNAVAILABLE), "{}", stderr(&refused));
            assert!(stderr(&refused).contains(cause), "{}", stderr(&refused));
        }
        let mut run = home.start(["run", "--json", "--store", url, "-w", "1h", "n", "echo", "ran"]);
        assert!(run.expect_stderr("no_answer").contains(cause));
        run
    });
    let waiters: Vec<_> = waiters.collect();

    promote();
    for mut run in waiters {
        assert_eq!((run.line(), run.code()), ("ran".to_owned(), 0));
    }
}

#[test]
fn wait_covers_a_postgres_standby() {
    let primary = postgres::start(&[]).unwrap();
    succeed(&mut Home::new().tenure(["store", "init", &url("postgres", &[primary.port()])]));
    let standby = postgres::standby_of(&primary).unwrap();
    let urls = ["postgres", "postgres+advisory"].map(|scheme| url(scheme, &[standby.port()]));
    waits_for_promotion(&urls, "standby", || {
        psql(&standby, "SELECT pg_promote()");
    });
}

#[test]
fn wait_covers_a_read_only_mysql_and_a_replica() {
    let server = mariadb::start(&[]).unwrap();
    let urls = ["mysql", "mysql+getlock"].map(|scheme| url(scheme, &[server.port()]));
    for url in &urls {
        succeed(&mut Home::new().tenure(["store", "init", url]));
    }
    mysql(&server, "SET GLOBAL read_only = ON");
    waits_for_promotion(&urls, "read_only", || {
        mysql(&server, "SET GLOBAL read_only = OFF");
    });

    // Make the server a replica. Replication is never started, so it needs no real primary.
    mysql(
        &server,
        "CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = 1, MASTER_USER = 'none'",
    );
    waits_for_promotion(&urls, "replica", || {
        mysql(&server, "RESET SLAVE ALL");
    });
}

#[test]
fn wait_covers_a_redis_replica() {
    let primary = redis::start(&[]).unwrap();
    let replica = redis::start(&["--replicaof", "127.0.0.1", &primary.port().to_string()]).unwrap();
    waits_for_promotion(&[url("redis", &[replica.port()])], "replica", || {
        redis::cli(&replica, &["REPLICAOF", "NO", "ONE"]).unwrap();
    });
}

#[test]
fn wait_covers_an_etcd_learner() {
    let voter = etcd::start(&[]).unwrap();
    let learner = etcd::start_learner(&voter).unwrap();
    waits_for_promotion(&[url("etcd", &[learner.port()])], "learner", || {
        let members = succeed(etcd::etcdctl(voter.port()).args(["member", "list"]));
        // The last column is "is learner", and the first is the member's ID.
        let line = members.lines().find(|line| line.ends_with("true")).unwrap();
        let promote = ["member", "promote", line.split(',').next().unwrap()];
        // The promotion is refused until the learner has caught up.
        let mut attempts = (0..600).map(|_| etcd::etcdctl(voter.port()).args(promote).output());
        assert!(attempts.any(|output| output.unwrap().status.success()));
    });
}

/// Checks that `url` keeps working while `first`, its first host, hangs: for a new client, and for
/// a holder that connected before.
fn skips_hung_host(url: &str, first: &Server) {
    let home = Home::new();
    succeed(&mut home.tenure(["store", "init", url]));
    let script = "echo up; until [ -e \"$XDG_STATE_HOME/end\" ]; do sleep 0.1; done";
    let mut holder = home.start(["run", "--store", url, "--ttl", "30s", "b", "sh", "-c", script]);
    assert_eq!(holder.line(), "up");

    // A new client gets a lock although the first host hangs.
    first.freeze();
    succeed(&mut home.tenure(["run", "--store", url, "-n", "a", "true"]));
    // The lease outlives its first TTL only if it is renewed through another host.
    let waited = home.output(["run", "--store", url, "-w", "33s", "b", "true"]);
    assert_eq!(waited.status.code(), Some(exit::BUSY), "{}", stderr(&waited));
    std::fs::write(home.folder.path().join("end"), "").unwrap();
    assert_eq!(holder.code(), 0, "{:?}", holder.rest_of_stderr());
}

fn ports<'a>(servers: impl IntoIterator<Item = &'a Server>) -> Vec<u16> {
    servers.into_iter().map(Server::port).collect()
}

#[test]
fn a_hung_etcd_member_is_passed_over() {
    let mut members = etcd::start_three(&[]).unwrap();
    // Put the leader last, so that a follower hangs. The fifth column is "is leader".
    members.sort_by_cached_key(|member| {
        let status = succeed(etcd::etcdctl(member.port()).args(["endpoint", "status"]));
        status.split(", ").nth(4) == Some("true")
    });
    skips_hung_host(&url("etcd", &ports(&members)), &members[0]);
}

#[test]
fn a_hung_zookeeper_server_is_passed_over() {
    let mut servers = zookeeper::ensemble(&["maxSessionTimeout=30000"]).unwrap();
    // Put the leader last, so that a follower hangs.
    servers.sort_by_cached_key(zookeeper::leads);
    skips_hung_host(&url("zookeeper", &ports(&servers)), &servers[0]);
}

#[test]
fn a_hung_postgres_host_is_passed_over_and_named() {
    let primary = postgres::start(&[]).unwrap();
    let standby = postgres::standby_of(&primary).unwrap();
    let both = url("postgres", &ports([&standby, &primary]));
    let home = Home::new();
    skips_hung_host(&both, &standby);
    let with_ips = format!("{both}?hostaddr=127.0.0.1,127.0.0.1");
    succeed(&mut home.tenure(["run", "--store", &with_ips, "-n", "a", "true"]));

    // If the primary hangs instead, the error says what is wrong with each host.
    standby.thaw();
    primary.freeze();
    let error = stderr(&home.output(["run", "--store", &both, "-n", "a", "true"]));
    assert!(error.contains(&format!(" 127.0.0.1:{}: no answer", primary.port())), "{error}");
    assert!(error.contains("does not allow writes"), "{error}");
}

#[test]
fn a_hung_sentinel_is_passed_over() {
    let group = redis_sentinel::Group::start(&[], Duration::from_secs(600)).unwrap();
    let other = redis::start_sentinel(&group.servers[0]).unwrap();
    let sentinels = url("redis+sentinel", &ports([&other, &group.sentinel]));
    skips_hung_host(&format!("{sentinels}/watched"), &other);
}

#[test]
fn a_hung_cluster_seed_is_passed_over() {
    let nodes = redis_cluster::start(3, &[]).unwrap();
    let replica = redis_cluster::start_replica(&nodes[0]).unwrap();
    skips_hung_host(&url("redis", &ports([&replica, &nodes[0]])), &replica);
}

#[test]
fn a_hung_redlock_server_is_passed_over() {
    let servers = [(); 3].map(|()| redis::start(&[]).unwrap());
    skips_hung_host(&url("redlock", &ports(&servers)), &servers[0]);
}
