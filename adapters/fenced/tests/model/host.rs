//! Carries out the actions of one call, makes some of them fail, and checks each.

use std::time::Duration;

use tenure_core::Instant;
use tenure_fenced::{
    Action, Answer, Ending, Holder, LeaseState, Machine, Outcome, Query, Queue, Request, Situation,
};

use super::{choices::Choices, database::Database};

pub(super) const TOKEN: u64 = 34;
pub(super) const TIMEOUT: Duration = Duration::from_secs(3);

/// How long a statement waits for a locked row.
const ROW_WAIT: Duration = Duration::from_secs(1);
const ROUND_TRIP: Duration = Duration::from_millis(1);

/// How long after its timeout a call may still run.
const SLACK: Duration = Duration::from_secs(3);

const RIVAL: u32 = 1;
const DISCONNECTED: &str = "";

/// What outlasts a call.
pub(super) struct World<'a> {
    pub(super) choices: Choices<'a>,
    pub(super) database: Database,
    pub(super) queue: Queue,
    pub(super) now: Instant,
    pub(super) lease: LeaseState,
}

pub(super) struct Report {
    pub(super) outcome: Outcome,
    /// Whether anything has happened that may keep the call from committing.
    pub(super) was_disturbed: bool,
}

pub(super) struct Host<'w, 'a> {
    world: &'w mut World<'a>,
    request: &'w Request<'w>,
    started_at: Instant,
    was_disturbed: bool,
    is_cancelled: bool,
    has_run_block: bool,
    /// Whether the block has outlasted a time limit at which it is stopped.
    is_overdue: bool,
    /// Whether the client owes a rollback, even if the server has ended the transaction.
    has_begun: bool,
    /// Whether a failure may have left the session's settings changed.
    is_session_broken: bool,
}

/// The owned form of an [`Answer`].
enum Reply {
    Row(Vec<String>),
    Other(Answer<'static>),
}

const DONE: Reply = Reply::Other(Answer::DONE);

impl<'w, 'a> Host<'w, 'a> {
    pub(super) fn new(world: &'w mut World<'a>, request: &'w Request<'w>) -> Self {
        world.database.has_short_wait = false;
        Self {
            started_at: world.now,
            was_disturbed: world.lease != LeaseState::Held || world.database.fence > TOKEN,
            world,
            request,
            is_cancelled: false,
            has_run_block: false,
            is_overdue: false,
            has_begun: false,
            is_session_broken: false,
        }
    }

    pub(super) fn run(mut self, mut machine: Machine<'_>) -> Report {
        let mut reply = DONE;
        loop {
            let action = self.step(&mut machine, &reply);
            self.pass(ROUND_TRIP);
            assert!(self.elapsed() < TIMEOUT + SLACK, "the call outlasts its timeout");

            reply = match action {
                Action::Wait(limit) => self.wait(limit),
                Action::Pause(pause) => {
                    self.pass(pause);
                    DONE
                }
                Action::Begin { .. } => self.begin(),
                Action::Send(query) => self.send(&query),
                Action::RunBlock => self.run_block(),
                Action::CommitInstall | Action::Commit => self.commit(action == Action::Commit),
                Action::RollBack => self.roll_back(),
                Action::End(ending) => return self.end(&ending),
            };
            self.interfere();
        }
    }

    fn step(&mut self, machine: &mut Machine<'_>, reply: &Reply) -> Action {
        let cells: Vec<&str>;
        let answer = match reply {
            Reply::Row(row) => {
                cells = row.iter().map(String::as_str).collect();
                Answer::Done { row: &cells, is_autocommit: false }
            }
            Reply::Other(answer) => *answer,
        };

        let World { now, queue, lease, .. } = self.world;
        machine.step(&mut Situation { now: *now, queue, lease: &|| *lease }, answer)
    }

    /// Lets the lease end, and rivals act, between two actions.
    fn interfere(&mut self) {
        let has_lease = matches!(self.request.holder, Holder::Lease { .. });
        let World { choices, database, lease, .. } = self.world;
        let is_row_free = database.open.as_ref().is_none_or(|open| open.fence.is_none());

        match choices.below(128) {
            1 if has_lease && *lease == LeaseState::Held => {
                *lease = LeaseState::Ended;
                // A loss after the block has begun must change nothing.
                self.was_disturbed |= !self.has_run_block;
            }
            2 if is_row_free && database.blocker.is_none() => {
                database.fence = TOKEN + 1;
                self.was_disturbed = true;
            }
            3 | 4 if is_row_free && database.blocker.is_none() => {
                database.blocker = Some(RIVAL);
                self.was_disturbed = true;
            }
            5..=8 if database.blocker == Some(RIVAL) => database.blocker = None,
            _ => {}
        }
    }

    fn wait(&mut self, limit: Duration) -> Reply {
        if self.cancels() {
            return Reply::Other(Answer::Cancelled);
        }

        // An earlier call that is slow usually stays so.
        let has_waited = self.elapsed() >= ROW_WAIT;
        let is_behind = if has_waited { self.world.choices.below(4) > 0 } else { self.disturbs(8) };
        if !is_behind {
            return DONE;
        }

        self.pass(limit);
        Reply::Other(Answer::Failed(""))
    }

