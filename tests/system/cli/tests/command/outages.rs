//! A store that is not up yet, or that fails for a while during a run.

use std::{io::Write as _, process::Stdio};

use nix::sys::signal::Signal;
use tenure_servers::{etcd, postgres, url};

use crate::{
    redis_server::Server,
    sql_clients::psql,
    support::{Home, Running, exit, stderr, stdout},
};

#[test]
fn wait_covers_a_store_that_starts_late() {
    let mut redis = Server::start(&[]);
    let mut postgres = postgres::start(&[]).unwrap();
    let home = Home::new();
    let database = url("postgres", &[postgres.port()]);
    assert!(home.output(["store", "init", &database]).status.success());
    for (url, server) in [(redis.url(), &mut *redis), (database, &mut postgres)] {
        // A short wait ends while the server is down.
        server.kill();
        let gave_up = home.output(["run", "--store", &url, "-w", "0.3", "n", "true"]);
        assert_eq!(gave_up.status.code(), Some(exit::UNAVAILABLE), "{}", stderr(&gave_up));
        assert!(stderr(&gave_up).contains("gave up after --wait 300ms"), "{}", stderr(&gave_up));

        // A long wait lasts until the server is back.
        let mut run =
            home.start(["run", "--json", "--store", &url, "-w", "1h", "n", "echo", "ran"]);
        assert!(run.expect_stderr("no_answer").contains(r#""kind":"unreachable""#));
        server.restart().unwrap();
        assert_eq!((run.line(), run.code()), ("ran".to_owned(), 0));
    }
}

#[test]
fn a_ticket_is_retried_for_the_release_timeout() {
    let durable = ["--appendonly", "yes", "--appendfsync", "always"];
    let mut server = Server::start(&durable);
    let home = Home::new();
    let url = server.url();
    let start = |line: &str| Running::of(home.shell(line).env("TENURE_STORE", &url));
    assert_eq!(start("tenure acquire --ttl 1h n > ticket").code(), 0);

    // While the server is down, a short timeout ends with a message about the lock's state.
    server.kill();
    for (command, text) in [("release", "may stay taken"), ("extend", "may not be extended")] {
        let mut brief = start(&format!("tenure {command} --release-timeout 300ms < ticket"));
        brief.expect_stderr(text);
        assert_eq!(brief.code(), exit::UNAVAILABLE);
    }

    // With a long timeout, the release succeeds after the restart.
    let mut release = start("tenure release --release-timeout 1h < ticket");
    release.expect_stderr("retrying for up to 1 h");
    server.restart().unwrap();
    assert_eq!((release.code(), start("tenure status n").code()), (0, 0));
}

#[test]
fn an_acquire_without_a_reply_is_undone_or_reported() {
    // With a short release timeout, the command reports that the lock may stay taken. With a long
    // one, it releases the lock once the server answers again.
    for limit in ["1s", "1h"] {
        let server = Server::start(&[]);
        let home = Home::new();
        let start = |line: &str| Running::of(home.shell(line).env("TENURE_STORE", server.url()));
        let client =
            |words: &str| start(&format!("redis-cli -p {} client {words}", server.port())).code();
        // The pause would also stop the handshake's check for a restart, which needs both commands.
        assert_eq!(server.ask("ACL SETUSER default -eval -info"), "+OK");
        client("pause 3600000 write");
        let mut acquire =
            start(&format!("tenure acquire -w 1 --ttl 1h --release-timeout {limit} n"));
        acquire.expect_stderr(if limit == "1s" {
            "may stay taken for up to 1 h"
        } else {
            "retrying"
        });
        client("unpause");
        assert_eq!(acquire.code(), exit::UNAVAILABLE);
        assert!(limit == "1s" || start("tenure status n").code() == 0);
    }
}

#[test]
fn doctor_names_an_unused_proxy_but_not_its_password() {
    let mut server = Server::start(&[]);
    let home = Home::new();
    let mut doctor = home.tenure(["doctor", &server.url()]);
    doctor.env("HTTPS_PROXY", format!("http://user:hunter2@127.0.0.1:{}", server.port()));
    let connected = stdout(&doctor.output().unwrap());
    server.kill();
    for text in [connected, stderr(&doctor.output().unwrap())] {
        assert!(text.contains("HTTPS_PROXY is set") && !text.contains("hunter2"), "{text}");
    }
}

#[test]
fn wait_does_not_cover_a_refusal() {
    let redis = Server::start(&["--requirepass", "x"]);
    let postgres = postgres::start(&[]).unwrap();
    let home = Home::new();
    let database = url("postgres", &[postgres.port()]);
    for url in [redis.url(), format!("{database}_missing"), database] {
        let mut run = home.start(["run", "--store", &url, "-w", "1h", "n", "true"]);
        assert_eq!((run.rest_of_stderr().len(), run.code()), (1, exit::UNAVAILABLE), "{url}");
    }
}

#[test]
fn a_release_that_is_not_confirmed_is_reported() {
    let server = Server::start(&[]);
    let home = Home::new();
    let script = format!("redis-cli -p {} acl setuser default -@scripting", server.port());
    let options = "-q --ttl 1h --release-timeout 2s";
    let line = format!("tenure run --store {} {options} n -c '{script}'", server.url());
    let mut run = Running::of(&mut home.shell(&line));
    run.expect_stderr(
        r#"did not confirm the release of "n": either it stays locked for up to 1 h"#,
    );
    assert_eq!(run.code(), 0);
}

/// Starts a run whose command exits with the code that it reads.
fn job(home: &Home, store: &str, options: &[&str]) -> Running {
    let arguments =
        [options, &["--json", "--store", store, "n", "sh", "-c", "echo held; read x; exit $x"]];
    let mut run = Running::of(home.tenure(arguments.concat()).stdin(Stdio::piped()));
    assert_eq!(run.line(), "held");
    run
}

/// Makes the command of a [`job`] exit with code 3.
fn end(run: &mut Running) {
    run.child.stdin.take().unwrap().write_all(b"3\n").unwrap();
}

#[test]
fn a_holder_names_each_cause_and_outlasts_a_refusal() {
    let mut server = Server::start(&["--appendonly", "yes"]);
    let home = Home::new();
    let mut run = job(&home, &server.url(), &["run", "--ttl", "30s"]);

    // The store becomes unreachable.
    server.ask("save");
    server.kill();
    assert!(run.expect_stderr("at_risk").contains(r#""kind":"unreachable""#));

    // The store comes back, but denies scripts. The holder is stopped until that is set up.
    run.signal(Signal::SIGSTOP);
    server.restart().unwrap();
    server.ask("acl setuser default -@scripting");
    run.signal(Signal::SIGCONT);
    run.expect_stderr(r#""kind":"permission""#);

    // The permission is restored, and the job ends with its own exit code.
    server.ask("acl setuser default +@all");
    run.expect_stderr("recovered");
    end(&mut run);
    assert_eq!(run.code(), 3);
}

#[test]
fn a_release_outlasts_a_restart() {
    let mut server = postgres::start(&[]).unwrap();
    let home = Home::new();
    let store = url("postgres", &[server.port()]);
    assert!(home.output(["store", "init", &store]).status.success());
    for command in ["run", "elect"] {
        let mut run = job(&home, &store, &[command, "--ttl", "1h"]);
        server.kill();
        end(&mut run);
        run.expect_event("releasing", "remaining_ms:n text:s kind:s");
        server.restart().unwrap();
        assert!(run.expect_stderr(r#""event":"released""#).contains(r#""confirmed":true"#));
        assert_eq!(run.code(), 3);
        assert!(home.output(["status", "--store", &store, "n"]).status.success());
    }
}

#[test]
fn a_signal_or_the_end_of_the_lease_ends_a_release_and_keeps_the_exit_code() {
    for (ttl, signal) in
        [("1h", Some(Signal::SIGTERM)), ("1h", Some(Signal::SIGHUP)), ("12s", None)]
    {
        let mut server = Server::start(&[]);
        let home = Home::new();
        let mut run = job(&home, &server.url(), &["run", "--ttl", ttl, "--release-timeout", "1h"]);
        server.kill();
        end(&mut run);
        if let Some(signal) = signal {
            run.expect_stderr("releasing");
            run.signal(signal);
        }
        assert!(run.expect_stderr(r#""event":"released""#).contains(r#""confirmed":false"#));
        assert_eq!(run.code(), 3);
    }
}

#[test]
fn a_run_that_was_told_to_end_gives_its_release_one_attempt() {
    let mut server = Server::start(&[]);
    let home = Home::new();
    let mut run = job(&home, &server.url(), &["run", "--ttl", "1h", "--release-timeout", "1h"]);
    server.kill();
    run.signal(Signal::SIGTERM);
    assert!(!run.rest_of_stderr().concat().contains("releasing"));
    assert_eq!(run.code(), exit::TERMINATED);
}

#[test]
fn a_waiter_whose_login_is_refused_leaves_the_queue_once_it_can() {
    let server = etcd::start(&["--bcrypt-cost", "4"]).unwrap();
    let home = Home::new();
    let etcdctl = format!("ETCDCTL_API=3 etcdctl --endpoints 127.0.0.1:{}", server.port());
    let shell = |line: &str| assert!(home.shell(line).output().unwrap().status.success(), "{line}");
    shell("echo first > password");
    for line in ["user add root:r", "user add app:first"] {
        shell(&format!("{etcdctl} {line}"));
    }
    for line in ["user grant-role root root", "user grant-role app root", "auth enable"] {
        shell(&format!("{etcdctl} {line}"));
    }
    let root = format!("etcd://root:r@127.0.0.1:{}", server.port());
    let app = format!("etcd://app@127.0.0.1:{}?password_file=password", server.port());
    let mut holder = job(&home, &root, &["run", "--ttl", "1h"]);
    let options = "--json --ttl 1h --release-timeout 1h";
    let mut waiter =
        Running::of(&mut home.shell(&format!("tenure run --store '{app}' {options} n true")));
    waiter.expect_stderr(r#""event":"waiting""#);

    shell(&format!("echo second | {etcdctl} --user root:r user passwd app --interactive=false"));
    end(&mut holder);
    assert_eq!(holder.code(), 3);
    assert!(waiter.expect_stderr("releasing").contains(r#""kind":"authentication""#));
    shell("echo second > password");
    assert_eq!(waiter.code(), exit::UNAVAILABLE);
    assert!(home.output(["run", "--store", &root, "--no-wait", "n", "true"]).status.success());
}

#[test]
fn a_refused_login_neither_repeats_a_period_nor_ends_a_wait() {
    let server = postgres::start(&[]).unwrap();
    let home = Home::new();
    psql(&server, "CREATE USER app SUPERUSER");
    let store = format!("postgres://app@127.0.0.1:{}/postgres", server.port());
    assert!(home.output(["store", "init", &store]).status.success());
    let options = ["run", "--ttl", "1h", "--once-per", "10000w"];
    let mut holder = job(&home, &store, &options);
    let start = |options: &[&str]| {
        let mut run = home.start([options, &["--json", "--store", &store, "n", "true"]].concat());
        run.expect_stderr("waiting");
        run
    };
    let mut waiters = [start(&options), start(&["elect"])];
    psql(&server, "ALTER USER app NOLOGIN");
    psql(&server, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'");
    holder.child.stdin.take().unwrap().write_all(b"0\n").unwrap();
    for waiter in &mut waiters {
        assert!(waiter.expect_stderr(r#""kind":"authentication""#).contains("no_answer"));
    }
    psql(&server, "ALTER USER app LOGIN");
    holder.expect_stderr(r#""event":"recorded""#);
    waiters[0].expect_stderr("skipped");
    assert_eq!((holder.code(), waiters[0].code(), waiters[1].code()), (0, 0, 0));
}

const DAILY: [&str; 5] = ["run", "--once-per", "1d", "--due", "@1600000000"];

/// Lets a daily job succeed while its store refuses every script, and waits until that is reported.
fn succeed_unrecorded(home: &Home, server: &Server) -> Running {
    let mut run = job(home, &server.url(), &[&DAILY[..], &["--ttl", "1h"]].concat());
    server.ask("acl setuser default -@scripting");
    run.child.stdin.take().unwrap().write_all(b"0\n").unwrap();
    assert!(run.expect_stderr(r#""event":"no_answer""#).contains(r#""kind":"permission""#));
    run
}

#[test]
fn a_success_is_recorded_despite_a_later_signal_and_the_loss_of_the_lease() {
    let server = Server::start(&[]);
    let home = Home::new();
    let mut run = succeed_unrecorded(&home, &server);
    run.signal(Signal::SIGTERM);
    run.expect_stderr("still recording");
    assert_eq!(server.ask("del n"), ":1");
    server.ask("acl setuser default +@all");
    run.expect_stderr(r#""event":"recorded""#);
    assert_eq!(run.code(), 0);
    let again = home.output([&DAILY[..], &["--store", &server.url(), "n", "false"]].concat());
    assert!(stderr(&again).contains("has already run"), "{}", stderr(&again));
}

#[test]
fn a_second_signal_gives_up_the_record() {
    let server = Server::start(&[]);
    let home = Home::new();
    let mut run = succeed_unrecorded(&home, &server);
    run.signal(Signal::SIGTERM);
    run.expect_stderr("still recording");
    run.signal(Signal::SIGTERM);
    assert!(run.expect_stderr(r#""event":"not_recorded""#).contains("interrupted"));
    assert_eq!(run.code(), 0);
}

#[test]
fn a_record_that_is_refused_permanently_is_reported() {
    let server = postgres::start(&[]).unwrap();
    let home = Home::new();
    let store = url("postgres", &[server.port()]);
    assert!(home.output(["store", "init", &store]).status.success());
    let script = format!("psql -Xq {store} -c 'DROP TABLE tenure_v1_fence CASCADE'");
    let rest = ["-q", "--store", &store, "n", "-c", &script];
    let mut run = home.start([&DAILY[..], &rest].concat());
    run.expect_stderr("the command succeeded, but may run again in this period");
    assert_eq!(run.code(), 0);
}

#[test]
fn the_check_of_a_period_reports_failures_and_obeys_wait_and_signals() {
    let server = postgres::start(&[]).unwrap();
    let home = Home::new();
    let store = url("postgres", &[server.port()]);
    assert!(home.output(["store", "init", &store]).status.success());
    psql(
        &server,
        "CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS \
         'BEGIN RAISE EXCEPTION ''not now'' USING ERRCODE = ''57P03''; END'; \
         CREATE TRIGGER refuse BEFORE INSERT ON tenure_v1_fence EXECUTE FUNCTION refuse()",
    );
    let start = |wait| {
        let rest = ["--ttl", "1h", "--wait", wait, "--store", &store, "n", "echo", "ran"];
        home.start([&DAILY[..], &rest].concat())
    };
    let mut stopped = start("1h");
    stopped.expect_stderr("it is not yet known whether");
    stopped.stop();
    let mut brief = start("5s");
    brief.expect_stderr("cannot tell whether the job is due");
    assert_eq!((brief.rest(), brief.code()), (vec![], exit::UNAVAILABLE));
}
