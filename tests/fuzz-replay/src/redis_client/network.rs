//! A host's sockets, and a server whose replies arrive split, late or garbled.

use std::time::Duration;

use tenure_core::{Instant, Nonce};
use tenure_dialects::redis::{
    Script,
    client::Action,
    resp::{self, Value},
};

use crate::source::Source;

pub(super) const PASSWORD: &str = "open-sesame";
pub(super) const TTL: Duration = Duration::from_secs(12);

#[derive(Default)]
pub(super) struct Network {
    /// The socket numbered N is at N - 1.
    sockets: Vec<Socket>,
    is_open: bool,
    /// Whether the client has received bytes that the server did not send, which can forge any reply.
    pub(super) is_garbled: bool,
    /// The nonce of each script that the server has received.
    pub(super) seen: Vec<Nonce>,
    /// The nonce and the expiry of each grant. Its token is its position, from 1.
    pub(super) grants: Vec<(Nonce, Instant)>,
}

#[derive(Default)]
struct Socket {
    is_connected: bool,
    command: Vec<u8>,
    reply: Vec<u8>,
    /// How many of the handshake's commands (`AUTH`, `SELECT` and `INFO`) have succeeded.
    passed: u8,
}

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
                let text = error.to_string();
                assert!(!text.contains(PASSWORD) && !text.contains(char::is_control), "{text}");
            }
            Action::Wait(until) => assert!(until.is_none_or(|until| until > now), "a busy loop"),
            Action::Warning(_) | Action::Event(_) => {}
        }
    }

    /// Returns what happens next, and on which socket. An empty source gives no faults.
    pub(super) fn deliver(&mut self, source: &mut Source<'_>) -> Option<(u32, Delivery)> {
        let is_old = source.one_in(8);
        let index = self.sockets.len().checked_sub(1 + usize::from(is_old))?;
        let socket = &mut self.sockets[index];
        let delivery = match source.below(32) {
            31 => Delivery::Closed,
            30 => {
                self.is_garbled |= !is_old;
                Delivery::Bytes(source.text().to_vec())
            }
            _ if !std::mem::replace(&mut socket.is_connected, true) => Delivery::Connected,
            _ if socket.reply.is_empty() => return None,
            part @ 1..12 => {
                Delivery::Bytes(socket.reply.drain(..socket.reply.len().min(part.into())).collect())
            }
            _ => Delivery::Bytes(std::mem::take(&mut socket.reply)),
        };
        Some((u32::try_from(index).ok()? + 1, delivery))
    }

    fn send(&mut self, bytes: &[u8], now: Instant, source: &mut Source<'_>) {
        let socket = self.sockets.last_mut().expect("a connect before a send");
        assert!(self.is_open && socket.is_connected && (1..=512).contains(&bytes.len()));
        assert!(self.is_garbled || socket.reply.is_empty(), "two commands are in flight");
        socket.command.extend(bytes);
        let Some((Value::Array(words), _)) = resp::decode(&socket.command).expect("valid RESP")
        else {
            return;
        };
        let words: Vec<_> = words.iter().filter_map(|word| word.as_text()).collect();
        let nonce = words.iter().find_map(|word| Nonce::from_hex(word));
        assert!(nonce.is_none() || socket.passed == 3 || self.is_garbled, "incomplete handshake");
        self.seen.extend(nonce);
        let runs =
            |script: Script| [script.sha1, script.source].map(str::as_bytes).contains(&words[1]);
        let bulk = |text: &str| format!("${}\r\n{text}\r\n", text.len());
        let expiry = now.checked_add(TTL).unwrap_or(Instant::NEVER);
        let grant = self.grants.iter().position(|(it, end)| Some(*it) == nonce && *end > now);
        let reply = match (source.below(16), words[0], nonce, grant) {
            (15, ..) => format!("-{} {PASSWORD}\r\n", source.pick(&["BUSY", "NOAUTH", "READONLY"])),
            (14, b"INFO", ..) => bulk(source.pick(&["cluster_enabled:1", "role:slave"])),
            (14, _, Some(_), _) => "-NOSCRIPT\r\n".to_owned(),
            (_, b"AUTH" | b"SELECT" | b"INFO", ..) => {
                socket.passed += 1;
                bulk(if words[0] == b"INFO" { "# Replication\r\nrole:master\r\n" } else { "OK" })
            }
            (_, _, None, _) => "*0\r\n".to_owned(),
            (.., Some(index)) if runs(Script::ACQUIRE) => bulk(&format!("granted {}", index + 1)),
            (10..14, ..) if runs(Script::ACQUIRE) => bulk("busy 500 -"),
            (_, _, Some(nonce), _) if runs(Script::ACQUIRE) => {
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
        socket.command.clear();
    }
}
