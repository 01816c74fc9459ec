//! What the check observes of a process: the lines that it prints, and its traffic with Redis.

/// Milliseconds. A point in time counts from the start of the scenario.
pub(crate) type Millis = u64;

/// Numbers the processes of a scenario from 1. A restarted copy gets a new number.
pub(crate) type ProcessId = usize;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verb {
    Acquire,
    Renew,
    Release,
}

/// A request for one lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Request {
    pub(crate) verb: Verb,
    pub(crate) name: String,
    pub(crate) nonce: String,
    pub(crate) ttl: Option<Millis>,
    /// When the check read it. The program sent it no later.
    pub(crate) seen: Millis,
}

/// Something that a process did or received. All text in an event is [`escaped`], and a `usize` is
/// the number of a connection.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// The program printed `step NAME TOKEN` for one step of its work, no earlier than
    /// `not_before`.
    Step {
        name: String,
        token: u64,
        not_before: Millis,
    },
    /// The program printed `stop NAME TOKEN`, to say that it has ended its work under this grant.
    Stop {
        name: String,
        token: u64,
    },
    /// A line that starts like a step, but is not one.
    Malformed(String),
    /// Any other line.
    Output(String),
    Connected(usize),
    Disconnected(usize),
    Sent {
        connection: usize,
        request: Request,
    },
    /// A reply is about to be delivered.
    Replied {
        connection: usize,
        request: Request,
        reply: String,
    },
    /// The program began a handshake on a connection with an outstanding reply.
    Desynchronised(usize),
    Exited(String),
}

impl Event {
    /// Parses an escaped line of standard output.
    pub(crate) fn of_line(line: String, not_before: Millis) -> Self {
        let words: Vec<_> = line.split_whitespace().collect();
        match (&*words, words.last().and_then(|token| token.parse().ok())) {
            (&["step", name, _], Some(token)) => {
                Self::Step { name: name.into(), token, not_before }
            }
            (&["stop", name, _], Some(token)) => Self::Stop { name: name.into(), token },
            (["step", ..], _) => Self::Malformed(line),
            _ => Self::Output(line),
        }
    }
}

/// Returns the start of `bytes` as text that is safe to print on a terminal.
pub(crate) fn escaped(bytes: &[u8]) -> String {
    let mut text = String::new();
    for character in String::from_utf8_lossy(bytes.trim_ascii_end()).chars().take(300) {
        match character {
            '\t' => text.push(' '),
            ' '..='~' => text.push(character),
            _ => text.extend(character.escape_debug()),
        }
    }
    text
}
