//! Runs one scene of the demo, and writes its transcript.

use std::{
    fmt::{self, Write},
    time::Duration,
};

use anstyle::{AnsiColor, Style};
use tenure::{ConfigError, Fence, Instant, Token};
use tenure_core::Event;

use super::{
    client::{Client, ClientId, TTL},
    store::Store,
};

const BAD: Style = AnsiColor::Red.on_default().bold();
const GOOD: Style = AnsiColor::Green.on_default().bold();
const HEAD: Style = Style::new().bold();
const PLAIN: Style = Style::new();

/// One scene: the virtual time, the lock store, the clients, the account, and the transcript.
#[derive(Debug)]
pub(super) struct Scene {
    now: Instant,
    store: Store,
    clients: [Client; 2],
    balance: i64,
    fence: Option<Fence>,
    text: String,
}

impl Scene {
    pub(super) fn new(title: &str, fence: Option<Fence>) -> Result<Self, ConfigError> {
        Ok(Self {
            now: Instant::ZERO,
            store: Store::new(),
            clients: [Client::new(ClientId::A)?, Client::new(ClientId::B)?],
            balance: 100,
            fence,
            text: format!("{HEAD}{title}{HEAD:#}\n"),
        })
    }

    pub(super) fn acquire(&mut self, id: ClientId) {
        let now = self.now;
        let events = self.clients[id as usize].acquire(now, &mut self.store);
        if events.is_empty() {
            self.log(id, PLAIN, "waits for the lock");
        }
        self.log_events(id, &events);
    }

    pub(super) fn read(&mut self, id: ClientId) {
        let balance = self.balance;
        self.log(id, PLAIN, format_args!("reads the balance: {balance}"));
    }

    /// Raises the fence to the holder's token.
    pub(super) fn install(&mut self, id: ClientId) {
        let token = self.token(id);
        match self.fence.as_mut().map(|fence| fence.install(token)) {
            Some(Ok(())) => {
                self.log(id, PLAIN, format_args!("installs token {token} at the account's fence"));
            }
            Some(Err(stale)) => self.log(id, GOOD, format_args!("is rejected: {stale}")),
            None => {}
        }
    }

    pub(super) fn write(&mut self, id: ClientId, balance: i64) {
        let token = self.token(id);
        match self.fence.as_mut().map(|fence| fence.admit(token)) {
            Some(Err(stale)) => {
                let text = format!("tries to write {balance}: rejected ({stale})");
                self.log(id, GOOD, text);
            }
            fenced => {
                let stale = !self.clients[id as usize].holds(self.now);
                let previous = self.balance;
                self.balance = balance;
                let with = match fenced {
                    Some(_) => format!(" with token {token}"),
                    None => String::new(),
                };
                let style = if stale { BAD } else { PLAIN };
                self.log(id, style, format_args!("writes {balance}{with}, replacing {previous}"));
            }
        }
    }

    /// Has the client check that it holds the lock, as careful code does, and then pauses it.
    pub(super) fn check_then_pause(&mut self, id: ClientId) {
        let held = self.clients[id as usize].holds(self.now);
        let answer = if held { "yes" } else { "no" };
        self.log(id, PLAIN, format_args!("checks that it holds the lock: {answer}"));
        self.log(id, PLAIN, "is paused, for example by garbage collection");
        self.clients[id as usize].paused = true;
    }

    /// Resumes the client at its write. Its lease sees the current time only after that.
    pub(super) fn resume_writing(&mut self, id: ClientId, balance: i64) {
        self.log(id, PLAIN, "resumes, unaware of the pause");
        self.write(id, balance);
        self.clients[id as usize].paused = false;
        self.tick(id);
    }

    /// Advances the virtual time by `span`.
    pub(super) fn advance(&mut self, span: Duration) {
        let end = self.now.checked_add(span).unwrap_or(Instant::NEVER);
        while let Some((wake_at, id)) = self.next_wakeup().filter(|(wake_at, _)| *wake_at <= end) {
            self.now = wake_at;
            self.tick(id);
        }
        self.now = end;
    }

    pub(super) fn advance_until_held(&mut self, id: ClientId) {
        while !self.clients[id as usize].holds(self.now) {
            let Some((wake_at, next)) = self.next_wakeup() else { return };
            self.now = wake_at;
            self.tick(next);
        }
    }

    /// Returns the transcript, ending with the balance and the `conclusion`. The last line is red
    /// unless the balance equals `correct`.
    pub(super) fn finish(mut self, correct: i64, conclusion: &str) -> Result<String, ConfigError> {
        let balance = self.balance;
        let style = if balance == correct { GOOD } else { BAD };
        let _infallible = writeln!(
            self.text,
            "            {style}The balance is {balance}: {conclusion}.{style:#}"
        );
        Ok(self.text)
    }

    fn next_wakeup(&self) -> Option<(Instant, ClientId)> {
        let wakeups = self.clients.iter().filter_map(|client| Some((client.wake_at()?, client.id)));
        wakeups.min_by_key(|(wake_at, _)| *wake_at)
    }

    fn tick(&mut self, id: ClientId) {
        let events = self.clients[id as usize].tick(self.now, &mut self.store);
        self.log_events(id, &events);
    }

    fn log_events(&mut self, id: ClientId, events: &[Event]) {
        for event in events {
            match event {
                Event::Acquired { token, .. } => {
                    let ttl = TTL.as_secs();
                    self.log(
                        id,
                        PLAIN,
                        format_args!("acquires the lock for {ttl} s, with token {token}"),
                    );
                }
                Event::Lost { .. } => {
                    self.log(id, PLAIN, "detects that its lease has expired");
                }
                Event::AtRisk | Event::Stopping { .. } | _ => {}
            }
        }
    }

    fn token(&self, id: ClientId) -> Token {
        self.clients[id as usize].token.unwrap_or(Token::MIN)
    }

    fn log(&mut self, id: ClientId, style: Style, text: impl fmt::Display) {
        let seconds = Duration::from_micros(self.now.as_micros()).as_secs_f64();
        let name = match id {
            ClientId::A => AnsiColor::Cyan.on_default().bold(),
            ClientId::B => AnsiColor::Yellow.on_default().bold(),
        };
        let _infallible =
            writeln!(self.text, "{seconds:8.3} s  {name}{id}{name:#} {style}{text}{style:#}");
    }
}
