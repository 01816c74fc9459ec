//! No part of a password reaches any output or file, wherever it is typed.

use std::thread;

use crate::support::{Home, SCHEMES, exit, leaks, stderr, stdout};

/// Each password is tried in every connection string, and with a third of the schemes. Nothing
/// listens on port 1, so each command fails.
///
/// Each password has its own thread, because some clients keep trying a closed port for seconds.
#[test]
fn a_password_in_the_store_url_is_never_shown() {
    // `round` is the password's index. It varies the schemes, the URL's form and the subcommand.
    let check = |round: usize, password: &str| {
        let home = Home::new();
        let schemes = SCHEMES.into_iter().chain(["redis+sentinel", "file", "nats"]).enumerate();
        let urls = schemes.skip(round % 3).step_by(3).map(|(index, scheme)| {
            let path = if scheme.starts_with("red") { "0" } else { "app/locks" };
            // The user `u!` is no valid host name, so it is never looked up if it is mistaken for
            // one.
            match (index + round) % 5 {
                0 => format!("{scheme}://:{password}@127.0.0.1:1/{path}"),
                1 => format!("{scheme}://127.0.0.1:1/{path}?password={password}"),
                _ => format!("{scheme}://u!:{password}@127.0.0.1:1/{path}"),
            }
        });
        let strings = [
            format!("host=127.0.0.1 port=1 password={password} dbname=app"),
            format!("Server=127.0.0.1,1;User Id=sa;Password={password};Database=app"),
            format!("app:{password}@tcp(127.0.0.1:1)/app"),
            format!("127.0.0.1:1,password={password},ssl=False"),
            format!("BlobEndpoint=http://127.0.0.1:1/a;AccountKey={password};Container=locks"),
        ];

        // Pass each address to one subcommand as an argument, or sometimes in `TENURE_STORE`.
        for (index, url) in urls.chain(strings).enumerate() {
            let commands = leaks::with_store(&url);
            let output = match commands.get((index + round) % (commands.len() + 2)) {
                Some(arguments) => leaks::run(&home, arguments, None),
                None => leaks::run(&home, &["status", "n"], Some(("TENURE_STORE", &url))),
            };
            assert!(
                matches!(output.status.code(), Some(exit::USAGE | exit::UNAVAILABLE)),
                "{url}: {}",
                stderr(&output)
            );
        }
    };
    thread::scope(|scope| {
        for (round, password) in leaks::passwords().into_iter().enumerate() {
            scope.spawn(move || check(round, &password));
        }
    });
}

#[test]
fn a_secret_in_the_wrong_place_is_refused_and_never_shown() {
    let home = Home::new();
    let schemes = SCHEMES.iter().chain(&["https", "amqp", "jdbc:postgresql", "REDIS"]).cycle();
    for (round, (password, scheme)) in leaks::passwords().iter().zip(schemes).enumerate() {
        let others = [
            format!("host=127.0.0.1 password={password}"),
            format!("Server=127.0.0.1;User Id=sa;Pwd = {password};"),
            format!("AccountName=a;AccountKey={password}"),
            format!("app:{password}@tcp(127.0.0.1:1)/app"),
            format!("app:{password}@(127.0.0.1:1)/app"),
            format!("127.0.0.1:1,password={password}"),
            format!("jdbc:sqlserver://127.0.0.1:1;password={{{password}}}"),
            format!("https://127.0.0.1:1/locks?sv=1&sig={password}"),
            format!("\"redis://{password}@127.0.0.1:1\""),
        ];
        let url = format!("{scheme}://u!:{password}@127.0.0.1:1");
        for text in [&url, &others[round % others.len()]] {
            let joined = ["--ttl=", "--", "-w", "--json="].map(|flag| format!("{flag}{text}"));
            let misplaced: [&[&str]; 21] = [
                &[text],
                &["run", "--json", text, "--", "env"],
                &["run", "n", "--", text],
                &["run", "n", text, "--", "env"],
                &["run", "--store-file", text, "n", "--", "env"],
                &["run", "--grace", text, "n", "--", "env"],
                &["run", "-E", text, "n", "--", "env"],
                &["run", &joined[0], "n", "--", "env"],
                &["run", &joined[1], "n", "--", "env"],
                &["run", &joined[2], "n", "--", "env"],
                &["run", &joined[3], "n", "--", "env"],
                &["elect", text, "--", "env"],
                &["elect", "--value", text, "n", "--", "env"],
                &["leader", text],
                &["status", "--json", text],
                &["fence", "install", "--store-file", "locks", text, "1"],
                &["fence", "admit", "r", text],
                &["store", text],
                &["man", text],
                &["help", text],
                &["completions", text],
            ];

            // Each round tries a fifth of the places, and always the place of the lock's name.
            for arguments in misplaced.iter().skip(round % 5).step_by(5).chain(&misplaced[1..2]) {
                let output = leaks::run(&home, arguments, None);
                assert_eq!(
                    output.status.code(),
                    Some(exit::USAGE),
                    "{arguments:?}: {}",
                    stderr(&output)
                );
            }
            let last = ["r", "--help"][round % 2];
            leaks::run(&home, &["fence", "admit", last], Some(("TENURE_TOKEN", text)));
        }
    }
}

#[test]
fn a_store_url_in_the_wrong_place_is_refused_with_advice() {
    let home = Home::new();
    let url = "redis://127.0.0.1:1";
    for arguments in [
        ["run", url, "--", "true"].as_slice(),
        &["run", "n", "--", url],
        &["run", "--store-file", url, "n", "--", "true"],
        &["status", "file:///tmp/locks"],
        &["fence", "admit", url, "1"],
    ] {
        let output = leaks::run(&home, arguments, None);
        assert_eq!(output.status.code(), Some(exit::USAGE), "{arguments:?}");
        assert!(stderr(&output).contains("with --store or in TENURE_STORE"), "{arguments:?}");
    }
}

#[test]
fn names_values_and_arguments_without_credentials_work() {
    let home = Home::new();
    let url = "postgres://app:pw@127.0.0.1:1/app";
    for name in [
        "https://example.org/page?key=1",
        "https://example.org:8443/@user",
        "s3://bucket/a@b",
        "ssh://git@example.org/repo",
        "cache:key=42",
        "reset-password=alice",
        "job:1@example.org",
        "redis:user:alice@example.org",
        "http://node1:8080/u/@me",
        "git://git@example.org/repo",
    ] {
        let script = "echo \"$TENURE_NAME\" $0";
        let value = "redis://127.0.0.1:1";
        let elect = ["elect", &home.named_store(), "--value", value, name];
        let output = home.output(elect.into_iter().chain(["--", "sh", "-c", script, url]));
        assert_eq!(stdout(&output), format!("{name} {url}\n"), "{}", stderr(&output));
    }
}

#[test]
fn a_mistyped_url_in_the_place_of_the_name_is_refused_and_never_shown() {
    let home = Home::new();
    for name in ["redis:/:S3CRET@h", ":S3CRET@127.0.0.1:1", "https://example.org/x?token=S3CRET"] {
        let output = leaks::run(&home, &["leader", name], None);
        assert_eq!(output.status.code(), Some(exit::USAGE), "{name}");
        assert!(!stderr(&output).contains("S3CRET"), "{}", stderr(&output));
    }
}
