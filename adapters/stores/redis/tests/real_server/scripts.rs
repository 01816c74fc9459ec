//! Each Lua script alone, against the cases in `scripts/`. These tests kill the scripts' mutants.
//!
//! A case is a paragraph, and starts with an empty database. Each line is one of:
//!
//! - a Redis command, or `deny COMMAND…` to forbid commands to the scripts;
//! - a script in lower case, its keys, a comma and its arguments;
//! - `pcall` or `call` and a command, which runs with the substitutes for disabled commands;
//! - `subscribe` and a channel, which has a subscriber until the end of the case;
//! - `messages`, which returns what was published since the last time.
//!
//! After `=>` follows the expected reply, in which `A..B` is a range of numbers and `-CODE` an
//! error. `$a` is a nonce of 32 `a`, and `%1` a client ID of 16 `1`. `·` is a space in an argument.
//! `$port` is the server's own port, `$run` its `run_id`, and `$short` the first 16 digits of that.

use std::fs;

use redis::{Cmd, Connection, PubSub, Value};
use tenure_dialects::redis::{ErrorReply, Script, fallback::SUBSTITUTES};

use crate::support::Server;

macro_rules! scripts {
    ($($name:ident: $script:ident),+) => {
        const SCRIPTS: &[(&str, Script)] = &[$((stringify!($name), Script::$script)),+];
        $(#[test] fn $name() { run_cases(stringify!($name)); })+
    };
}

scripts!(
    acquire: ACQUIRE, renew: RENEW, renew_many: RENEW_MANY, release: RELEASE, queue: QUEUE,
    inspect: INSPECT, install: INSTALL, write: WRITE, proclaim: PROCLAIM, look: LOOK, lock: LOCK,
    raise: RAISE, census: CENSUS, form: FORM, seat: SEAT, unseat: UNSEAT, shared: SHARED, read: READ,
    admin: ADMIN, reset: RESET, ticket: TICKET, permit: PERMIT, batch: BATCH, waiter: WAITER,
    restart: RESTART
);

#[test]
fn substitutes() {
    run_cases("substitutes");
}

/// Runs the cases in `scripts/{name}.txt`.
fn run_cases(name: &str) {
    let path = format!("{}/tests/real_server/scripts/{name}.txt", env!("CARGO_MANIFEST_DIR"));
    let mut cases = fs::read_to_string(path).unwrap();
    // Expand the placeholders for nonces and client IDs.
    for digit in ["a", "b", "c", "d", "1", "2"] {
        cases = cases.replace(&format!("${digit}"), &digit.repeat(32));
        cases = cases.replace(&format!("%{digit}"), &digit.repeat(16));
    }
    let server = Server::start(&[]);
    cases = cases.replace("$port", &server.port().to_string());

    let open = || redis::Client::open(server.url()).unwrap().get_connection().unwrap();
    let mut admin = open();
    let info = send(&mut admin, ["INFO", "server"]);
    let run = info.lines().find_map(|line| line.strip_prefix("run_id:")).unwrap();
    cases = cases.replace("$run", run).replace("$short", &run[..16]);
    let mut user = open();
    let mut subscriber = open();
    let mut waiter = open();
    send(&mut admin, "ACL SETUSER app on nopass ~* &* +@all".split(' '));
    send(&mut user, ["AUTH", "app", "any"]);
    let mut subscriber = subscriber.as_pubsub();
    subscriber.psubscribe("*").unwrap();

    for case in cases.split("\n\n") {
        send(&mut admin, ["FLUSHALL"]);
        send(&mut admin, ["ACL", "SETUSER", "app", "+@all"]);
        take_messages(&mut admin, &mut subscriber);
        let mut waiter = waiter.as_pubsub();

        for line in case.lines().filter(|line| !line.starts_with('#')) {
            let (command, expected) = match line.split_once(" =>") {
                Some((command, expected)) => (command, Some(expected)),
                None => (line, None),
            };
            let words: Vec<_> = command.split(' ').map(|word| word.replace('·', " ")).collect();
            let words: Vec<_> = words.iter().map(String::as_str).collect();
            let reply = match words[0] {
                "messages" => take_messages(&mut admin, &mut subscriber),
                "subscribe" => waiter.subscribe(words[1]).map(|()| String::new()).unwrap(),
                _ => run_command(&mut admin, &mut user, &words),
            };

            let is_expected = match expected {
                Some(expected) => matches(expected, &reply),
                None => !reply.starts_with('-'),
            };
            assert!(is_expected, "got `{reply}` for `{line}` in:\n{case}");
        }
    }
}

/// Runs a script as `user`, or any other command as `admin`, and returns the reply.
fn run_command(admin: &mut Connection, user: &mut Connection, words: &[&str]) -> String {
    let args = words[1..].iter().copied();
    match words[0] {
        "deny" => {
            let rules: Vec<_> = args.map(|name| format!("-{name}")).collect();
            let rules = rules.iter().map(String::as_str);
            send(admin, ["ACL", "SETUSER", "app"].into_iter().chain(rules))
        }
        function @ ("pcall" | "call") => {
            let source = format!("{SUBSTITUTES}return {{redis.{function}(unpack(ARGV))}}");
            send(user, ["EVAL", &source, "0"].into_iter().chain(args))
        }
        first => match SCRIPTS.iter().find(|(name, _)| *name == first) {
            Some((_, script)) => {
                let key_count = args.clone().take_while(|word| *word != ",").count().to_string();
                let args = args.filter(|word| *word != ",");
                send(user, ["EVAL", script.source, &key_count].into_iter().chain(args))
            }
            None => send(admin, words.iter().copied()),
        },
    }
}

/// Returns the messages published since the last call, each as `channel=payload`.
fn take_messages(admin: &mut Connection, subscriber: &mut PubSub<'_>) -> String {
    // This marker arrives after all earlier messages.
    send(admin, ["PUBLISH", "end", ""]);
    let mut messages = Vec::new();
    loop {
        let message = subscriber.get_message().unwrap();
        let channel = message.get_channel_name();
        if channel == "end" {
            return messages.join(" ");
        }
        messages.push(format!("{channel}={}", message.get_payload_bytes().escape_ascii()));
    }
}

fn send<'a>(connection: &mut Connection, words: impl IntoIterator<Item = &'a str>) -> String {
    let mut command = Cmd::new();
    for word in words {
        command.arg(word);
    }
    show(&redis::ConnectionLike::req_command(connection, &command).unwrap())
}

