//! Each Lua script alone, against the cases in `scripts/`. They are what kills the scripts' mutants.
//!
//! A case is a paragraph, and starts with an empty database. Each line is one of:
//!
//! - a Redis command, or `deny COMMAND…` to forbid commands to the scripts;
//! - a script in lower case, its keys, a comma and its arguments;
//! - `pcall` or `call` and a command, which runs with the substitutes for disabled commands;
//! - `subscribe` and a channel, which has a subscriber until the end of the case;
//! - `messages`, which returns what was published since the last time.
//!
//! After `=>` follows the expected reply, in which `A..B` is a range of numbers and `-CODE` an error.
//! `$a` is a nonce of 32 `a`, and `%1` a client ID of 16 `1`. `·` is a space in an argument.
//! `$port` is the server's own port.

use std::fs;

use redis::{Cmd, Connection, Value};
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
    admin: ADMIN, reset: RESET, ticket: TICKET, permit: PERMIT, batch: BATCH, waiter: WAITER
);

#[test]
fn substitutes() {
    run_cases("substitutes");
}

fn run_cases(name: &str) {
    let path = format!("{}/tests/real_server/scripts/{name}.txt", env!("CARGO_MANIFEST_DIR"));
    let mut cases = fs::read_to_string(path).unwrap();
    for digit in ["a", "b", "c", "d", "1", "2"] {
        cases = cases.replace(&format!("${digit}"), &digit.repeat(32));
        cases = cases.replace(&format!("%{digit}"), &digit.repeat(16));
    }
    let server = Server::start(&[]);
    cases = cases.replace("$port", &server.port().to_string());
    let open = || redis::Client::open(server.url()).unwrap().get_connection().unwrap();
    let (mut admin, mut user, mut subscriber, mut waiter) = (open(), open(), open(), open());
    send(&mut admin, "ACL SETUSER app on nopass ~* &* +@all".split(' '));
    send(&mut user, ["AUTH", "app", "any"]);
    let mut subscriber = subscriber.as_pubsub();
    subscriber.psubscribe("*").unwrap();
    let mut messages = |admin: &mut Connection| {
        send(admin, ["PUBLISH", "end", ""]);
        let next =
            || Some(subscriber.get_message().unwrap()).filter(|m| m.get_channel_name() != "end");
        let text = |m: redis::Msg| {
            format!("{}={}", m.get_channel_name(), m.get_payload_bytes().escape_ascii())
        };
        std::iter::from_fn(next).map(text).collect::<Vec<_>>().join(" ")
    };

    for case in cases.split("\n\n") {
        send(&mut admin, ["FLUSHALL"]);
        send(&mut admin, ["ACL", "SETUSER", "app", "+@all"]);
        messages(&mut admin);
        let mut waiter = waiter.as_pubsub();
        for line in case.lines().filter(|line| !line.starts_with('#')) {
            let (command, expected) =
                line.split_once(" =>").map_or((line, None), |(c, e)| (c, Some(e)));
            let words: Vec<_> = command.split(' ').map(|word| word.replace('·', " ")).collect();
            let words: Vec<_> = words.iter().map(String::as_str).collect();
            let reply = match words[0] {
                "messages" => messages(&mut admin),
                "subscribe" => waiter.subscribe(words[1]).map(|()| String::new()).unwrap(),
                "deny" => {
                    let rules: Vec<_> = words[1..].iter().map(|name| format!("-{name}")).collect();
                    let rules = rules.iter().map(String::as_str);
                    send(&mut admin, ["ACL", "SETUSER", "app"].into_iter().chain(rules))
                }
                how @ ("pcall" | "call") => {
                    let source = format!("{SUBSTITUTES}return {{redis.{how}(unpack(ARGV))}}");
                    send(
                        &mut user,
                        ["EVAL", &source, "0"].into_iter().chain(words[1..].iter().copied()),
                    )
                }
                first => match SCRIPTS.iter().find(|(name, _)| *name == first) {
                    Some((_, script)) => {
                        let keys =
                            words[1..].iter().take_while(|word| **word != ",").count().to_string();
                        let args = words[1..].iter().copied().filter(|word| *word != ",");
                        send(&mut user, ["EVAL", script.source, &keys].into_iter().chain(args))
                    }
                    None => send(&mut admin, words),
                },
            };
            let ok = expected
                .map_or_else(|| !reply.starts_with('-'), |expected| matches(expected, &reply));
            assert!(ok, "got `{reply}` for `{line}` in:\n{case}");
        }
    }
}

fn send<'a>(connection: &mut Connection, words: impl IntoIterator<Item = &'a str>) -> String {
    let mut command = Cmd::new();
    for word in words {
        command.arg(word);
    }
    show(&redis::ConnectionLike::req_command(connection, &command).unwrap())
}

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

fn matches(expected: &str, reply: &str) -> bool {
    let word_matches = |(expected, word): (&str, &str)| match expected.split_once("..") {
        Some((low, high)) => {
            let range = low.parse::<u64>().unwrap()..=high.parse().unwrap();
            word.parse().is_ok_and(|number| range.contains(&number))
        }
        None => expected == word,
    };
    let (expected, reply) = (expected.split_whitespace(), reply.split_whitespace());
    expected.clone().count() == reply.clone().count() && expected.zip(reply).all(word_matches)
}

/// The script runs with a fixed `PTTL`, because a real one this short would depend on the machine's speed.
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
        let (nonce, client) = (digit.repeat(32), digit.repeat(16));
        let script = ["EVAL", &source, "3", "L", "__tenure:1:token", "Q"];
        let args = ["enqueue", &nonce, &client, "30000"];
        assert_eq!(send(&mut connection, script.into_iter().chain(args)), expected);
    }
}
