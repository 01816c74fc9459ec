//! The command on a Redis with stock or hosted settings, which can forget a held lock.

use tenure_servers::{redis, url};

use crate::support::{Home, exit, stderr, stdout};

#[test]
fn after_a_crash_the_holder_is_stopped_and_others_are_held_back() {
    let mut server = redis::start(&[]).unwrap();
    let url = url("redis", &[server.port()]);
    let home = Home::new();
    let run = ["run", "--store", &url, "--ttl", "1h"];
    assert_eq!(home.output([&run[..], &["job", "true"]].concat()).status.code(), Some(0));
    redis::cli(&server, &["SAVE"]).unwrap();
    let mut holder = home.start([&run[..], &["job", "-c", "echo held; sleep 1000"]].concat());
    holder.line();
    server.restart().unwrap();

    // With `-E 0`, a busy lock would skip the job in silence.
    let tried = home.output([&run[..], &["--no-wait", "-E", "0", "job", "echo", "ran"]].concat());
    assert_eq!((tried.status.code(), stdout(&tried)), (Some(exit::UNAVAILABLE), String::new()));
    assert!(stderr(&tried).contains("has restarted"), "{}", stderr(&tried));

    let mut waiter = home.start([&run[..], &["job", "echo", "ran"]].concat());
    waiter.expect_stderr("has restarted");
    assert_eq!(holder.code(), exit::LOST);
}

#[test]
fn a_server_that_evicts_locks_takes_none_but_releases_a_ticket() {
    let server = redis::start(&["--maxmemory", "64mb"]).unwrap();
    let url = url("redis", &[server.port()]);
    let home = Home::new();
    let ticket = stdout(&home.output(["acquire", "--store", &url, "--ttl", "1h", "job"]));
    redis::cli(&server, &["CONFIG", "SET", "maxmemory-policy", "volatile-lru"]).unwrap();

    for command in [&["run", "--store", &url, "other", "true"][..], &["doctor", &url]] {
        let refused = home.output(command);
        assert_eq!(refused.status.code(), Some(exit::UNAVAILABLE), "{command:?}");
        assert!(stderr(&refused).contains("allow_eviction=true"), "{}", stderr(&refused));
    }
    let mut release = home.tenure(["release", "--store", &url]);
    let released = release.env("TENURE_TICKET", ticket.trim()).output().unwrap();
    assert_eq!(released.status.code(), Some(0), "{}", stderr(&released));
}
