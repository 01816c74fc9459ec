//! Adapts the core's election machines, for one server and for a quorum.

use std::sync::Arc;

use tenure_core::{
    Election, ElectionInput, ElectionOutput, Held, Input, Instant, Leader, LossReason, OpId,
    QuorumElection, QuorumElectionInput, QuorumElectionOutput, QuorumInput, Token,
};
use tenure_store::Answer;

use super::{
    interface::{Machine, Output, loss_after_tick},
    lease::lease_output,
    quorum::{quorum_input, quorum_output},
};
use crate::store_call::{Request, Response};

/// An election machine, and the value that it publishes once it leads.
#[derive(Clone)]
pub(super) struct Candidate<E> {
    pub(super) election: E,
    pub(super) value: Arc<[u8]>,
}

impl<E> Candidate<E> {
    fn publish(&self, op: OpId, leader: Leader, respond_by: Instant) -> Output {
        let request = Request::Proclaim { leader, value: Arc::clone(&self.value) };
        Output::Request { op, request, respond_by }
    }
}

impl Machine for Candidate<Election> {
    fn handle(&mut self, now: Instant, input: Input) {
        self.election.handle(now, input.into());
    }

    fn respond(&mut self, now: Instant, op: OpId, response: Response) {
        let input = match response {
            Response::Store(Answer { reply, as_of, .. }) => {
                Input::Reply { op, reply, as_of }.into()
            }
            Response::Proclaimed => ElectionInput::Proclaimed { op },
            Response::Node(_) => return,
        };
        self.election.handle_reply_first(now, input);
    }

    fn poll(&mut self) -> Output {
        loop {
            match self.election.poll() {
                ElectionOutput::Lease(output) => return lease_output(output),
                ElectionOutput::Proclaim { op, leader, respond_by } => {
                    return self.publish(op, leader, respond_by);
                }
                // A candidate does not observe.
                ElectionOutput::Look { .. } | ElectionOutput::LeaderChanged(_) => {}
            }
        }
    }

    fn held(&self, now: Instant) -> Option<Held> {
        self.election.held(now)
    }

    fn remember(&mut self, token: Token) {
        self.election.remember(token);
    }

    fn renew_soon(&mut self) {
        self.election.renew_soon();
    }

    fn release_found_gone(&self) -> bool {
        self.election.release_found_gone()
    }

    fn pending_loss(&self, now: Instant) -> Option<LossReason> {
        loss_after_tick(self.clone(), now)
    }

    fn proclaim(&mut self, now: Instant, value: Arc<[u8]>) {
        self.value = value;
        self.election.handle(now, ElectionInput::Proclaim);
    }
}

impl<const N: usize> Machine for Candidate<QuorumElection<N>> {
    fn handle(&mut self, now: Instant, input: Input) {
        self.election.handle_reply_first(now, QuorumElectionInput::Quorum(quorum_input(input)));
    }

    fn respond(&mut self, now: Instant, op: OpId, response: Response) {
        let input = match response {
            Response::Node(reply) => QuorumElectionInput::Quorum(QuorumInput::Reply { op, reply }),
            Response::Proclaimed => QuorumElectionInput::Proclaimed { op },
            Response::Store(_) => return,
        };
        self.election.handle_reply_first(now, input);
    }

    fn poll(&mut self) -> Output {
        loop {
            match self.election.poll() {
                QuorumElectionOutput::Quorum(output) => return quorum_output(output),
                QuorumElectionOutput::Proclaim { op, leader, respond_by } => {
                    return self.publish(op, leader, respond_by);
                }
                // A candidate does not observe.
                QuorumElectionOutput::Look { .. } | QuorumElectionOutput::LeaderChanged(_) => {}
            }
        }
    }

    fn held(&self, now: Instant) -> Option<Held> {
        self.election.held(now)
    }

    fn remember(&mut self, token: Token) {
        self.election.remember(token);
    }

    fn release_found_gone(&self) -> bool {
        self.election.release_found_gone()
    }

    fn pending_loss(&self, now: Instant) -> Option<LossReason> {
        loss_after_tick(self.clone(), now)
    }

    fn proclaim(&mut self, now: Instant, value: Arc<[u8]>) {
        self.value = value;
        self.election.handle(now, QuorumElectionInput::Proclaim);
    }
}
