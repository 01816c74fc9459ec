//! Runs a Redis operation over HTTP or over TCP.

use alloc::{string::String, vec};

use tenure_dialects::redis::{Answer, Ask, Command, Conversation, Step, resp, rest};

use crate::{
    conversation::{Exchange, Message, Stop},
    js::convert::Bytes,
};

/// How commands and responses are encoded.
#[derive(Clone, Copy)]
pub(crate) enum Protocol {
    /// JSON over HTTP.
    Rest,
    /// RESP over TCP. Each response must be complete.
    Resp,
}

impl Protocol {
    pub(crate) fn encode(self, command: &Command<'_>) -> Message {
        if let Self::Rest = self {
            return Message::new(&"", &rest::body(command));
        }
        let mut body = vec![0; 512];
        loop {
            match resp::encode(command.args(), &mut body).map(<[u8]>::len) {
                Ok(length) => {
                    body.truncate(length);
                    return Message { path: String::new(), body: Bytes(body) };
                }
                Err(_) => body = vec![0; body.len() * 4],
            }
        }
    }

    pub(crate) fn decode(self, response: &[u8]) -> Answer<'_> {
        match self {
            Self::Rest => rest::read(response),
            Self::Resp => match resp::decode(response) {
                Ok(Some((value, _))) => value.into(),
                Ok(None) | Err(_) => Answer::Other,
            },
        }
    }

    /// Runs an operation that the dialect has started.
    pub(crate) fn run<'a, A: Ask>(
        self,
        (mut conversation, mut step): (Conversation<'a, A>, Step<'a, A::Reply>),
        exchange: &mut Exchange<'_>,
    ) -> Result<A::Reply, Stop> {
        loop {
            step = match step {
                Step::Send(command) => {
                    conversation.next(self.decode(&exchange.send(|| self.encode(&command))?.0))
                }
                Step::Done(outcome) => {
                    return outcome.map_err(|error| Stop::failed(error.failure(), &error));
                }
            };
        }
    }
}
