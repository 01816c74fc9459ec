//! `status`, `list` and `break` on servers, and the stores that lack a feature.

use tenure_catalogue::find;

use crate::{
    redis_server::Server,
    support::{Home, Running, exit, stderr, stdout},
};

#[test]
fn a_holder_is_found_and_its_grant_broken() {
    for store in ["redis", "postgres", "etcd"] {
        let deployment = find(store).unwrap().start().unwrap();
        let home = Home::new();
        let url = deployment.url();
        let tenure = |line: &str| home.shell(line).env("TENURE_STORE", &url).output().unwrap();
        let token =
            || home.objects(&["status", "--json", "--store", &url, "n"])[0]["token"].clone();
        assert!(tenure("tenure store init").status.success());
        let old = stdout(&tenure("tenure run n printenv TENURE_TOKEN"));

        // `status` and `list` show the current holder.
        let mut holder = home.hold(&["--store", &url, "--label", "stuck", "--ttl", "15s", "n"]);
        let named = format!("pid {} on ", holder.pid());
        assert!(stdout(&tenure("tenure status n")).contains(&named), "{store}");
        assert!(stdout(&tenure("tenure list n")).contains("stuck"), "{store}");
        let current = token();

        // An earlier grant's token breaks nothing.
        let refused = tenure(&format!("tenure break n --token {old}"));
        assert_eq!(refused.status.code(), Some(exit::STALE), "{store}: {}", stderr(&refused));
        assert!(stderr(&refused).contains("nothing was freed"), "{}", stderr(&refused));
        assert_eq!(token(), current);

        // The current token frees the lock. The next token is higher, and the holder loses its
        // lease.
        let freed = stdout(&tenure(&format!("tenure break n --token {current}")));
        assert!(freed.contains(&named) && freed.contains("may keep working"), "{store}: {freed}");
        let next = stdout(&tenure("tenure run -n n printenv TENURE_TOKEN"));
        assert!(next.trim().parse::<u64>().ok() > current.as_u64(), "{store}: {next}");
        assert_eq!(holder.code(), exit::LOST, "{store}");
    }
}

#[test]
fn a_lock_that_was_broken_before_the_release_gives_a_warning() {
    for store in ["redis", "etcd"] {
        let deployment = find(store).unwrap().start().unwrap();
        let home = Home::new();
        let url = deployment.url();
        let job = format!("tenure break n --store {url} --token $TENURE_TOKEN 2>&1; exit 3");
        let line = format!("tenure run --store {url} --ttl 1h n -- sh -c '{job}'");
        let output = home.shell(&line).output().unwrap();
        assert_eq!(output.status.code(), Some(3), "{store}: {}", stderr(&output));
        assert!(stderr(&output).contains("was lost while the command ran"), "{store}: {output:?}");
    }
}

/// A token that is ahead of the clock.
const FIRST: u64 = 1 << 60;

/// Returns the command line that prepares PostgreSQL so that each slot counts its tokens from
/// [`FIRST`], as do the permits' shared holds. It then runs `statement`.
fn init_ahead_of_clock(statement: &str) -> String {
    format!(
        "tenure store init && psql $TENURE_STORE -c \"INSERT INTO tenure_v1_lease VALUES \
         (decode(repeat('00', 32), 'hex'), 'tenure:floor', {FIRST}, NULL, '-infinity'); {statement}\""
    )
}

#[test]
fn break_frees_exactly_one_permit() {
    let deployment = find("postgres").unwrap().start().unwrap();
    let home = Home::new();
    let url = deployment.url();
    let tenure = |line: &str| home.shell(line).env("TENURE_STORE", &url).output().unwrap();
    let break_permit =
        |token: u64, options: &str| tenure(&format!("tenure break n --token {token} {options}"));
    assert!(tenure(&init_ahead_of_clock("")).status.success());
    let _holders =
        [(); 2].map(|()| home.hold(&["--store", &url, "--ttl", "1h", "--limit", "2", "n"]));

    // Both slots have one token, so `break` asks for the slot. Its advice leaves out the password.
    assert_eq!(break_permit(FIRST, "").status.code(), Some(exit::USAGE));
    let secret = format!("{url}{}password=s3cr3t", if url.contains('?') { '&' } else { '?' });
    let message = stderr(&tenure(&format!("tenure break --store '{secret}' n --token {FIRST}")));
    assert!(
        message.contains(&format!("--token {FIRST} --slot 1 n")) && !message.contains("s3cr3t"),
        "{message}"
    );

    // The second token belongs to a shared hold, not to a slot, so it frees nothing. With `--slot`,
    // the first frees that permit and leaves the other.
    assert_eq!(break_permit(FIRST + 1, "").status.code(), Some(exit::STALE));
    assert!(break_permit(FIRST, "--slot 1").status.success());
    let status = stdout(&tenure("tenure status n"));
    assert!(status.starts_with("held by 1 permit:") && status.contains("(slot 0,"), "{status}");
    assert!(break_permit(FIRST, "--slot 0").status.success());
    assert!(tenure("tenure run -n n true").status.success());
}

