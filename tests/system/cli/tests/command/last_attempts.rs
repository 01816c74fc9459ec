//! What `tenure period show` says about a job's last attempt.

use nix::{sys::signal::Signal, unistd::gethostname};
use serde_json::Value;
use tenure_servers::postgres;

use crate::{
    redis_server::Server,
    support::{Home, exit, stderr, stdout},
};

#[test]
fn on_files() {
    let home = Home::new();
    check_each_ending(&home, home.folder.path().join("locks").to_str().unwrap());
}

#[test]
fn on_redis() {
    check_each_ending(&Home::new(), &Server::start(&[]).url());
}

#[test]
fn on_postgres_in_one_row_for_each_kind_of_lock() {
    let server = postgres::start(&[]).unwrap();
    for scheme in ["postgres", "postgres+advisory"] {
        let home = Home::new();
        let store = tenure_servers::url(scheme, &[server.port()]);
        assert!(home.output(["store", "init", &store]).status.success());
        check_each_ending(&home, &store);
        assert!(
            home.output(["period", "reset", "--store", &store, "job", "--until", "@0"])
                .status
                .success()
        );
    }

    let count = "SELECT count(*) FROM tenure_v1_holder WHERE kind = 'attempt'";
    assert_eq!(postgres::psql(&server, &[count]).unwrap().trim(), "2");
}

#[test]
fn without_its_table_the_job_runs_and_has_no_attempt() {
    let server = postgres::start(&[]).unwrap();
    let home = Home::new();
    let store = tenure_servers::url("postgres", &[server.port()]);
    assert!(home.output(["store", "init", &store]).status.success());
    postgres::psql(&server, &["DROP TABLE tenure_v1_holder"]).unwrap();

    let run = home.output(job(&store, "echo ran"));
    assert_eq!((run.status.code(), &*stdout(&run)), (Some(0), "ran\n"), "{}", stderr(&run));
    let shown = home.output(["period", "show", "--store", &store, "job"]);
    assert_eq!(stdout(&shown).lines().count(), 1);
    assert!(!stderr(&shown).contains("attempt"), "{}", stderr(&shown));
}

fn job<'a>(store: &'a str, script: &'a str) -> Vec<&'a str> {
    let period = ["--once-per", "1d", "--due", "2020-03-01T00:00:00Z"];
    [
        &["run", "--store", store, "--label", "a\u{1b}b"][..],
        &period,
        &["job", "--", "sh", "-c", script],
    ]
    .concat()
}

fn check_each_ending(home: &Home, store: &str) {
    let attempt = || {
        home.objects(&["period", "show", "--json", "--store", store, "job"])[0]["last_attempt"]
            .clone()
    };
    let when = |state: &str| -> Value {
        let shown = (0..1_000).map(|_| attempt()).find(|attempt| attempt["state"] == state);
        shown.unwrap_or_else(|| panic!("the attempt is not {state}: {}", attempt()))
    };
    assert_eq!(attempt(), Value::Null);

    let mut failing = home.start(job(store, "exit 3"));
    assert_eq!(failing.code(), 3);
    let failed = attempt();
    assert_eq!(
        (&failed["state"], &failed["pid"]),
        (&"failed".into(), &failing.pid().as_raw().into())
    );
    assert_eq!(failed["host"], gethostname().unwrap().to_str().unwrap());
    assert!(failed["started"].as_str().unwrap() <= failed["ended"].as_str().unwrap(), "{failed}");

    let waits = "trap 'exit 0' TERM; echo up; while :; do sleep 0.01; done";
    let mut terminated = home.start(job(store, waits));
    assert_eq!(terminated.line(), "up");
    assert_eq!(when("running")["ended"], Value::Null);
    terminated.signal(Signal::SIGTERM);
    terminated.wait();
    assert_eq!(attempt()["state"], "stopped");

    let mut limited = job(store, waits);
    limited.insert(1, "--at-most=1s");
    assert_eq!(home.output(limited).status.code(), Some(exit::TIMED_OUT));
    assert_eq!(attempt()["state"], "stopped");

    let mut killed = home.start(job(store, waits));
    assert_eq!(killed.line(), "up");
    let token = when("running")["token"].to_string();
    killed.signal(Signal::SIGKILL);
    killed.wait();
    // A lease would otherwise last for its TTL. Other locks end with the process.
    home.output(["break", "--store", store, "job", "--token", &token]);
    let interrupted = when("interrupted");
    assert_eq!(
        (&interrupted["pid"], &interrupted["ended"]),
        (&killed.pid().as_raw().into(), &Value::Null)
    );

    assert!(home.output(job(store, "true")).status.success());
    let succeeded = attempt();
    assert!(home.output(job(store, "exit 9")).status.success(), "the job is done");
    assert_eq!(attempt(), succeeded);

    let shown = stdout(&home.output(["period", "show", "--store", store, "job"]));
    let line = shown.lines().nth(1).unwrap();
    assert!(
        line.starts_with(&format!("last attempt: succeeded, pid {} on ", succeeded["pid"])),
        "{line}"
    );
    assert!(
        line.contains(", started 2") && line.contains(", ended 2") && !line.contains('\u{1b}'),
        "{line}"
    );
}
