//! The checks that every store must pass.

use crate::support::{Home, exit, leaks, stderr, stdout};

/// Whether the store offers fences.
#[derive(PartialEq)]
pub(crate) enum Fence {
    Supported,
    Unsupported,
}

/// Checks that `run`, `status`, `doctor` and `fence` work on the store at `url`.
pub(crate) fn check_commands(url: &str, fence: Fence) {
    let home = Home::new();

    // Each run gets a higher token than the one before.
    let ran =
        home.output(["run", "--store", url, "a lock", "--", "sh", "-c", "echo $TENURE_TOKEN"]);
    assert_eq!(ran.status.code(), Some(0), "{url}: {}", stderr(&ran));
    let first: u64 = stdout(&ran).trim().parse().unwrap();

    let mut holder = home.start([
        "run",
        "--store",
        url,
        "a lock",
        "--",
        "sh",
        "-c",
        "echo $TENURE_TOKEN; sleep 1000",
    ]);
    let second: u64 = holder.line().parse().unwrap();
    assert!(second > first, "{second} after {first}");

    // While the second run holds the lock, `run` and `status` find it busy.
    let busy = home.output(["run", "--store", url, "--no-wait", "a lock", "--", "true"]);
    assert_eq!(busy.status.code(), Some(exit::BUSY), "{url}: {}", stderr(&busy));
    let status = home.output(["status", "--store", url, "a lock"]);
    assert_eq!(status.status.code(), Some(exit::BUSY), "{url}: {}", stderr(&status));
    drop(holder);

    hides_passwords(url);

    // `doctor` shows the scope and each guarantee.
    let doctor = home.output(["doctor", url]);
    assert_eq!(doctor.status.code(), Some(0), "{url}: {}", stderr(&doctor));
    for word in ["scope:", "fencing:", "expiry:", "failover:", "fairness:"] {
        assert!(stdout(&doctor).contains(word), "{}", stdout(&doctor));
    }

    // Two stores of one server may share their fences, so the URL's scheme names the resource.
    let resource = url.split(':').next().unwrap();
    let run_fence =
        |verb: &str, token: &str| home.output(["fence", verb, "--store", url, resource, token]);
    if fence == Fence::Unsupported {
        assert_eq!(run_fence("admit", "33").status.code(), Some(exit::USAGE));
        return;
    }

    // Token 33 is admitted until 34 is installed. Zero is never a valid token.
    assert_eq!(
        run_fence("admit", "33").status.code(),
        Some(0),
        "{}",
        stderr(&run_fence("admit", "33"))
    );
    assert_eq!(run_fence("install", "34").status.code(), Some(0));
    let stale = run_fence("admit", "33");
    assert_eq!((stale.status.code(), stdout(&stale)), (Some(exit::STALE), String::new()));
    assert!(stderr(&stale).contains("stale token 33: 34 is installed"), "{}", stderr(&stale));
    assert_eq!(run_fence("install", "33").status.code(), Some(exit::STALE));
    assert_eq!(run_fence("admit", "0").status.code(), Some(exit::USAGE));
}

/// Checks that a run is refused until `tenure store init` has created the tables, and that `init`
/// can be repeated.
pub(crate) fn check_init(url: &str) {
    let home = Home::new();
    let ran = home.output(["run", "--store", url, "a lock", "--", "true"]);
    assert!(
        matches!(ran.status.code(), Some(exit::USAGE | exit::UNAVAILABLE)),
        "{url}: {}",
        stderr(&ran)
    );
    assert!(stderr(&ran).contains("tenure store init"), "{}", stderr(&ran));
    for _ in 0..2 {
        let init = home.output(["store", "init", url]);
        assert_eq!(init.status.code(), Some(0), "{url}: {}", stderr(&init));
        assert!(stdout(&init).starts_with("scope:"), "{url}: {}", stderr(&init));
    }
}

/// Sends wrong passwords to the server at `url`. A server without logins may accept them.
fn hides_passwords(url: &str) {
    let (scheme, rest) = url.split_once("://").unwrap();
    let host_and_path = rest.rsplit('@').next().unwrap();
    let home = Home::new();
    // Each URL is tried with a third of the passwords.
    for (index, password) in leaks::passwords().iter().skip(url.len() % 3).step_by(3).enumerate() {
        let url = format!("{scheme}://u!:{password}@{host_and_path}");
        // Skip the first two commands, `run` and `elect`, which may wait. They report a failed
        // login in the same way as the others.
        let commands = leaks::with_store(&url);
        leaks::run(&home, &commands[2 + index % (commands.len() - 2)], None);
    }
}
