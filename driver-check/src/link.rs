//! One connection of the program: pairs replies with requests, and decides when they arrive.
//!
//! Replies are only delayed. As on a real TCP connection, none is skipped, changed or reordered.

use std::collections::VecDeque;

use tenure_dialects::redis::{resp, settings::QUERIES};
use tenure_proxy::Tap;

use crate::{
    event::{Event, Millis, Request},
    protocol::{self, Command},
};

/// How long a client that pipelines its self-check gets to send the next query unprompted.
const PIPELINE_GAP: Millis = 30;

pub(crate) struct Link {
    pub(crate) number: usize,
    tap: Tap,
    from_client: Vec<u8>,
    from_server: Vec<u8>,
    unanswered: VecDeque<Command>,
    /// Whether a reply has been withheld. All later ones then are too.
    is_behind: bool,
    /// When to deliver one of the withheld replies.
    next_delivery: Option<Millis>,
    /// How many queries of a self-check in a row were prompted by the reply to another command.
    prompted: usize,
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
            next_delivery: None,
            prompted: 0,
        }
    }

    /// Returns the request whose reply is the next to be delivered, if that is being withheld.
    pub(crate) fn withheld(&self) -> Option<&Request> {
        self.unanswered.front()?.requests().first().filter(|_| self.is_behind)
    }

    pub(crate) const fn deliver_one(&mut self) {
        self.next_delivery = Some(0);
    }

    /// Handles new traffic, and returns whether the connection is still open. With `withhold`, replies
    /// wait from the first that a lock script gives.
    pub(crate) fn poll(&mut self, now: Millis, withhold: bool, events: &mut Vec<Event>) -> bool {
        while let Ok(bytes) = self.tap.from_client.try_recv() {
            self.from_client.extend(bytes);
        }
        while let Ok(bytes) = self.tap.from_server.try_recv() {
            self.from_server.extend(bytes);
        }
        self.is_behind &= withhold;
        while let Some(command) = Command::take(&mut self.from_client, now) {
            let (connection, requests) = (self.number, command.requests().iter().cloned());
            events.extend(requests.map(|request| Event::Sent { connection, request }));
            if let (Command::SelfCheck(index), true) = (&command, self.is_behind) {
                events.extend(self.probe(*index, now));
            }
            // A lock whose host ignored CLOSE sends its handshake on the old socket.
            if self.is_behind
                && command == Command::Hello
                && self.unanswered.contains(&Command::Select)
            {
                events.push(Event::Desynchronised(connection));
            }
            self.unanswered.push_back(command);
        }
        self.deliver(now, withhold, events);
        !self.tap.from_server.is_closed()
    }

    /// Finds an ignored CLOSE with version 0.1.2, which sends one query at a time. Each gets one older
    /// reply. A client that counts replies keeps waiting, but this one sends its next query.
    fn probe(&mut self, index: usize, now: Millis) -> Option<Event> {
        let is_prompted = index == self.prompted + 1
            && self.next_delivery.is_none()
            && self.unanswered.back() == Some(&Command::SelfCheck(self.prompted));
        self.prompted = if is_prompted { index } else { 0 };
        self.next_delivery = Some(now + PIPELINE_GAP);
        (self.prompted + 1 == QUERIES.len()).then_some(Event::Desynchronised(self.number))
    }

    fn deliver(&mut self, now: Millis, withhold: bool, events: &mut Vec<Event>) {
        while let Ok(Some((value, length))) = resp::decode(&self.from_server) {
            if let Some(command) = self.unanswered.front().filter(|it| it.is_answered_by(value)) {
                let requests = command.requests();
                self.is_behind |= withhold && !requests.is_empty() && value.as_text().is_some();
                if self.is_behind && self.next_delivery.take_if(|at| *at <= now).is_none() {
                    return;
                }
                events.extend(requests.iter().enumerate().map(|(index, request)| Event::Replied {
                    connection: self.number,
                    request: request.clone(),
                    reply: protocol::reply(value, index),
                }));
                self.unanswered.pop_front();
            }
            let _closed = self.tap.to_client.send(self.from_server.drain(..length).collect());
        }
    }
}
