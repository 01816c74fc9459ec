//! Names that a store can never take are usage errors, on each store of the catalogue that has some.

use tenure_catalogue::STORES;

use crate::support::{Home, Running, exit::USAGE};

/// Every subcommand that takes a lock's name, which stands for `NAME`.
const COMMANDS: [&str; 14] = [
    "run NAME -- true",
    "run --no-wait NAME -- true",
    "run --wait 1h NAME -- true",
    "run --limit 3 --slots-only NAME -- true",
    "run --once-per 1h NAME -- true",
    "run --also NAME ordinary -- true",
    "acquire --ttl 30s NAME",
    "elect NAME -- true",
    "leader NAME",
    "leader --watch NAME",
    "status NAME",
    "break --token 1 NAME",
    "period show NAME",
    "period reset --until 0 NAME",
];

/// Runs `command` on the store at `url`, and returns its exit code and what it has reported.
fn outcome(url: &str, command: &str, name: &str) -> (i32, String) {
    let words = command.split(' ').map(|word| if word == "NAME" { name } else { word });
    let home = Home::new();
    let mut running = Running::of(home.tenure(words).env("TENURE_STORE", url));

    let said = running.rest_of_stderr().join("\n");
    (running.code(), said)
}

/// Checks that every subcommand refuses `name` for `cause`, unless the store lacks that subcommand.
fn assert_refused(url: &str, name: &str, cause: &str) {
    let mut refusals = 0;
    for command in COMMANDS {
        let (code, said) = outcome(url, command, name);
        assert_eq!(code, USAGE, "{url}: {command}: {said}");
        assert!(!said.contains("still waiting"), "{url}: {command}: {said}");
        refusals += usize::from(said.contains(cause));
    }
    assert!(refusals >= COMMANDS.len() - 4, "{url}: {refusals} messages name the cause");
}

#[test]
fn redis_refuses_the_names_of_tenures_own_keys() {
    let is_redis = |name: &str| ["redis", "redlock"].iter().any(|word| name.starts_with(word));
    let entries: Vec<_> = STORES.iter().filter(|entry| is_redis(entry.name)).collect();
    assert!(entries.len() >= 4);

    for entry in entries {
        let deployment = entry.start().unwrap();
        assert_refused(&deployment.url(), "__tenure:x", "are reserved");
    }
}

#[test]
fn sql_servers_take_those_names_but_none_above_4096_bytes() {
    let is_sql = |name: &str| ["postgres", "mysql"].iter().any(|word| name.starts_with(word));
    let entries =
        STORES.iter().filter(|entry| is_sql(entry.name) && !entry.name.contains("pgbouncer"));
    let entries: Vec<_> = entries.collect();
    assert!(entries.len() >= 4);

    let longest = "x".repeat(4_096);
    let too_long = format!("{longest}x");
    for entry in entries {
        let deployment = entry.start().unwrap();
        let url = deployment.url();
        assert!(Home::new().output(["store", "init", &url]).status.success());

        for name in ["__tenure:x", &longest] {
            let (code, said) = outcome(&url, "run NAME -- true", name);
            assert_eq!(code, 0, "{url}: {said}");
        }
        assert_refused(&url, &too_long, "at most 4096 bytes");

        // A slot's name is longer than the lock's, and a resource has the same limit.
        for (command, name) in [
            ("run --limit 3 --slots-only NAME -- true", &longest),
            ("run --once-per 1h NAME -- true", &longest),
            ("fence install NAME 1", &too_long),
            ("fence admit NAME 1", &too_long),
        ] {
            let (code, said) = outcome(&url, command, name);
            assert_eq!(code, USAGE, "{url}: {command}: {said}");
            assert!(!said.contains("still waiting"), "{url}: {command}: {said}");
        }
    }
}
