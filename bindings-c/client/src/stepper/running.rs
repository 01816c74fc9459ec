//! Translates the actions of a call that has its tokens.

use std::time::Duration;

use self_cell::self_cell;
use tenure::blocking::Pending;
use tenure_support::fenced::{
    self, Action as Next, Claim, Ending, QueuedCall, Request, Server, Stage, Turn,
};

use super::{
    abi::*,
    action::{Action, Answer, Outcome, outcome_of},
    holder::{Fence, Holder},
    nesting::{self, Registration},
    request::Settings,
    statement,
};
use crate::error::{Error, Result};

pub(super) struct Running {
    /// The handle of the call.
    id: u64,
    holder: Holder,
    settings: Settings,
    call: Call,
    place: Place,
    /// It is set while the block runs.
    registration: Option<Registration>,
}

/// What follows a step.
pub(super) enum Progress {
    Action(Action),
    /// The host must roll back, and then gets this outcome.
    RollBack(Outcome),
    End(Outcome),
}

/// Where a call is in its queue.
enum Place {
    New,
    /// The future is the place of a host that has no queue of its own.
    Waiting(Option<Pending<'static, Turn>>),
    First {
        _turn: Turn,
    },
}

self_cell!(
    struct Call {
        owner: Vec<Fence>,
        #[covariant]
        dependent: QueuedCall,
    }
);

impl Running {
    /// `enclosing` are the handles of the calls whose blocks may enclose this one.
    pub(super) fn new(
        id: u64,
        holder: Holder,
        fences: Vec<Fence>,
        settings: Settings,
        enclosing: &[u64],
    ) -> Self {
        let call = Call::new(fences, |fences| {
            let claims =
                fences.iter().map(|it| Claim { name: it.name.as_bytes(), token: it.token });
            let on_postgres = settings.isolation.filter(|_| settings.server == Server::Postgres);
            let request = Request {
                database: settings.database,
                isolation: on_postgres.map(|level| level.isolation),
                timeout: settings.timeout,
                idle_timeout: settings.idle_timeout,
                can_stop_block: holder.owns_lease,
                is_generic_client: true,
                ..Request::new(holder.kind(), claims.collect(), settings.server)
            };
            QueuedCall::new(request, &holder.queue, &nesting::open_blocks(enclosing))
        });
        Self { id, holder, settings, call, place: Place::New, registration: None }
    }

    /// Returns whether the call is the first of its queue within `timeout`.
    pub(super) fn wait_for_turn(&mut self, timeout: Duration) -> Result<bool> {
        let Place::Waiting(waiting) = &mut self.place else { return Err(not_waiting()) };
        let queue = &self.call.borrow_dependent().queue;

        let waiting = waiting.get_or_insert_with(|| Pending::new(queue.wait()));
        let Some(turn) = waiting.wait_timeout(timeout) else { return Ok(false) };
        self.place = Place::First { _turn: turn };
        Ok(true)
    }

    pub(super) fn step(&mut self, answer: &Answer) -> Result<Progress> {
        self.registration = None;
        if matches!((&self.place, answer), (Place::Waiting(_), Answer::Done { .. })) {
            let turn = self.call.borrow_dependent().queue.try_turn();
            let turn =
                turn.ok_or_else(|| Error::argument("another call of the queue has its turn"))?;
            self.place = Place::First { _turn: turn };
        }

        let cells: Vec<&str>;
        let answer = match answer {
            Answer::Done { row, .. } => {
                cells = row.iter().map(String::as_str).collect();
                fenced::Answer::Done { row: &cells, is_autocommit: false }
            }
            Answer::Failed(code) => fenced::Answer::Failed(code),
            Answer::Cancelled => fenced::Answer::Cancelled,
            Answer::Ended => fenced::Answer::Ended,
            Answer::AlreadyOpen => fenced::Answer::AlreadyOpen,
        };

        let next =
            self.call.with_dependent_mut(|_, call| call.step(&|| self.holder.state(), answer));
        Ok(self.translate(next))
    }

    fn translate(&mut self, next: Next) -> Progress {
        let call = self.call.borrow_dependent();
        Progress::Action(match next {
            Next::Wait(duration) => {
                if matches!(self.place, Place::New) {
                    self.place = Place::Waiting(None);
                }
                let wait = Action::lasting(TENURE_CLIENT_FENCED_WAIT, Some(duration));
                Action { queue: call.queue.id() as u64, ..wait }
            }
            Next::Pause(duration) => Action::lasting(TENURE_CLIENT_FENCED_PAUSE, Some(duration)),
            Next::Begin { stage, .. } => self.begin(stage),
            Next::Send(query) => statement::send(query, &self.settings),
            Next::RunBlock => {
                self.registration = Some(nesting::register(self.id, call.open_block()));
                Action::lasting(TENURE_CLIENT_FENCED_RUN_BLOCK, self.holder.time_to_limit())
            }
            Next::CommitInstall | Next::Commit => Action::new(TENURE_CLIENT_FENCED_COMMIT),
            Next::RollBack => Action::new(TENURE_CLIENT_FENCED_ROLL_BACK),
            Next::End(ending) => return self.end(&ending),
        })
    }

    /// MySQL cannot change the level of a transaction that has begun.
    fn begin(&self, stage: Stage) -> Action {
        let mut begin = Action::cancellable(TENURE_CLIENT_FENCED_BEGIN);
        if self.settings.server == Server::Mysql && stage != Stage::Install {
            begin.isolation = self.settings.isolation.map_or(0, |level| level.number);
        }
        begin
    }

    fn end(&self, ending: &Ending) -> Progress {
        let name = self.call.borrow_dependent().machine.claims()[ending.claim].name;
        let outcome = outcome_of(ending, name, &self.holder);
        if ending.rolls_back { Progress::RollBack(outcome) } else { Progress::End(outcome) }
    }
}

pub(super) fn not_waiting() -> Error {
    Error::argument("the last action of the fenced call is not WAIT, or its wait has succeeded")
}
