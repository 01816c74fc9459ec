//! A waiter's *mark*, which makes the releases of its lock notify [`CHANNEL`](super::CHANNEL).
//!
//! `NOTIFY` holds a server-wide lock until its commit is on disk, and signals every listener. So a
//! release notifies only if somebody may wait. Each lock belongs to one of 1,024 [`Bucket`]s, and a
//! mark is a shared advisory lock on that bucket, held by the session that listens.
//!
//! A release tries to lock the bucket exclusively until it commits. No wake-up is missed:
//!
//! - If the mark came first, that try fails, and the release notifies.
//! - If the release came first, the mark is refused until the release has committed. The waiter asks
//!   for the lock again once it has its mark, and then finds it free.
//!
//! A session's locks do not conflict with each other, so a driver wakes its own waiters after each of
//! its releases. A mark is only ever tried, because renewals may share the session.

use core::{fmt, time::Duration};

use crate::sql::Key;

/// The first key of a mark's advisory lock: `TENU` in ASCII. The second is the bucket.
pub const CLASS: i32 = 0x5445_4e55;

/// The most marks of one session. By default, that is a session's share of the server's lock table.
pub const MAX_MARKS: usize = 64;

/// The pause after a failure. It doubles, because a release keeps its bucket for one commit, which
/// may be slow.
const FIRST_PAUSE: Duration = Duration::from_millis(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

const BUCKETS: u16 = 1024;

/// The group of locks that share a mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Bucket(u16);

/// A set of buckets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Buckets([u64; BUCKETS as usize / 64]);

/// The marks of one session. Call [`plan`](Self::plan) whenever a wait begins or ends, send the
/// change unless it is empty, and pass it to [`settle`](Self::settle) before the next plan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "bindings keep it between calls")]
pub struct Marks {
    /// The marks that the session has.
    pub held: Buckets,
    /// Those that it may have, because their statement failed. An error does not undo a mark.
    pub in_doubt: Buckets,
    /// The buckets whose waiters have gone on without a mark.
    pub missing: Buckets,
    /// The number of consecutive changes that have failed.
    pub failures: u32,
}

/// The marks to drop and to take. It displays as their statement, which has no parameters.
#[derive(Clone, Copy, Debug)]
pub struct Change {
    wanted: Buckets,
    to_drop: Buckets,
    to_take: Buckets,
}

/// What a driver does after a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "a driver must act on every field")]
pub struct Settled {
    /// The buckets whose waiters must be woken, because they may have missed a release. A waiter
    /// whose wait began with this change asks again anyway.
    pub late: Buckets,
    /// When to plan again, even if no wait begins or ends.
    pub retry_after: Option<Duration>,
}

impl Bucket {
    /// Returns the first ten bits of the SHA-256 of `lock`, up to its first `~`.
    ///
    /// The suffix of each [`Role`](tenure_core::Role) begins with that character, so one mark
    /// covers all slots of a semaphore. A release computes the same number from the lease's row.
    #[must_use]
    pub fn of(lock: &[u8]) -> Self {
        let owner = lock.split(|byte| *byte == b'~').next().unwrap_or(lock);
        let [first, second, ..] = Key::of(owner).number().to_be_bytes();
        Self(u16::from_be_bytes([first, second]) >> 6)
    }

    /// Returns the bucket with this number, if there is one.
    #[must_use]
    pub fn new(number: u32) -> Option<Self> {
        u16::try_from(number).ok().filter(|number| *number < BUCKETS).map(Self)
    }

    /// Returns the second key of the bucket's advisory lock.
    #[must_use]
    pub const fn number(self) -> u16 {
        self.0
    }

    /// Returns the index of the bucket's word in a set, and its bit in that word.
    const fn position(self) -> (usize, u64) {
        (self.0 as usize / 64, 1 << (self.0 % 64))
    }
}

impl Buckets {
    /// Returns the buckets in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = Bucket> + '_ {
        (0..BUCKETS).map(Bucket).filter(|bucket| {
            let (index, bit) = bucket.position();
            self.0.get(index).is_some_and(|word| word & bit != 0)
        })
    }

    fn len(&self) -> usize {
        self.0.iter().map(|word| word.count_ones() as usize).sum()
    }

    fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn with(mut self, other: &Self) -> Self {
        for (word, other) in self.0.iter_mut().zip(&other.0) {
            *word |= other;
        }
        self
    }

    fn without(mut self, other: &Self) -> Self {
        for (word, other) in self.0.iter_mut().zip(&other.0) {
            *word &= !other;
        }
        self
    }
}

impl FromIterator<Bucket> for Buckets {
    fn from_iter<I: IntoIterator<Item = Bucket>>(buckets: I) -> Self {
        let mut set = Self::default();
        for (index, bit) in buckets.into_iter().map(Bucket::position) {
            if let Some(word) = set.0.get_mut(index) {
                *word |= bit;
            }
        }
        set
    }
}

impl Marks {
    /// Returns the next change towards a mark for each `wanted` bucket, and for no other.
    ///
    /// The server counts how often a session has taken a lock. So a mark that is in doubt is
    /// dropped, and taken again only by a later change.
    #[must_use]
    pub fn plan(&self, wanted: Buckets) -> Change {
        let occupied = self.held.with(&self.in_doubt);
        let room = MAX_MARKS.saturating_sub(occupied.len());
        Change {
            wanted,
            to_drop: self.held.without(&wanted).with(&self.in_doubt),
            to_take: wanted.without(&occupied).iter().take(room).collect(),
        }
    }