/// Formats a reply in the notation of the cases.
fn show(value: &Value) -> String {
    if let Value::ServerError(error) = value {
        let line = format!("{} {}", error.code(), error.details().unwrap_or_default());
        assert!(!line.contains("Error compiling script"), "{line}");
        let code = ErrorReply::read(line.as_bytes()).code();
        let raised = if line.contains("user_script") { " raised" } else { "" };
        format!("-{}{raised}", if code.is_empty() { "?" } else { code })
    } else if let Value::Array(items) = value {
        items.iter().map(show).collect::<Vec<_>>().join(" ")
    } else {
        let text: Option<String> = redis::from_redis_value_ref(value).unwrap();
        text.unwrap_or_else(|| "nil".to_owned())
    }
}

/// Compares a reply with the expected one word by word. `A..B` matches a number in that range.
fn matches(expected: &str, reply: &str) -> bool {
    let word_matches = |(expected, word): (&str, &str)| match expected.split_once("..") {
        Some((low, high)) => {
            let range = low.parse::<u64>().unwrap()..=high.parse().unwrap();
            word.parse().is_ok_and(|number| range.contains(&number))
        }
        None => expected == word,
    };
    let expected = expected.split_whitespace();
    let reply = reply.split_whitespace();
    expected.clone().count() == reply.clone().count() && expected.zip(reply).all(word_matches)
}

/// The script runs with a fixed `PTTL`, because a real one this short would depend on the machine's
/// speed.
#[test]
fn the_first_waiter_polls_when_the_lock_expires() {
    let server = Server::start(&[]);
    let mut connection = redis::Client::open(server.url()).unwrap().get_connection().unwrap();
    let source = format!(
        "local call = redis.call
         local redis = {{pcall = redis.pcall, call = function(name, key, ...)
             if name == 'PTTL' and key == 'L' then return 100 end
             return call(name, key, ...)
         end}}\n{}",
        Script::QUEUE.source
    );
    send(&mut connection, ["SET", "L", "foreign"]);
    for (digit, expected) in [("a", "queued 101"), ("b", "queued 1000")] {
        let nonce = digit.repeat(32);
        let client = digit.repeat(16);
        let script = ["EVAL", &source, "3", "L", "__tenure:1:token", "Q"];
        let args = ["enqueue", &nonce, &client, "30000"];
        assert_eq!(send(&mut connection, script.into_iter().chain(args)), expected);
    }
}
