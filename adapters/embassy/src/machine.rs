//! The interface between the runner and the core's state machines.

use tenure_core::{
    Assurance, ConfigError, Event, Failure, Held, Input, Instant, Leader, Lease, LeaseConfig,
    LeaseConfigBuilder, Nonce, OpId, Output, RequestKind, Waiting,
};
use tenure_dialects::redis::{
    Answer, Ask as _, Command, DialectError, Layout,
    client::{UsageError, internal::command},
};

use crate::{Error, clock};

/// A lease or an election, with its Redis commands. It is used as a trait object, so that a program
/// without elections links none of their code.
pub(crate) trait Machine {
    fn handle(&mut self, input: Input);

    fn poll(&mut self) -> Next;

    /// If the next output is a request, returns when the machine next needs the time. See
    /// [`postponed`].
    fn postponed(&self) -> Option<Instant>;

    fn held(&self) -> Option<Held>;

    fn release_found_gone(&self) -> bool;

    /// Passes the request's command to `send`, unless the request has become obsolete.
    fn command(&self, name: &str, request: &Request, send: Sender<'_>) -> Result<(), UsageError>;

    /// Passes the reply to the machine, and returns whether it is a possible reply to `request`.
    /// Unless `is_whole` is set, `text` is only its start.
    fn read(&mut self, request: &Request, text: &[u8], is_whole: bool) -> bool;

    fn fail(&mut self, request: &Request, failure: Failure, _: Error) {
        self.handle(Input::Failed { op: request.op, failure });
    }
}

pub(crate) type Sender<'a> = &'a mut dyn FnMut(&mut Command<'_>);

/// A machine's next output.
pub(crate) enum Next {
    Event(Event),
    Request(Request),
    Wait(Instant),
}

#[derive(Clone, Copy)]
pub(crate) struct Request {
    pub(crate) op: OpId,
    pub(crate) kind: Kind,
    pub(crate) respond_by: Instant,
}

#[derive(Clone, Copy)]
pub(crate) enum Kind {
    Lease(RequestKind),
    Publish(Leader),
    ReadLeader,
}

impl Request {
    /// Returns the value that makes a new connection's marker unique. An observer has no entropy,
    /// so its read uses the time.
    pub(crate) fn nonce(&self) -> Nonce {
        match self.kind {
            Kind::Lease(kind) => kind.nonce(),
            Kind::Publish(leader) => leader.nonce,
            Kind::ReadLeader => {
                Nonce::from_bytes(u128::from(self.respond_by.as_micros()).to_le_bytes())
            }
        }
    }

    /// Implements [`Machine::command`] for a lease's request.
    pub(crate) fn lease_command(&self, name: &str, send: Sender<'_>) -> Result<(), UsageError> {
        let Kind::Lease(kind) = self.kind else { return Err(UsageError::Unsupported) };
        match &mut command(Layout::Standalone, name.as_bytes(), kind) {
            Ok(Some(command)) => send(command),
            Err(DialectError::ReservedName) => return Err(UsageError::ReservedName),
            Ok(None) | Err(_) => return Err(UsageError::Unsupported),
        }
        Ok(())
    }

    /// Implements [`Machine::read`] for a lease's request.
    pub(crate) fn read_lease(
        &self,
        text: &[u8],
        is_whole: bool,
        machine: &mut impl Machine,
    ) -> bool {
        let Kind::Lease(kind) = self.kind else { return false };
        if !is_whole {
            return false;
        }

        let Some(reply) = kind.read(Answer::Text(text)) else { return false };
        machine.handle(Input::Reply { op: self.op, reply, as_of: None });
        true
    }
}

impl From<Output> for Next {
    fn from(output: Output) -> Self {
        match output {
            Output::Event { event, .. } => Self::Event(event),
            Output::Request { op, kind, respond_by } => {
                Self::Request(Request { op, kind: Kind::Lease(kind), respond_by })
            }
            Output::Wait(due) => Self::Wait(due.unwrap_or(Instant::NEVER)),
        }
    }
}

/// Returns when the machine needs the time again if its next output is a request, and otherwise
/// `None`.
///
/// A request counts as sent once it is polled, so this polls a copy of the machine.
pub(crate) fn postponed(mut poll_copy: impl FnMut() -> Next) -> Option<Instant> {
    let Next::Request(_) = poll_copy() else { return None };
    loop {
        if let Next::Wait(due) = poll_copy() {
            return Some(due);
        }
    }
}

/// Builds the configuration with the settings that this client always uses.
pub(crate) fn configure(config: LeaseConfigBuilder) -> Result<LeaseConfig, ConfigError> {
    config.waiting(Waiting::Poll).assurance(Assurance::Term).retry_refusals(true).build()
}

impl Machine for Lease {
    fn handle(&mut self, input: Input) {
        self.handle_reply_first(clock::now(), input);
    }

    fn poll(&mut self) -> Next {
        self.poll().into()
    }

    fn postponed(&self) -> Option<Instant> {
        let mut copy = self.clone();
        postponed(|| Machine::poll(&mut copy))
    }

    fn held(&self) -> Option<Held> {
        self.held(clock::now())
    }

    fn release_found_gone(&self) -> bool {
        self.release_found_gone()
    }

    fn command(&self, name: &str, request: &Request, send: Sender<'_>) -> Result<(), UsageError> {
        request.lease_command(name, send)
    }

    fn read(&mut self, request: &Request, text: &[u8], is_whole: bool) -> bool {
        request.read_lease(text, is_whole, self)
    }
}
