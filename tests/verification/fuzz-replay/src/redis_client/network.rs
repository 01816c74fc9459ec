//! Simulates a client's sockets, and a Redis server whose replies and pushed messages arrive split,
//! late or garbled.

use std::time::Duration;

use tenure_core::{Instant, Nonce};
use tenure_dialects::redis::{
    Script,
    client::{Action, Error},
    resp::{self, Value},
};

use crate::source::Source;

pub(super) const PASSWORD: &str = "open-sesame";
pub(super) const TTL: Duration = Duration::from_secs(12);

/// The simulated sockets and the server behind them.
#[derive(Default)]
pub(super) struct Network {
    /// Every socket opened so far. Connection N is at index N - 1.
    sockets: Vec<Socket>,
    /// Whether the client has yet to close the last socket.
    is_open: bool,
    /// Whether the client has received bytes that the server did not send, which can forge any
    /// reply.
    pub(super) is_garbled: bool,
    /// The nonce of each script that the server has received.
    pub(super) seen: Vec<Nonce>,
    /// The nonce and the expiry of each grant. Its token is its position, from 1.
    pub(super) grants: Vec<(Nonce, Instant)>,
}

/// One connection, with the server's state for it.
#[derive(Default)]
struct Socket {
    is_connected: bool,
    /// The bytes received that do not form a whole command yet.
    command: Vec<u8>,
    /// The bytes that have yet to be delivered to the client.
    reply: Vec<u8>,
    /// How many bytes of `reply` must be delivered to complete the last reply to a command. The
    /// rest are pushed messages.
    awaited: usize,
    /// How many of `AUTH`, `SELECT` and `INFO replication` have succeeded.
    passed: u8,
    /// When acquires may be sent, once the check for a restart has been answered.
    acquires_from: Option<Instant>,
    is_resp3: bool,
    /// The channel that it is subscribed to.
    channel: Option<String>,
    has_refused_unsubscribe: bool,
    /// The lock's key in the last script.
    key: String,
}

impl Socket {
    /// Removes up to `length` pending bytes, for delivery to the client.
    fn take(&mut self, length: usize) -> Delivery {
        self.awaited = self.awaited.saturating_sub(length);
        Delivery::Bytes(self.reply.drain(..self.reply.len().min(length)).collect())
    }

    /// Returns whether `verb` starts the only subscription, or ends it. The channel must be that of the
    /// last script's lock, if this socket has had a script.
    fn may_change(&self, verb: &str, channel: &str) -> bool {
        match &self.channel {
            Some(current) => verb == "UNSUBSCRIBE" && channel == current,
            None => {
                verb == "SUBSCRIBE" && (self.key.is_empty() || channel == channel_of(&self.key))
            }
        }
    }

    /// Publishes a message half of the time, if the socket is subscribed. Some look like replies.
    fn publish(&mut self, source: &mut Source<'_>) {
        if let Some(channel) = &self.channel
            && source.one_in(2)
        {
            let long = "\r\n+granted 999".repeat(40);
            let payload = source.pick(&[&*self.key, "granted 999", "-NOSCRIPT", ">", "", &long]);
            self.reply.extend(push("message", channel, &bulk(payload)).bytes());
        }
    }
}

/// Returns the channel of the lock with this key. The fuzzer's names have no colon.
fn channel_of(key: &str) -> String {
    let (prefix, _) = key.split_once("__tenure:").unwrap_or_default();
    let name = key.rsplit(':').next().unwrap_or(key);
    format!("{prefix}__tenure:1:free:{name}")
}

/// Encodes a RESP bulk string.
fn bulk(text: &str) -> String {
    format!("${}\r\n{text}\r\n", text.len())
}

/// Encodes a RESP3 push message. `payload` must be encoded already.
fn push(kind: &str, channel: &str, payload: &str) -> String {
    format!(">3\r\n{}{}{payload}", bulk(kind), bulk(channel))
}