    /// Records the outcome of `change`. `reply` is the statement's one cell, or `None` if the
    /// statement has failed or the change is empty.
    pub fn settle(&mut self, change: &Change, reply: Option<&[u8]>) -> Settled {
        let Change { wanted, to_drop, to_take } = change;
        let first_tries = to_take.without(&self.missing);
        let late = to_take.without(&first_tries);

        self.held = self.held.without(to_drop);
        if let Some(taken) = reply.and_then(|reply| change.taken(reply)) {
            self.held = self.held.with(&taken);
            self.in_doubt = Buckets::default();
        } else {
            self.in_doubt = to_drop.with(to_take);
        }
        self.missing = wanted.without(&self.held);

        // Another waiter's many failures must not delay the second try of a new one.
        if !first_tries.without(&self.held).is_empty() {
            self.failures = 0;
        }
        let has_failed = !to_take.without(&self.held).with(&self.in_doubt).is_empty();
        let retry_after = if has_failed {
            Some(self.next_pause())
        } else {
            let has_more = !self.plan(*wanted).is_empty();
            has_more.then_some(Duration::ZERO)
        };
        Settled { late, retry_after }
    }

    fn next_pause(&mut self) -> Duration {
        let pause = FIRST_PAUSE.saturating_mul(2_u32.saturating_pow(self.failures));
        self.failures = self.failures.saturating_add(1);
        pause.min(LONGEST_PAUSE)
    }
}

impl Change {
    /// Returns whether there is no statement to send.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.to_drop.with(&self.to_take).is_empty()
    }

    /// Parses the reply, which has a `t` or an `f` for each call of the statement.
    fn taken(&self, reply: &[u8]) -> Option<Buckets> {
        let tries = reply.get(self.to_drop.len()..)?;
        let is_valid =
            tries.len() == self.to_take.len() && reply.iter().all(|it| matches!(it, b't' | b'f'));
        let granted = self.to_take.iter().zip(tries).filter(|(_, result)| **result == b't');
        is_valid.then(|| granted.map(|(bucket, _)| bucket).collect())
    }
}

/// The buckets are in arrays, because `pg_stat_statements` keeps an entry for each number of calls.
impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SELECT concat(''")?;
        write_calls(f, "pg_advisory_unlock_shared", &self.to_drop)?;
        write_calls(f, "pg_try_advisory_lock_shared", &self.to_take)?;
        f.write_str(")")
    }
}

/// Writes an argument that calls `function` for each bucket, and joins the results.
fn write_calls(f: &mut fmt::Formatter<'_>, function: &str, buckets: &Buckets) -> fmt::Result {
    if buckets.is_empty() {
        return Ok(());
    }

    write!(f, ", (SELECT string_agg(concat({function}({CLASS}, n)), '') FROM unnest('")?;
    let mut separator = "{";
    for Bucket(number) in buckets.iter() {
        write!(f, "{separator}{number}")?;
        separator = ",";
    }
    f.write_str("}'::int[]) AS n)")
}

#[cfg(test)]
mod tests {
    use alloc::{format, string::ToString as _};

    use tenure_core::Role;

    use super::*;

    fn buckets(numbers: &[u16]) -> Buckets {
        numbers.iter().copied().map(Bucket).collect()
    }

    #[test]
    fn all_roles_of_a_name_share_its_bucket() {
        // The SHA-256 begins with 0x2a3b.
        assert_eq!(Bucket::of(b"nightly").number(), 168);
        for role in [Role::Turnstile, Role::Done, Role::Slot(127), Role::Queue(3)] {
            assert_eq!(Bucket::of(format!("nightly{role}").as_bytes()).number(), 168);
        }
    }

    #[test]
    fn one_statement_drops_and_takes_marks() {
        let mut marks = Marks { held: buckets(&[1, 2]), ..Marks::default() };
        let change = marks.plan(buckets(&[2, 3, 1023]));
        assert_eq!(
            change.to_string(),
            "SELECT concat('', (SELECT string_agg(concat(pg_advisory_unlock_shared(1413828181, n)), '') \
             FROM unnest('{1}'::int[]) AS n), \
             (SELECT string_agg(concat(pg_try_advisory_lock_shared(1413828181, n)), '') \
             FROM unnest('{3,1023}'::int[]) AS n))"
        );

        let settled = marks.settle(&change, Some(b"tft"));
        assert_eq!((marks.held, marks.missing), (buckets(&[2, 1023]), buckets(&[3])));
        assert_eq!(settled, Settled { late: buckets(&[]), retry_after: Some(FIRST_PAUSE) });
    }

    #[test]
    fn a_malformed_reply_leaves_the_marks_in_doubt() {
        for reply in ["", "t", "ttt", "t1"] {
            let mut marks = Marks::default();
            let change = marks.plan(buckets(&[1, 2]));
            marks.settle(&change, Some(reply.as_bytes()));
            assert_eq!((marks.held, marks.in_doubt), (buckets(&[]), buckets(&[1, 2])), "{reply}");
        }
    }

    #[test]
    fn the_pause_grows_until_another_waiter_is_refused() {
        let mut marks = Marks::default();
        let mut refuse = |wanted: &[u16], reply: &[u8]| {
            let change = marks.plan(buckets(wanted));
            marks.settle(&change, Some(reply)).retry_after.unwrap().as_millis()
        };
        let pauses = [(); 40].map(|()| refuse(&[1], b"f"));
        assert_eq!(pauses[..10], [5, 10, 20, 40, 80, 160, 320, 640, 1_000, 1_000]);
        assert_eq!(pauses[39], 1_000);
        assert_eq!(refuse(&[1, 2], b"ft"), 1_000);
        assert_eq!(refuse(&[1, 2, 3], b"ff"), 5);
    }
}
