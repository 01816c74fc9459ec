//! One connection of the program: pairs replies with requests, and decides when they arrive.
//!
//! Replies are delayed, but as on a real TCP connection, none is skipped or reordered. Only the
//! client ID in the reply to `HELLO` is changed.

use std::collections::VecDeque;

use tenure_dialects::redis::resp;
use tenure_proxy::Tap;

use crate::{
    event::{Event, Millis, Request},
    protocol::{self, Command},
};

pub(crate) struct Link {
    pub(crate) number: usize,
    tap: Tap,
    from_client: Vec<u8>,
    from_server: Vec<u8>,
    unanswered: VecDeque<Command>,
    /// Whether a reply has been withheld. All later ones then are too.
    is_behind: bool,
    /// Whether one of the withheld replies is to be delivered.
    is_one_due: bool,
}

impl Link {
    pub(crate) const fn new(number: usize, tap: Tap) -> Self {
        Self {
            number,
            tap,
            from_client: Vec::new(),
            from_server: Vec::new(),
            unanswered: VecDeque::new(),
            is_behind: false,
            is_one_due: false,
        }
    }

    /// Returns the request whose reply is the next to be delivered, if that is being withheld.
    pub(crate) fn withheld(&self) -> Option<&Request> {
        if !self.is_behind {
            return None;
        }
        self.unanswered.front()?.requests().first()
    }

    /// Lets the next poll deliver one withheld reply.
    pub(crate) const fn deliver_one(&mut self) {
        self.is_one_due = true;
    }

    /// Handles new traffic, and returns whether the connection is still open. With `withhold`, the
    /// next reply of a lock script and all replies after it are held back.
    pub(crate) fn poll(&mut self, now: Millis, withhold: bool, events: &mut Vec<Event>) -> bool {
        while let Ok(bytes) = self.tap.from_client.try_recv() {
            self.from_client.extend(bytes);
        }
        while let Ok(bytes) = self.tap.from_server.try_recv() {
            self.from_server.extend(bytes);
        }
        if !withhold {
            self.is_behind = false;
        }

        while let Some(command) = Command::take(&mut self.from_client, now) {
            self.observe(&command, events);
            self.unanswered.push_back(command);
        }
        self.deliver(withhold, events);
        !self.tap.from_server.is_closed()
    }

    /// Reports a command's requests, and any sign that the program treats this connection as new
    /// although replies on it are outstanding.
    fn observe(&self, command: &Command, events: &mut Vec<Event>) {
        let connection = self.number;
        for request in command.requests() {
            events.push(Event::Sent { connection, request: request.clone() });
        }
        if !self.is_behind {
            return;
        }

        // A lock tells its driver to close the connection with the action CLOSE. If the driver
        // ignores that, the lock's new handshake arrives on the old socket.
        if *command == Command::Hello && self.unanswered.contains(&Command::Select) {
            events.push(Event::Desynchronised(connection));
        }
    }

    /// Forwards the server's messages to the program, up to the first reply that is withheld.
    fn deliver(&mut self, withhold: bool, events: &mut Vec<Event>) {
        while let Ok(Some((value, length))) = resp::decode(&self.from_server) {
            let mut message = self.from_server[..length].to_vec();
            if let Some(command) = self.unanswered.front().filter(|it| it.is_answered_by(value)) {
                let requests = command.requests();
                if withhold && !requests.is_empty() && value.as_text().is_some() {
                    self.is_behind = true;
                }
                if self.is_behind {
                    if !self.is_one_due {
                        return;
                    }
                    self.is_one_due = false;
                }

                for (index, request) in requests.iter().enumerate() {
                    events.push(Event::Replied {
                        connection: self.number,
                        request: request.clone(),
                        reply: protocol::reply(value, index),
                    });
                }
                if *command == Command::Hello {
                    protocol::hide_client_id(&mut message);
                }
                self.unanswered.pop_front();
            }
            self.from_server.drain(..length);
            let _closed = self.tap.to_client.send(message);
        }
    }
}
