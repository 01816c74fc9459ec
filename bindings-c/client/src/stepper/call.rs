//! A fenced call from its arguments to its tokens, and from its last transaction to its outcome.

use std::{mem, sync::Arc, time::Duration};

use tenure::Access;
use tenure_dialects::fenced::{Error as Failure, READER};

use super::{
    abi::*,
    action::{Action, Answer, Outcome},
    holder::{Fence, Holder, Reader, fences_of},
    nesting,
    request::{Form, Member, Request},
    running::{Progress, Running, not_waiting},
};
use crate::{
    error::{Error, Result},
    handles,
    lease_state::Lease,
};

const SCHEDULED: &str = "a lock with a period or a minimum interval cannot be its own fenced \
    transaction, because its record could fail after the commit: take the lock, and run the \
    transaction on its lease";

pub(super) struct Call {
    id: u64,
    request: Request,
    phase: Phase,
}

enum Phase {
    New,
    Acquiring,
    Running(Box<Running>),
    /// The call keeps its turn until the host has rolled back.
    RollingBack {
        outcome: Outcome,
        _running: Box<Running>,
    },
    /// This also frees the turn. A step that fails leaves the call here.
    Ended,
}

impl Call {
    pub(super) const fn new(id: u64, request: Request) -> Self {
        Self { id, request, phase: Phase::New }
    }

    pub(super) fn step(&mut self, answer: Answer) -> Result<Action> {
        match (mem::replace(&mut self.phase, Phase::Ended), answer) {
            (Phase::New, _) => self.start(),
            (Phase::Acquiring, Answer::Done { lease, .. }) => {
                self.start_on_lease(handles::get(lease.id)?, true)
            }
            (Phase::Acquiring, _) => Ok(Action::new(TENURE_CLIENT_FENCED_OWN_ERROR)),
            (Phase::Running(running), answer) => self.advance(running, &answer),
            (Phase::RollingBack { outcome, .. }, _) => outcome,
            (Phase::Ended, _) => Err(Error::argument("the fenced call has ended")),
        }
    }

    /// Returns whether the call is the first of its queue within `timeout`.
    pub(super) fn wait_for_turn(&mut self, timeout: Duration) -> Result<bool> {
        let Phase::Running(running) = &mut self.phase else { return Err(not_waiting()) };
        running.wait_for_turn(timeout)
    }

    fn start(&mut self) -> Result<Action> {
        match self.request.form.clone() {
            Form::Lock { members, has_schedule } => Ok(self.acquire(&members, has_schedule)),
            Form::Lease(lease) => self.start_on_lease(lease, false),
            Form::Token(name, token) => {
                self.run(Holder::of_token(&name), vec![Fence { name, token }])
            }
        }
    }

    /// Refuses what could not be fenced after the acquire.
    fn acquire(&mut self, members: &[Member], has_schedule: bool) -> Action {
        if has_schedule {
            return Action::refusal(&members[0].name, SCHEDULED);
        }

        let mut blocks = nesting::open_blocks(&self.request.enclosing);
        blocks.retain(|it| it.block.is_on(self.request.settings.database));

        for Member { name, access } in members {
            if *access == Access::Shared {
                return Action::refusal(name, READER);
            }
            // A permit has the fence of its slot, which is not known yet.
            let is_open = blocks.iter().any(|it| it.block.has_fence(name.as_bytes()));
            if is_open && *access == Access::Exclusive {
                return Action::refusal(name, Failure::Nested);
            }
        }

        self.phase = Phase::Acquiring;
        Action::cancellable(TENURE_CLIENT_FENCED_ACQUIRE)
    }

    fn start_on_lease(&mut self, lease: Arc<Lease>, owns_lease: bool) -> Result<Action> {
        match lease.with(fences_of)? {
            Ok(fences) => self.run(Holder::of_lease(lease, owns_lease), fences),
            Err(Reader(name)) => Ok(Action::refusal(&name, READER)),
        }
    }

    fn run(&mut self, holder: Holder, fences: Vec<Fence>) -> Result<Action> {
        let Request { settings, enclosing, .. } = &self.request;
        let running = Running::new(self.id, holder, fences, *settings, enclosing);
        self.advance(
            Box::new(running),
            &Answer::Done { row: Vec::new(), lease: Default::default() },
        )
    }

    fn advance(&mut self, mut running: Box<Running>, answer: &Answer) -> Result<Action> {
        match running.step(answer)? {
            Progress::Action(action) => {
                self.phase = Phase::Running(running);
                Ok(action)
            }
            Progress::RollBack(outcome) => {
                self.phase = Phase::RollingBack { outcome, _running: running };
                Ok(Action::new(TENURE_CLIENT_FENCED_ROLL_BACK))
            }
            Progress::End(outcome) => outcome,
        }
    }
}
