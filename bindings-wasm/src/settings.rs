//! The self-check: asks a store for its settings, and lists the dialect's concerns.

use core::fmt::{self, Display};

use tenure_dialects::{
    azure_blob::{self, settings as azure},
    etcd::settings as etcd,
    redis::{Trouble, resp, settings as redis},
};

use crate::{
    conversation::{Heard, failed, result, send, story},
    exchange::Text,
};

/// The first character of a concern's line: a warning, a refusal, or a refusal that a failover
/// can end.
const WARNING: char = 'w';
const UNSAFE: char = 'u';
const REPLICA: char = 'r';

/// Redis over HTTP.
#[unsafe(no_mangle)]
extern "C" fn redis_rest_settings(length: usize) -> usize {
    redis(length, |query| send(&"", &query.rest_body()), redis::Settings::read_rest)
}

/// Redis over TCP.
#[unsafe(no_mangle)]
extern "C" fn redis_resp_settings(length: usize) -> usize {
    let ask = |query: redis::Query| {
        let mut buffer = [0; 128];
        let command = resp::encode(query.args().iter(), &mut buffer).unwrap_or_default();
        send(&"", &str::from_utf8(command).unwrap_or_default())
    };
    redis(length, ask, |settings, query, reply| match resp::decode(reply) {
        Ok(Some((value, _))) => settings.read(query, value),
        Ok(None) | Err(_) => Err(Trouble::Garbled),
    })
}

fn redis(
    length: usize,
    ask: fn(redis::Query) -> usize,
    read: fn(&mut redis::Settings, redis::Query, &[u8]) -> Result<(), Trouble>,
) -> usize {
    let ((), mut heard) = story(length);
    let mut settings = redis::Settings::default();
    for &query in redis::QUERIES {
        match heard.next() {
            None => return ask(query),
            Some(Heard::Nothing(failure)) => return failed(failure, &""),
            Some(Heard::Answer(reply)) => {
                if let Err(trouble) = read(&mut settings, query, reply) {
                    return failed(trouble.failure(), &trouble);
                }
            }
        }
    }
    let line = |concern: redis::Concern| {
        let is_replica = concern == redis::Concern::Replica;
        (if is_replica { REPLICA } else { level(concern.is_unsafe()) }, concern.text())
    };
    result(Text(Lines(|| settings.concerns().map(line))))
}

/// The JSON gateway of etcd.
#[unsafe(no_mangle)]
extern "C" fn etcd_settings(length: usize) -> usize {
    let ((), mut heard) = story(length);
    let mut settings = etcd::Settings::default();
    for query in etcd::Query::ALL {
        if !settings.needs(query) {
            continue;
        }
        match heard.next() {
            None => return send(&query.path(), &query.body()),
            Some(Heard::Nothing(failure)) => return failed(failure, &""),
            Some(Heard::Answer(body)) => settings.read(query, body),
        }
    }
    result(Text(Lines(|| settings.concerns().map(|one| (level(one.is_unsafe()), one.text())))))
}

/// Azure Blob Storage. The argument says whether the URL is a container's, which can be probed.
#[unsafe(no_mangle)]
extern "C" fn azure_settings(length: usize) -> usize {
    let (is_container, mut heard): (bool, _) = story(length);
    let mut settings = azure::Settings::default();
    let response = |head| azure_blob::Answer::read(str::from_utf8(head).unwrap_or_default());
    for operation in azure::PROBE_REQUESTS.into_iter().filter(|_| is_container) {
        match heard.next() {
            None => return send(&azure::PROBE_BLOB, &operation),
            Some(Heard::Nothing(failure)) => return failed(failure, &""),
            // The last response replaces the earlier one.
            Some(Heard::Answer(head)) => settings.read_probe(response(head)),
        }
    }
    match heard.next() {
        None => return send(&"", &azure::ACCOUNT_REQUEST),
        // A browser may block this request, which can only reveal warnings.
        Some(Heard::Nothing(_)) => {}
        Some(Heard::Answer(head)) => settings.read_account(response(head)),
    }
    result(Text(Lines(|| settings.concerns().map(|one| (level(one.is_unsafe()), one.text())))))
}

const fn level(is_unsafe: bool) -> char {
    if is_unsafe { UNSAFE } else { WARNING }
}

/// Displays one line for each concern.
struct Lines<F>(F);

impl<F: Fn() -> I, I: Iterator<Item = (char, &'static str)>> Display for Lines<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0().try_for_each(|(level, text)| writeln!(f, "{level}{text}"))
    }
}