    fn begin(&mut self) -> Reply {
        assert!(!self.has_run_block && !self.has_begun, "a transaction follows the block's");
        assert!(!self.is_cancelled, "a transaction begins after a cancellation");
        assert_eq!(self.world.lease, LeaseState::Held, "a transaction begins after a loss");

        if self.cancels() {
            Reply::Other(Answer::Cancelled)
        } else if self.disturbs(64) {
            Reply::Other(Answer::AlreadyOpen)
        } else if self.disturbs(32) {
            Reply::Other(Answer::Failed(self.any_error()))
        } else {
            self.world.database.begin();
            self.has_begun = true;
            DONE
        }
    }

    fn send(&mut self, query: &Query) -> Reply {
        let must_finish = self.has_run_block || query.changes_session;
        assert!(!(must_finish && query.is_cancellable), "a cancellation could interrupt {query:?}");

        if query.is_cancellable && self.cancels() {
            self.world.database.fail();
            return Reply::Other(Answer::Cancelled);
        }
        let result = if self.disturbs(64) {
            Err(self.any_error())
        } else {
            self.world.database.execute(query)
        };

        let code = match result {
            Ok(row) => return Reply::Row(row),
            Err(code) => code,
        };
        if code == self.world.database.codes().busy {
            self.pass(ROW_WAIT);
        }
        self.is_session_broken |= code == DISCONNECTED || query.changes_session;
        self.world.database.fail();
        Reply::Other(Answer::Failed(code))
    }

    fn run_block(&mut self) -> Reply {
        assert!(!self.has_run_block, "the block runs twice");
        assert!(!self.is_cancelled, "the block runs after a cancellation");
        assert_eq!(self.world.lease, LeaseState::Held, "the block runs after a loss");
        assert_eq!(self.world.database.fence, TOKEN, "the token is not installed, or is stale");
        assert_eq!(self.world.database.transaction().fence, Some(TOKEN), "the fence is not locked");
        if let Holder::Lease { commits, .. } = &self.request.holder {
            assert!(commits.count().is_unknown, "the error of a loss would not count this block");
        }

        self.has_run_block = true;
        if self.cancels() {
            return Reply::Other(Answer::Cancelled);
        }

        // The block may swallow an error, or roll back and go on.
        if self.disturbs(16) {
            self.world.database.fail();
        } else if self.disturbs(16) {
            self.world.database.open = None;
            self.world.database.begin();
        }
        self.world.database.transaction().has_paid = true;

        if matches!(self.request.holder, Holder::Lease { .. }) && self.world.choices.one_in(8) {
            self.world.lease = LeaseState::PastTimeLimit;
            self.is_overdue = self.request.can_stop_block;
            self.was_disturbed |= self.is_overdue;
        }
        if self.disturbs(16) { Reply::Other(Answer::Failed("")) } else { DONE }
    }

    fn commit(&mut self, is_of_block: bool) -> Reply {
        assert_eq!(is_of_block, self.has_run_block, "the wrong kind of commit");
        assert!(!self.is_overdue, "a block commits after it was stopped");
        assert!(!self.is_cancelled, "a transaction commits after a cancellation");

        if self.disturbs(16) {
            return Reply::Other(Answer::Failed(self.world.database.codes().conflict));
        }
        if self.disturbs(32) {
            return Reply::Other(Answer::Ended);
        }
        if self.disturbs(16) {
            // The connection fails before or after the server has committed.
            if self.world.choices.one_in(2) {
                self.world.database.commit();
            }
            return Reply::Other(Answer::Failed(DISCONNECTED));
        }

        self.world.database.commit();
        self.has_begun = false;
        DONE
    }

    fn roll_back(&mut self) -> Reply {
        assert!(self.has_begun, "a rollback has no transaction");
        self.has_begun = false;
        self.world.database.open = None;
        DONE
    }

    fn end(mut self, ending: &Ending) -> Report {
        if ending.rolls_back {
            self.roll_back();
        }
        self.world.queue.end_turn(self.world.now);

        assert!(!self.has_begun, "a transaction stays open");
        assert!(!self.world.database.has_short_wait || self.is_session_broken, "a setting stays");
        assert!(ending.outcome != Outcome::Timeout || self.elapsed() >= TIMEOUT, "gives up early");
        assert!(ending.outcome != Outcome::Cancelled || self.is_cancelled, "nobody has cancelled");
        Report { outcome: ending.outcome, was_disturbed: self.was_disturbed }
    }

    fn any_error(&mut self) -> &'static str {
        let codes = self.world.database.codes();
        [DISCONNECTED, codes.conflict, codes.no_table][usize::from(self.world.choices.below(3))]
    }

    fn cancels(&mut self) -> bool {
        self.is_cancelled |= self.disturbs(64);
        self.is_cancelled
    }

    /// Decides whether something goes wrong, which happens about once in `times`.
    fn disturbs(&mut self, times: u8) -> bool {
        let happens = self.world.choices.one_in(times);
        self.was_disturbed |= happens;
        happens
    }

    fn pass(&mut self, time: Duration) {
        self.world.now = self.world.now.checked_add(time).expect("a call takes only seconds");
    }

    fn elapsed(&self) -> Duration {
        self.world.now.saturating_since(self.started_at)
    }
}
