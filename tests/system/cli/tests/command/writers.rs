//! Writers that wait behind readers, on stores with a turnstile and with a queue.

use std::{thread::sleep, time::Duration};

use nix::sys::signal::Signal;
use tenure_catalogue::find;

use crate::{
    redis_server::Server,
    support::{Home, Running, stderr, stdout},
};

/// Calls `test` with a home and the address of each kind of store that has readers.
fn on_each_store(test: impl Fn(&Home, &str)) {
    for store in ["file", "redis", "redis-queue", "postgres", "etcd", "zookeeper"] {
        let deployment = find(store).unwrap().start().unwrap();
        let home = Home::new();
        let url = deployment.url();
        assert!(home.output(["store", "init", &url]).status.success(), "{store}");
        test(&home, &url);
    }
}

/// Polls `is_true` for about a minute, and then fails with the message `what`.
fn until(what: &str, mut is_true: impl FnMut() -> bool) {
    for _ in 0..1_200 {
        if is_true() {
            return;
        }
        sleep(Duration::from_millis(50));
    }
    panic!("{what}");
}

/// Returns the process ID of the writer that waits for the lock `n`, as `status` shows it.
fn waiting_pid(home: &Home, url: &str) -> Option<i64> {
    home.objects(&["status", "--json", "--store", url, "n"])[0]["waiting_writer"]["pid"].as_i64()
}

#[test]
fn a_waiting_writer_is_shown_and_fails_a_nested_reader() {
    on_each_store(|home, url| {
        // A reader's job takes a nested read lock twice. The first time, no writer is waiting.
        let inner = format!("tenure run --store \"{url}\" --shared n echo inner; echo $?");
        let job = format!("{inner}; until [ -e go ]; do sleep 0.05; done; {inner}");
        let line = format!("tenure run --store '{url}' --shared n -- sh -c '{job}'");
        let mut reader = Running::of(&mut home.shell(&line));
        assert_eq!([reader.line(), reader.line()], ["inner", "0"], "{url}");
        assert_eq!(waiting_pid(home, url), None);

        // A writer starts to wait. `status` and a refused reader both name it.
        let mut writer = home.start(["run", "--store", url, "n", "echo", "wrote"]);
        until(url, || waiting_pid(home, url) == Some(writer.pid().as_raw().into()));
        let named = format!("(pid {} on ", writer.pid());
        let status = stdout(&home.output(["status", "--store", url, "n"]));
        assert!(status.contains(&format!("\na writer is waiting {named}")), "{url}: {status}");
        let refused = stderr(&home.output(["run", "--store", url, "-n", "-s", "n", "true"]));
        assert!(refused.contains(&named), "{url}: {refused}");

        // The second nested reader would wait for the writer, which waits for the outer reader.
        std::fs::write(home.folder.path().join("go"), "").unwrap();
        reader.expect_stderr("the wait might never end");
        assert_eq!((reader.rest(), writer.rest()), (vec!["75".into()], vec!["wrote".into()]));
    });
}

#[test]
fn a_paused_writer_is_not_starved() {
    let server = Server::start(&[]);
    let home = Home::new();
    let url = server.url();
    let mut reader = home.hold(&["--store", &url, "--ttl", "1h", "--shared", "n"]);
    let mut writer = home.start(["run", "--store", &url, "--ttl", "12s", "n", "echo", "wrote"]);
    until("it takes the turnstile", || waiting_pid(&home, &url).is_some());
    writer.signal(Signal::SIGSTOP);
    let missing_key_ttl = -2;
    until("the turnstile expires", || server.time_to_live("n~turnstile") == missing_key_ttl);
    writer.signal(Signal::SIGCONT);
    until("it takes the turnstile again", || waiting_pid(&home, &url).is_some());
    reader.stop();
    assert_eq!(writer.rest(), ["wrote"]);
}

#[test]
fn a_dead_waiter_in_the_fair_queue_holds_off_readers_only_for_its_own_ttl() {
    let server = Server::start(&[]);
    let home = Home::new();
    let url = format!("{}?queue=fair", server.url());
    let _reader = home.hold(&["--store", &url, "--ttl", "1h", "--shared", "n"]);
    let mut dead = home.start(["run", "--store", &url, "--ttl", "3s", "n", "true"]);
    dead.expect_stderr("waiting for");
    // This waiter's long TTL extends the expiry of the Redis list that holds the queue.
    let mut gone = home.start(["run", "--store", &url, "--ttl", "1h", "n", "true"]);
    gone.expect_stderr("waiting for");
    dead.signal(Signal::SIGKILL);
    gone.stop();
    let next = home.output(["run", "--store", &url, "--shared", "-w", "60s", "n", "true"]);
    assert!(next.status.success(), "{}", stderr(&next));
}