/// What the client observes on a socket.
pub(super) enum Delivery {
    Connected,
    Bytes(Vec<u8>),
    Closed,
}

impl Network {
    /// Performs and checks any action but an event.
    pub(super) fn perform<E>(
        &mut self,
        action: &Action<'_, E>,
        now: Instant,
        source: &mut Source<'_>,
    ) {
        match *action {
            Action::Connect { connection, by } => {
                self.sockets.push(Socket::default());
                assert!(!self.is_open && by > now && connection as usize == self.sockets.len());
                self.is_open = true;
            }
            Action::Close => assert!(std::mem::take(&mut self.is_open), "a second close"),
            Action::Send(bytes) => self.send(bytes, now, source),
            Action::Error(error) => {
                assert!(self.is_garbled || error != Error::Garbled, "valid bytes were refused");
                let text = error.to_string();
                assert!(!text.contains(PASSWORD) && !text.contains(char::is_control), "{text}");
            }
            Action::Wait(until) => assert!(until.is_none_or(|until| until > now), "a busy loop"),
            Action::Warning(_) | Action::Event(_) => {}
        }
    }

    /// Returns whether the open socket is subscribed, and the server has not refused to end that.
    pub(super) fn awaits_unsubscribe(&self) -> bool {
        let is_subscribed =
            |socket: &Socket| socket.channel.is_some() && !socket.has_refused_unsubscribe;
        self.is_open && self.sockets.last().is_some_and(is_subscribed)
    }

    /// Returns what happens next, and on which socket. An empty source gives no faults.
    pub(super) fn deliver(&mut self, source: &mut Source<'_>) -> Option<(u32, Delivery)> {
        // Sometimes deliver on the previous socket, which the client has closed.
        let is_old = source.one_in(8);
        let index = self.sockets.len().checked_sub(1 + usize::from(is_old))?;
        let socket = &mut self.sockets[index];
        socket.publish(source);

        // Of 32 values, one closes the socket, one delivers garbage, and 11 deliver only a part.
        let delivery = match source.below(32) {
            31 => Delivery::Closed,
            30 => {
                if !is_old {
                    self.is_garbled = true;
                }
                Delivery::Bytes(source.text().to_vec())
            }
            _ if !socket.is_connected => {
                socket.is_connected = true;
                Delivery::Connected
            }
            _ if socket.reply.is_empty() => return None,
            part @ 1..12 => socket.take(part.into()),
            _ => socket.take(usize::MAX),
        };
        Some((u32::try_from(index).ok()? + 1, delivery))
    }

    /// Receives bytes from the client, and executes each command that they complete.
    fn send(&mut self, bytes: &[u8], now: Instant, source: &mut Source<'_>) {
        let socket = self.sockets.last_mut().expect("a connect before a send");
        assert!(self.is_open && socket.is_connected && (1..=512).contains(&bytes.len()));
        assert!(self.is_garbled || socket.awaited == 0, "a send before the last reply");

        socket.command.extend(bytes);
        let input = std::mem::take(&mut socket.command);
        let mut rest = &input[..];
        while let Some((Value::Array(words), length)) = resp::decode(rest).expect("valid RESP") {
            let words: Vec<_> = words.iter().filter_map(|word| word.as_text()).collect();
            let is_alone = words[0].starts_with(b"EVAL") || words[0].ends_with(b"SUBSCRIBE");
            assert!(!is_alone || length == input.len(), "two commands are in flight");
            self.execute(&words, now, source);
            rest = &rest[length..];
        }
        self.sockets.last_mut().expect("a socket").command = rest.to_vec();
    }

