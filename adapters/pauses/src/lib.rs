//! The rules of the test that pauses the user's code at every possible place, for all languages.
//!
//! The test has two *sides*, which are functions of the user's: the first loses its lease while it
//! is paused, and the rival then acquires the lock. A *point* is a place at which a side can be
//! paused, and a *schedule* picks one point of each side.
//!
//! An [`Exploration`] decides which side runs, when the lease expires, and what the verdict is. Its
//! driver runs the two sides on a memory store, reports what they do, and carries out each
//! [`Action`].
#![no_std]

extern crate alloc;

mod blocking;
mod coverage;
mod exploration;
mod failure;
mod party;
mod run;
mod schedule;
mod timeline;

use alloc::{string::String, vec::Vec};
use core::time::Duration;

use tenure_core::Token;

pub use self::exploration::Exploration;

/// One of the two functions under test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The function that is paused and loses its lease, which messages call A.
    First,
    /// The function that acquires the lock after that lease has expired, which messages call B.
    Rival,
}

impl Side {
    const fn other(self) -> Self {
        match self {
            Self::First => Self::Rival,
            Self::Rival => Self::First,
        }
    }

    const fn letter(self) -> char {
        match self {
            Self::First => 'A',
            Self::Rival => 'B',
        }
    }
}

/// The user's options, and what the driver can do.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The only schedule to run, in the form in which a failure's message gives it.
    pub replay: Option<String>,
    /// The maximum number of schedules to run.
    pub max_schedules: Option<u32>,
    /// The longest time for all schedules together.
    pub timeout: Option<Duration>,
    /// After how long without progress a side counts as blocked.
    pub blocked_after: Option<Duration>,
    /// Whether the driver can answer [`Action::AskIfBlocked`].
    pub can_ask: bool,
    /// Whether two otherwise equal runs may pass different numbers of points, as they can when
    /// wake-ups arrive through a socket.
    pub points_may_vary: bool,
    /// Whether the driver has the user's database, in which it adds points, detects blocking and
    /// removes the fences' rows.
    pub has_database: bool,
    /// The language whose options and features the messages name.
    pub language: Language,
}

/// The language of the functions under test.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Language {
    /// Rust.
    #[default]
    Rust,
    /// Python, in which a lazy store stands for the side's store.
    Python,
    /// JavaScript, whose options are in camel case.
    JavaScript,
}

/// A place at which a side can be paused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Point<'a> {
    /// A point in the user's code, with its label.
    User(&'a str),
    /// A point at one of Tenure's own statements, with its label. The timeline shows it only if the
    /// side is paused there, because an [`Event::Step`] tells what those statements did.
    Own(&'a str),
}

/// What a side has done, apart from reaching a point.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The store has granted it a lock.
    Granted(Grant),
    /// It has released a lock, which may have expired.
    Released(Grant),
    /// The store has answered that a lock is held.
    Busy,
    /// It has done something in the database. The text is a predicate, such as `commits`.
    Step(String),
    /// Its function has ended. The text shows the value or the error, and may be empty.
    Ended(Ending, String),
}

/// A granted lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    /// Its name in the store.
    pub name: Vec<u8>,
    /// Its fencing token.
    pub token: Token,
}

/// How a side's function has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// Without an error.
    Returned,
    /// With the error for a lost lease.
    LeaseLost,
    /// With another error that a pause may cause, such as a stale token.
    Refused,
    /// With any other error, which fails the test.
    Failed,
}

/// What the driver does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Create a new store, and call the user's setup.
    Setup,
    /// Start the side's function, without waiting for it.
    Start(Side),
    /// Let the side go on from the point at which it has waited longest.
    Resume(Side),
    /// Free the first side's locks, and go on confirming its renewals and releases.
    Expire,
    /// Tell the first side's leases that they are lost.
    RevealLoss,
    /// Wait until a side has reported something, for at most this long.
    Wait(Duration),
    /// Ask the user whether a statement is blocked, and call [`Exploration::answered`].
    AskIfBlocked,
    /// Call the user's check, and [`Exploration::check_failed`] if that fails.
    Check,
    /// The test has passed.
    Pass {
        /// How many schedules ran.
        schedules: u32,
        /// In how many of them one side had to wait for the other.
        blocked: u32,
    },
    /// The test has failed. A side may still be running.
    Fail {
        /// The explanation, with the timeline.
        message: String,
        /// The value of [`Options::replay`] that repeats the failure, if it has a schedule.
        replay: Option<String>,
    },
}
