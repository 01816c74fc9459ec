//! A fenced call from its start to its turn, and from its last transaction to its outcome.

use std::{mem, sync::Arc};

use tenure::Access;
use tenure_dialects::fenced::{self as dialect, Error as Failure, Server, TransactionId};
use tenure_support::fenced_queue::Place;

use super::{
    abi::*,
    action::{Action, Answer, Outcome, outcome_of},
    holder::{Holder, Reader},
    nesting::Enclosing,
    request::{Form, Member, Request},
    transactions::{Transactions, cancelled},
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
    Waiting(Waiter),
    Running(Box<Transactions>),
    /// This also frees the turn. A step that fails leaves the call here.
    Ended,
}

/// A call that waits for the earlier ones of its queue.
struct Waiter {
    holder: Holder,
    place: Place,
    queue: u64,
    enclosing: Vec<TransactionId>,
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
            (Phase::Waiting(waiter), Answer::Done { .. }) => self.take_turn(waiter),
            (Phase::Waiting(waiter), Answer::Cancelled) => cancelled(&waiter.holder),
            (Phase::Waiting(waiter), _) => self.wait_again(waiter),
            (Phase::Running(mut transactions), answer) => {
                let action = transactions.step(answer)?;
                Ok(self.run(transactions, action))
            }
            (Phase::Ended, _) => Err(Error::argument("the fenced call has ended")),
        }
    }

    fn start(&mut self) -> Result<Action> {
        match self.request.form.clone() {
            Form::Lock { members, has_schedule } => self.acquire(&members, has_schedule),
            Form::Lease(lease) => self.start_on_lease(lease, false),
            Form::Token(name, token) => self.join_queue(Holder::of_token(name, token)),
        }
    }

    /// Refuses what could not be fenced after the acquire.
    fn acquire(&mut self, members: &[Member], has_schedule: bool) -> Result<Action> {
        if has_schedule {
            return Ok(Action::outcome(TENURE_CLIENT_FENCED_REFUSED, &members[0].name, SCHEDULED));
        }

        let mut blocks = Enclosing::of(&self.request.enclosing);
        blocks.retain(|it| it.is_on(self.request.settings.database));

        for Member { name, access } in members {
            if *access == Access::Shared {
                return Ok(Action::outcome(TENURE_CLIENT_FENCED_REFUSED, name, dialect::READER));
            }
            // A permit has the fence of its slot, which is not known yet.
            let is_open = blocks.iter().any(|it| it.block.has_any(&[name.as_bytes()]));
            if is_open && *access == Access::Exclusive {
                return outcome_of(Failure::Nested, name);
            }
        }

        self.phase = Phase::Acquiring;
        Ok(Action::cancellable(TENURE_CLIENT_FENCED_ACQUIRE))
    }

    fn start_on_lease(&mut self, lease: Arc<Lease>, owns_lease: bool) -> Result<Action> {
        match Holder::of_lease(lease, owns_lease)? {
            Ok(holder) => self.join_queue(holder),
            Err(Reader(name)) => {
                Ok(Action::outcome(TENURE_CLIENT_FENCED_REFUSED, &name, dialect::READER))
            }
        }
    }

    fn join_queue(&mut self, holder: Holder) -> Result<Action> {
        let settings = self.request.settings;
        holder.check()?;

        let mut blocks = Enclosing::of(&self.request.enclosing);
        blocks.retain(|it| it.block.may_block(&holder.queue, &holder.names()));
        if blocks.iter().any(|it| it.is_on(settings.database)) {
            return outcome_of(Failure::Nested, holder.name(0));
        }

        // The other blocks may be on this database too, but only PostgreSQL can tell.
        let mut enclosing = Vec::new();
        if settings.server == Server::Postgres {
            enclosing.extend(blocks.iter().map(|it| it.block.transaction));
        }

        let queue = blocks.last().map_or(&holder.queue, |it| &it.block.inner);
        let place = queue.join(settings.timeout.unwrap_or_else(|| holder.default_timeout()));
        let queue = queue.id() as u64;
        Ok(self.wait(Waiter { holder, place, queue, enclosing }))
    }

    fn wait(&mut self, waiter: Waiter) -> Action {
        let action = Action {
            duration: Some(waiter.place.remaining().min(dialect::WAIT_SLICE)),
            queue: waiter.queue,
            ..Action::cancellable(TENURE_CLIENT_FENCED_WAIT)
        };
        self.phase = Phase::Waiting(waiter);
        action
    }

    fn wait_again(&mut self, waiter: Waiter) -> Outcome {
        waiter.holder.check()?;
        if waiter.place.remaining().is_zero() {
            let message = waiter.place.timeout_message();
            let lock = waiter.holder.name(0);
            return Ok(Action::outcome(TENURE_CLIENT_FENCED_TIMEOUT, lock, message));
        }
        Ok(self.wait(waiter))
    }

    fn take_turn(&mut self, waiter: Waiter) -> Result<Action> {
        let Waiter { holder, place, enclosing, .. } = waiter;
        let turn = place.try_turn();
        let turn = turn.ok_or_else(|| Error::argument("another call of the queue has its turn"))?;

        let settings = self.request.settings;
        let mut transactions = Transactions::new(self.id, holder, settings, enclosing, place, turn);
        let action = transactions.start()?;
        Ok(self.run(Box::new(transactions), action))
    }

    fn run(&mut self, transactions: Box<Transactions>, action: Action) -> Action {
        let is_outcome = action.kind >= TENURE_CLIENT_FENCED_COMMITTED;
        if !is_outcome {
            self.phase = Phase::Running(transactions);
        }
        action
    }
}
