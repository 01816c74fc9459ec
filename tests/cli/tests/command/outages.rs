//! A store that is not up yet, or that goes away before the release.

use tenure_servers::{postgres, url};

use crate::{
    redis_server::Server,
    support::{Home, Running, stderr},
};

#[test]
fn wait_covers_a_store_that_starts_late() {
    let (mut redis, mut postgres) = (Server::start(&[]), postgres::start(&[]).unwrap());
    let home = Home::new();
    let database = url("postgres", &[postgres.port()]);
    assert!(home.output(["store", "init", &database]).status.success());
    for (url, server) in [(redis.url(), &mut *redis), (database, &mut postgres)] {
        server.kill();
        let gave_up = home.output(["run", "--store", &url, "-w", "0.3", "n", "true"]);
        assert_eq!(gave_up.status.code(), Some(69), "{}", stderr(&gave_up));
        assert!(stderr(&gave_up).contains("gave up after --wait 300ms"), "{}", stderr(&gave_up));

        let mut run =
            home.start(["run", "--json", "--store", &url, "-w", "1h", "n", "echo", "ran"]);
        assert!(run.tells("no_answer").contains(r#""kind":"unreachable""#));
        server.restart().unwrap();
        assert_eq!((run.line(), run.code()), ("ran".to_owned(), 0));
    }
}

#[test]
fn wait_does_not_cover_a_refusal() {
    let (redis, postgres) = (Server::start(&["--requirepass", "x"]), postgres::start(&[]).unwrap());
    let home = Home::new();
    let database = url("postgres", &[postgres.port()]);
    for url in [redis.url(), format!("{database}_missing"), database] {
        let mut run = home.start(["run", "--store", &url, "-w", "1h", "n", "true"]);
        assert_eq!((run.rest_told().len(), run.code()), (1, 69), "{url}");
    }
}

#[test]
fn a_release_or_a_record_that_is_not_confirmed_is_reported() {
    let (server, home) = (Server::start(&[]), Home::new());
    let script = format!("redis-cli -p {} acl setuser default -@scripting", server.port());
    let line =
        format!("tenure run -q --store {} --ttl 1h --once-per 1d n -c '{script}'", server.url());
    let mut run = Running::of(&mut home.shell(&line));
    run.tells("the command succeeded, but may run again in this period");
    run.tells(r#"did not confirm the release of "n": either it stays locked for up to 1 h"#);
    assert_eq!(run.code(), 0);
}
