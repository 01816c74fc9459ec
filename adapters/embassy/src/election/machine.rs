//! The [`Machine`] of an election, which adds the leader's value to a lease.

use tenure_core::{
    Election, ElectionInput, ElectionOutput, Failure, Held, Input, Instant, LeaseConfig, OpId,
    Output,
};
use tenure_dialects::redis::{
    Answer, Ask as _, Namespace,
    client::{
        UsageError,
        internal::{LONGEST_NAME, PROCLAIM, check_name},
    },
    leader::{self, Observation, look_command, proclaim_command},
};

use super::leader::{Leader, Value};
use crate::{
    Error, clock,
    machine::{Kind, Machine, Next, Request, Sender, postponed},
};

/// Room for the longest name, and for what the key of the leader's record adds to it.
const LONGEST_LEADER_KEY: usize = LONGEST_NAME + 32;

/// The core's election, the candidate's value, and the observer's read.
pub(super) struct ElectionMachine<const V: usize> {
    election: Election,
    value: Option<Value<V>>,
    /// Whether the value is still that of the last request to publish it. A command is encoded
    /// again for each of its parts.
    is_value_current: bool,
    read: Read<V>,
}

#[derive(Clone, Copy)]
enum Read<const V: usize> {
    /// The observer waits for a read. Until that is sent, any reply belongs to an earlier read that
    /// was cancelled.
    Wanted {
        is_sent: bool,
    },
    Done(Result<Option<Leader<V>>, Error>),
}

impl<const V: usize> ElectionMachine<V> {
    pub(super) const fn new(config: LeaseConfig, instance: u32) -> Self {
        let election = Election::new(config, instance);
        Self { election, value: None, is_value_current: false, read: Read::Done(Ok(None)) }
    }

    pub(super) const fn set_value(&mut self, value: Option<Value<V>>) {
        self.value = value;
        self.is_value_current = false;
    }

    pub(super) const fn start_read(&mut self) {
        self.read = Read::Wanted { is_sent: false };
    }

    pub(super) const fn read_result(&self) -> Option<Result<Option<Leader<V>>, Error>> {
        if let Read::Done(result) = self.read { Some(result) } else { None }
    }

    const fn finish_read(&mut self, result: Result<Option<Leader<V>>, Error>) {
        if let Read::Wanted { is_sent: true } = self.read {
            self.read = Read::Done(result);
        }
    }
}

/// Returns the election's next output, and then the read if one is wanted.
fn poll(election: &mut Election, wants_read: &mut bool) -> Next {
    loop {
        match election.poll() {
            ElectionOutput::Lease(Output::Wait(_)) if *wants_read => {
                *wants_read = false;
                let timeout = election.config().attempt_timeout();
                let respond_by = clock::now().checked_add(timeout).unwrap_or(Instant::NEVER);
                // The core's machine never sees this request, so its ID does not matter.
                let op = OpId { instance: 0, generation: 0, sequence: 0 };
                return Next::Request(Request { op, kind: Kind::ReadLeader, respond_by });
            }
            ElectionOutput::Lease(output) => return output.into(),
            ElectionOutput::Proclaim { op, leader, respond_by } => {
                return Next::Request(Request { op, kind: Kind::Publish(leader), respond_by });
            }
            // The machine is never told to observe.
            ElectionOutput::Look { .. } | ElectionOutput::LeaderChanged(_) => {}
        }
    }
}

impl<const V: usize> Machine for ElectionMachine<V> {
    fn handle(&mut self, input: Input) {
        self.election.handle_reply_first(clock::now(), input.into());
    }

    fn poll(&mut self) -> Next {
        loop {
            // A read is still wanted here after it was sent only if its runner was dropped.
            let mut wants_read = matches!(self.read, Read::Wanted { .. });
            let next = poll(&mut self.election, &mut wants_read);
            let Next::Request(Request { op, kind, .. }) = next else { return next };
            match kind {
                Kind::Publish(_) if self.value.is_none() => {
                    self.election.handle(clock::now(), ElectionInput::Proclaimed { op });
                    continue;
                }
                Kind::Publish(_) => self.is_value_current = true,
                Kind::ReadLeader => self.read = Read::Wanted { is_sent: true },
                Kind::Lease(_) => {}
            }
            return next;
        }
    }

    fn postponed(&self) -> Option<Instant> {
        let mut wants_read = matches!(self.read, Read::Wanted { .. });
        let mut copy = self.election.clone();
        postponed(|| poll(&mut copy, &mut wants_read))
    }

    fn held(&self) -> Option<Held> {
        self.election.held(clock::now())
    }

    fn release_found_gone(&self) -> bool {
        self.election.release_found_gone()
    }

    fn command(&self, name: &str, request: &Request, send: Sender<'_>) -> Result<(), UsageError> {
        check_name(name.as_bytes(), Namespace::default())?;
        if let Kind::Lease(_) = request.kind {
            return request.lease_command(name, send);
        }

        let name = name.as_bytes();
        let mut key = [0; LONGEST_LEADER_KEY];
        let key = leader::key(name, &mut key).ok_or(UsageError::NameLength)?;
        let mut command = match (request.kind, &self.value) {
            (Kind::ReadLeader, _) => look_command(name, key),
            (Kind::Publish(leader), Some(value)) if self.is_value_current => {
                proclaim_command(name, key, leader, value.as_bytes())
            }
            _ => return Ok(()),
        };
        send(&mut command);
        Ok(())
    }

    fn read(&mut self, request: &Request, text: &[u8], is_whole: bool) -> bool {
        match request.kind {
            Kind::Lease(_) => return request.read_lease(text, is_whole, self),
            // If the lease is gone, a retry cannot help, and the next renewal reports the loss.
            Kind::Publish(_) if PROCLAIM.read(Answer::Text(text)).is_some() => {
                self.election.handle(clock::now(), ElectionInput::Proclaimed { op: request.op });
            }
            Kind::Publish(_) => return false,
            Kind::ReadLeader => {
                let Some(record) = Observation::read(Answer::Text(text)) else { return false };
                // What remains of a truncated value is still longer than any capacity.
                let leader = record.map(|record| {
                    let value = Value::new(record.value)?;
                    Ok(Leader { token: record.leader.token, value })
                });
                self.finish_read(leader.transpose());
            }
        }
        true
    }

    fn fail(&mut self, request: &Request, failure: Failure, error: Error) {
        match request.kind {
            Kind::ReadLeader => self.finish_read(Err(error)),
            Kind::Lease(_) | Kind::Publish(_) => {
                self.handle(Input::Failed { op: request.op, failure })
            }
        }
    }
}