    fn execute(&mut self, words: &[&[u8]], now: Instant, source: &mut Source<'_>) {
        let socket = self.sockets.last_mut().expect("a socket");
        let word = |index| String::from_utf8_lossy(words.get(index).copied().unwrap_or_default());
        let nonce = words.iter().find_map(|word| Nonce::from_hex(word));
        assert!(nonce.is_none() || socket.passed == 3 || self.is_garbled, "incomplete handshake");
        self.seen.extend(nonce);
        let runs =
            |script: Script| [script.sha1, script.source].map(str::as_bytes).contains(&words[1]);
        let acquires = || runs(Script::ACQUIRE) || runs(Script::WAITER);
        if nonce.is_some() {
            let is_due = socket.acquires_from.is_some_and(|from| from <= now);
            assert!(!acquires() || is_due || self.is_garbled, "an acquire was not held back");
            socket.key = word(3).into();
            let is_stale = socket.channel.as_ref().is_some_and(|it| *it != channel_of(&socket.key));
            assert!(self.is_garbled || !is_stale, "subscribed to the channel of another lock");
        }
        socket.publish(source);
        let expiry = now.checked_add(TTL).unwrap_or(Instant::NEVER);
        let grant = self.grants.iter().position(|(it, end)| Some(*it) == nonce && *end > now);
        let reply = match (source.below(16), words[0], nonce, grant) {
            (15, ..) => format!("-{} {PASSWORD}\r\n", source.pick(&["BUSY", "NOAUTH", "READONLY"])),
            (14, b"INFO", ..) => bulk(source.pick(&["cluster_enabled:1", "role:slave"])),
            (14, _, Some(_), _) => "-NOSCRIPT\r\n".to_owned(),
            (14, b"HELLO" | b"SUBSCRIBE" | b"UNSUBSCRIBE", ..) => "-NOPERM\r\n".to_owned(),
            (_, b"AUTH" | b"SELECT", ..) => {
                socket.passed += 1;
                bulk("OK")
            }
            (_, b"INFO", ..) => {
                socket.passed += u8::from(word(1) == "replication");
                bulk("role:master\r\naof_enabled:1\r\nmaxmemory_policy:noeviction\r\n")
            }
            (_, b"HELLO", ..) => {
                socket.is_resp3 = word(1) == "3";
                let header = if socket.is_resp3 { "%2" } else { "*4" };
                format!("{header}\r\n+proto\r\n:{}\r\n+mode\r\n+standalone\r\n", word(1))
            }
            (_, b"SUBSCRIBE" | b"UNSUBSCRIBE", ..) => {
                assert!(self.is_garbled || socket.is_resp3, "a subscription in RESP2");
                assert!(
                    self.is_garbled || socket.may_change(&word(0), &word(1)),
                    "a wrong channel"
                );
                socket.channel = (word(0) == "SUBSCRIBE").then(|| word(1).into());
                push(&word(0).to_lowercase(), &word(1), ":1\r\n")
            }
            (13, b"EVAL", None, _) if runs(Script::RESTART) => {
                socket.acquires_from = Some(expiry);
                bulk("restarted 00000000000000bb 0")
            }
            (_, b"EVAL", None, _) if runs(Script::RESTART) => {
                socket.acquires_from = Some(now);
                bulk("running 00000000000000aa 0")
            }
            (_, b"EVALSHA", None, _) => bulk("gone"),
            (_, _, None, _) => "*0\r\n".to_owned(),
            (.., Some(index)) if acquires() => bulk(&format!("granted {}", index + 1)),
            (10..14, ..) if acquires() => bulk("busy 500 -"),
            (_, _, Some(nonce), _) if acquires() => {
                self.grants.push((nonce, expiry));
                bulk(&format!("granted {}", self.grants.len()))
            }
            (.., None) => bulk("gone"),
            (.., Some(index)) => {
                self.grants[index].1 = if runs(Script::RENEW) { expiry } else { now };
                bulk(if runs(Script::RENEW) { "renewed" } else { "released" })
            }
        };
        socket.reply.extend(reply.bytes());
        socket.awaited = socket.reply.len();
        if word(0) == "UNSUBSCRIBE" && reply.starts_with('-') {
            socket.has_refused_unsubscribe = true;
        }
    }
}
