//! The last events of a scenario, for its report.

use std::{collections::VecDeque, fmt};

use crate::event::{Event, Millis, ProcessId, Request, Verb};

/// The number of entries that are kept.
const LENGTH: usize = 60;

#[derive(Default)]
pub(crate) struct History {
    entries: VecDeque<Entry>,
    omitted: usize,
}

/// A line of the history. It occurred `count` times, from the time `first` to the time `last`.
struct Entry {
    first: Millis,
    last: Millis,
    count: usize,
    text: String,
    /// Whether it is part of ordinary working or waiting. Repeats are merged across such entries.
    is_routine: bool,
}

impl History {
    /// Records what the check did.
    pub(crate) fn note(&mut self, now: Millis, text: &str) {
        self.add(now, format!("check      {text}"), false);
    }

    pub(crate) fn record(&mut self, now: Millis, process: ProcessId, event: &Event) {
        let (text, is_routine) = match event {
            Event::Step { name, token, .. } => (format!("step {name} {token}"), true),
            Event::Stop { name, token } => (format!("stop {name} {token}"), false),
            Event::Malformed(line) | Event::Output(line) => (format!("prints: {line}"), true),
            Event::Connected(number) => (format!("#{number} opened"), true),
            Event::Disconnected(number) => (format!("#{number} closed"), true),
            Event::Sent { connection, request } => {
                (format!("#{connection} -> {}", describe(request)), request.verb == Verb::Acquire)
            }
            Event::Replied { connection, reply, .. } if reply.starts_with("busy") => {
                (format!("#{connection} <- busy"), true)
            }
            Event::Replied { connection, request, reply } => {
                let sent = request.seen;
                let request = describe(request);
                (format!("#{connection} <- {reply} (for `{request}` at {sent})"), false)
            }
            Event::Desynchronised(number) => (format!("#{number} -> another self-check"), false),
            Event::Exited(status) => (format!("ended with {status}"), false),
        };
        self.add(now, format!("process {process:<2} {text}"), is_routine);
    }

    /// Adds an entry, or counts a repeat of a recent one with the same text.
    fn add(&mut self, now: Millis, text: String, is_routine: bool) {
        for entry in self.entries.iter_mut().rev() {
            if entry.text == text {
                entry.last = now;
                entry.count += 1;
                return;
            }
            if !(is_routine && entry.is_routine) {
                break;
            }
        }

        self.entries.push_back(Entry { first: now, last: now, count: 1, text, is_routine });
        if self.entries.len() > LENGTH {
            self.entries.pop_front();
            self.omitted += 1;
        }
    }
}

fn describe(request: &Request) -> String {
    let verb = match request.verb {
        Verb::Acquire => "acquire",
        Verb::Renew => "renew",
        Verb::Release => "release",
    };
    format!("{verb} {}", request.name)
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "History (times in ms; #N is a connection to Redis):")?;
        if self.omitted > 0 {
            writeln!(f, "         ({} earlier lines omitted)", self.omitted)?;
        }
        for Entry { first, last, count, text, .. } in &self.entries {
            match count {
                1 => writeln!(f, "{first:>7}  {text}")?,
                _ => writeln!(f, "{first:>7}  {text} ({count} times, until {last})")?,
            }
        }
        Ok(())
    }
}
