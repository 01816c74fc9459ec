//! When the self-check's warnings are shown.

use crate::{
    redis_server::Server,
    support::{Home, objects, stderr},
    terminal::on_a_terminal,
};

/// An eviction policy that can delete a held lock. Without a memory limit, the self-check only warns.
const POLICY: &str = "volatile-lru";

/// Commands that connect to the store in `TENURE_STORE`.
const COMMANDS: [&str; 9] = [
    "run n true",
    "elect n true",
    "status n",
    "list",
    "leader n",
    "break n --token 1",
    "fence install orders 1",
    "period show n",
    "store prune --all-clients-upgraded",
];

fn evicting_server() -> Server {
    Server::start(&["--maxmemory-policy", POLICY])
}

/// Returns the standard error of a shell line that has no terminal.
fn stderr_of(server: &Server, line: &str) -> String {
    stderr(&Home::new().shell(line).env("TENURE_STORE", server.url()).output().unwrap())
}

#[test]
fn without_a_terminal_only_init_and_verbose_commands_warn() {
    let server = evicting_server();
    let count = |line: &str| stderr_of(&server, line).matches(POLICY).count();
    assert_eq!(stderr_of(&server, "tenure run n true"), "");
    for command in COMMANDS {
        assert_eq!(count(&format!("tenure {command}")), 0, "{command}");
        assert_eq!(count(&format!("tenure -v {command}")), 1, "{command}");
    }
    assert_eq!(count("tenure acquire --ttl 1h n | tenure -v release"), 1);
    assert_eq!(count("tenure store init"), 1);
    assert_eq!(count("tenure -v store init"), 1);
}

#[test]
fn on_a_terminal_each_command_warns_once_unless_it_is_quiet_or_prints_json() {
    let home = Home::new();
    let server = evicting_server();
    let count = |command: &str| {
        let line = format!("TENURE_STORE={} $TENURE {command}", server.url());
        on_a_terminal(&home, &line).rest().concat().matches(POLICY).count()
    };
    for command in COMMANDS.into_iter().chain(["-v run n true", "-v doctor", "store init"]) {
        assert_eq!(count(command), 1, "{command}");
    }
    assert_eq!(count("run -q n true"), 0);
    assert_eq!(count("status --json n"), 0);
}

#[test]
fn with_json_a_warning_is_one_event() {
    let server = evicting_server();
    for command in ["run --json n true", "run -v --json n true", "acquire --json --ttl 1h n"] {
        let mut events = objects(&stderr_of(&server, &format!("tenure {command}")));
        events.retain(|event| event.to_string().contains(POLICY));
        let [event] = &events[..] else { panic!("{command}: {events:?}") };
        assert_eq!(event["event"], "warning");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn the_default_store_warns_only_on_request() {
    let home = Home { folder: tempfile::tempdir_in("/dev/shm").unwrap() };
    let shown = |line| on_a_terminal(&home, line).rest().concat();
    assert_eq!(shown("$TENURE run n true"), "");
    assert!(shown("$TENURE run -v n true").contains("is in memory"));
}