/// Library clients record no holder by default, so a permit's shared hold looks like any reader.
#[test]
fn break_does_not_take_a_permits_shared_hold_for_a_reader() {
    let deployment = find("postgres").unwrap().start().unwrap();
    let home = Home::new();
    let url = deployment.url();
    let tenure = |line: &str| home.shell(line).env("TENURE_STORE", &url).output().unwrap();
    let break_permit =
        |token: u64, options: &str| tenure(&format!("tenure break n --token {token} {options}"));
    assert!(tenure(&init_ahead_of_clock("DROP TABLE tenure_v1_holder")).status.success());
    let _holders =
        [(); 2].map(|()| home.hold(&["--store", &url, "--ttl", "1h", "--limit", "2", "n"]));
    // Both slots have the first token, and the shared holds have the first two.
    assert_eq!(break_permit(FIRST, "").status.code(), Some(exit::USAGE));
    assert_eq!(break_permit(FIRST + 1, "").status.code(), Some(exit::STALE));
    let status = stdout(&tenure("tenure status n"));
    assert!(status.starts_with("held by 2 readers and 2 permits"), "{status}");
}

/// The only permit with this token may not be the one that the operator saw.
#[test]
fn a_permit_needs_its_slot_where_tokens_are_counted_for_each_name() {
    for store in ["postgres", "redis-cluster", "sqlite"] {
        let deployment = find(store).unwrap().start().unwrap();
        let home = Home::new();
        let url = deployment.url();
        let tenure = |line: &str| home.shell(line).output().unwrap();
        assert!(tenure(&format!("tenure store init '{url}'")).status.success());
        let _holder =
            home.hold(&["--store", &url, "--ttl", "1h", "--limit", "1", "--slots-only", "it's"]);
        let status = stdout(&tenure(&format!("tenure status --store '{url}' \"it's\"")));
        let (_, rest) = status.split_once(", token ").expect(&status);
        let (token, _) = rest.split_once(')').expect(&status);

        // Without `--slot`, `break` is refused.
        for line in [
            format!("TENURE_STORE='{url}' tenure break \"it's\" --token {token}"),
            format!("tenure break --store '{url}' \"it's\" --token {token}"),
        ] {
            let refused = tenure(&line);
            assert_eq!(refused.status.code(), Some(exit::USAGE), "{store}: {}", stderr(&refused));
        }

        // The command that the refusal suggests works, even for a name with a quote.
        let message =
            stderr(&tenure(&format!("tenure break --store '{url}' \"it's\" --token {token}")));
        let command = &message[message.find("tenure break").unwrap()..];
        let freed = tenure(command);
        assert!(stdout(&freed).starts_with("freed"), "{command}: {}", stderr(&freed));
    }
}

#[test]
fn a_permit_needs_no_slot_where_all_names_share_a_counter() {
    for store in ["redis", "etcd"] {
        let deployment = find(store).unwrap().start().unwrap();
        let home = Home::new();
        let url = deployment.url();
        let _holder = home.hold(&["--store", &url, "--ttl", "1h", "--limit", "2", "n"]);
        let token = home.objects(&["status", "--json", "--store", &url, "n"])[0]["token"].take();
        let freed = home.output(["break", "--store", &url, "n", "--token", &token.to_string()]);
        assert!(freed.status.success(), "{store}: {}", stderr(&freed));
    }
}

#[test]
fn a_store_without_a_feature_says_so() {
    let deployment = find("redlock").unwrap().start().unwrap();
    let home = Home::new();
    let url = deployment.url();
    let tenure = |line: &str| home.shell(line).env("TENURE_STORE", &url).output().unwrap();
    for (line, cause) in [
        ("tenure run -s n true", "--shared cannot be used"),
        ("tenure run --limit 2 n true", "--slots-only"),
        ("tenure run --once-per 1d n true", "--once-per"),
        ("tenure break n --token 1", "RedLock"),
        ("tenure period show n", "keeps no record"),
        ("tenure period reset n --until @0", "keeps no record"),
    ] {
        let output = tenure(line);
        assert_eq!(output.status.code(), Some(exit::USAGE), "{line}: {}", stderr(&output));
        assert!(stderr(&output).contains(cause), "{line}: {}", stderr(&output));
    }
    let _permit = home.hold(&["--store", &url, "--limit", "1", "--slots-only", "n"]);
    assert_eq!(
        tenure("tenure run -n --limit 1 --slots-only n true").status.code(),
        Some(exit::BUSY)
    );
    assert!(stdout(&tenure("tenure status n")).starts_with("held by 1 permit"));
}

#[test]
fn a_nested_run_recognises_its_store_under_another_address() {
    let server = Server::start(&[]);
    let home = Home::new();
    let url = server.url();
    let line = format!("tenure run --store {url} n tenure run --store {url}/0 n echo ran");
    let mut run = Running::of(&mut home.shell(&line));
    run.expect_stderr("the wait would never end");
    assert_eq!(run.code(), exit::BUSY);
}
