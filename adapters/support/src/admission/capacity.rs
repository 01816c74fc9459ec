//! Estimates how many leases a connection can keep renewed.
//!
//! The *load* is the number of renewals per second that the held leases need. A statement is taken
//! to cost a fixed time for its commit, plus a time for each row that it writes. Both are measured.

use std::{collections::VecDeque, hash::BuildHasher as _, time::Duration};

use foldhash::{HashMap, quality::RandomState};
use tenure_core::{Promise, Reply};
use tokio::time::Instant;

use super::connection::{Operation, Request};

/// The share of the connection's time that renewals may need. The rest absorbs stalls and errors of
/// the estimate.
const RENEWAL_SHARE: f64 = 0.5;

/// A batch that writes fewer rows than this spends most of its time on the round trip and the
/// commit, so it says little about the cost of a row.
const MIN_BATCH: usize = 32;

/// The size of a batch of acquires until the cost of a row is known.
const PROBE_BATCH: usize = 64;

/// The longest that a batch should take, in seconds. Renewals have to wait for it.
const BATCH_TIME: f64 = 0.1;

/// How many recent measurements of each kind are kept.
const SAMPLES: usize = 16;
const SAMPLE_LIFETIME: Duration = Duration::from_secs(10);
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// The leases that are held, and the measured cost of writing to them.
#[derive(Default)]
pub(super) struct Capacity {
    /// Derives the keys of `held`.
    hasher: RandomState,
    held: HashMap<u64, Held>,
    /// The renewals a second that `held` needs.
    load: f64,
    swept: Option<Instant>,
    /// The durations of recent statements that wrote one row, in seconds.
    commits: VecDeque<f64>,
    /// Whether the last statement wrote nothing. The next one then probably writes nothing either,
    /// so it is not sent alone just to time a commit.
    read_only: bool,
    batches: VecDeque<Sample>,
    /// The seconds that one more row adds to a batch.
    row_cost: Option<f64>,
}

struct Held {
    load: f64,
    expires: Instant,
}

#[derive(Clone, Copy)]
struct Sample {
    at: Instant,
    rows: f64,
    seconds: f64,
}

/// Returns the renewals a second that a lease needs. It is renewed after a third of its TTL.
pub(super) fn load_of(term: Duration) -> f64 {
    3.0 / term.as_secs_f64().max(0.1)
}

impl Capacity {
    /// Returns whether `extra` more renewals a second can be sustained.
    pub(super) fn admits(&self, extra: f64) -> bool {
        let Some(row_cost) = self.row_cost else { return true };
        let cost = row_cost + self.commit_cost() / self.batch_size(Operation::Renew) as f64;
        self.held.len() < MIN_BATCH || (self.load + extra) * cost <= RENEWAL_SHARE
    }

    pub(super) fn held(&self) -> usize {
        self.held.len()
    }

    /// Returns the most requests to send in one statement.
    pub(super) fn batch_size(&self, operation: Operation) -> usize {
        let most = if operation == Operation::Renew { 1024 } else { 256 };
        match self.row_cost {
            Some(cost) => ((BATCH_TIME / cost) as usize).clamp(MIN_BATCH, most),
            None if operation != Operation::Acquire => most,
            None => PROBE_BATCH,
        }
    }

    /// Returns whether a statement with one row should be timed before the next batch of acquires.
    pub(super) fn needs_commit_sample(&self) -> bool {
        self.commits.len() < 2 && !self.read_only
    }

    /// Records what `reply` says about the lease. Returns whether the server wrote a row.
    pub(super) fn observe(&mut self, request: Request<'_>, reply: Reply, now: Instant) -> bool {
        if let Reply::Granted { promise: Promise::Term(term), .. } | Reply::Renewed { term } = reply
        {
            let held = Held { load: load_of(term), expires: now + term };
            self.load += held.load;
            if let Some(old) = self.held.insert(self.id(request), held) {
                self.load -= old.load;
            }
            return true;
        }
        if matches!(reply, Reply::Gone | Reply::Released) {
            self.forget(request);
        }
        reply == Reply::Released
    }

    /// Stops counting a lease. Returns whether it was held.
    pub(super) fn forget(&mut self, request: Request<'_>) -> bool {
        let Some(held) = self.held.remove(&self.id(request)) else { return false };
        self.load -= held.load;
        true
    }

    /// Records that a statement of `sent` requests wrote `written` rows.
    pub(super) fn measure(&mut self, sent: usize, written: usize, took: Duration, now: Instant) {
        let seconds = took.as_secs_f64();
        self.read_only = written == 0;
        if sent == 1 && written == 1 {
            push(&mut self.commits, seconds);
        } else if written >= MIN_BATCH && written * 4 >= sent * 3 {
            push(&mut self.batches, Sample { at: now, rows: written as f64, seconds });
            self.estimate();
        }
    }

    /// Forgets expired leases and old measurements, at most once a second.
    pub(super) fn sweep(&mut self, now: Instant) {
        if self.swept.is_some_and(|swept| now < swept + SWEEP_INTERVAL) {
            return;
        }
        self.swept = Some(now);
        self.held.retain(|_, held| held.expires > now);
        self.held.shrink_to(self.held.len() * 2);
        self.load = self.held.values().map(|held| held.load).sum();
        self.batches.retain(|sample| now < sample.at + SAMPLE_LIFETIME);
        self.estimate();
    }

    /// Updates `row_cost` from the recent batches. The slowest quarter is left out, so that a
    /// single stall does not cause acquires to be refused.
    fn estimate(&mut self) {
        let commit = self.commit_cost();
        // The commit may have been timed during a stall, so at least a tenth of a batch's time is
        // always attributed to its rows.
        let without_commit = |sample: &Sample| Sample {
            seconds: (sample.seconds - commit).max(sample.seconds / 10.0),
            ..*sample
        };
        let mut samples: Vec<_> = self.batches.iter().map(without_commit).collect();
        samples.sort_by(|a, b| (a.seconds / a.rows).total_cmp(&(b.seconds / b.rows)));
        samples.truncate(samples.len() * 3 / 4);

        let seconds: f64 = samples.iter().map(|sample| sample.seconds).sum();
        let rows: f64 = samples.iter().map(|sample| sample.rows).sum();
        self.row_cost = (samples.len() >= 2).then_some(seconds / rows);
    }

    fn commit_cost(&self) -> f64 {
        self.commits.iter().copied().reduce(f64::min).unwrap_or_default()
    }

    fn id(&self, request: Request<'_>) -> u64 {
        self.hasher.hash_one((request.lock, request.kind.nonce()))
    }
}

fn push<T>(recent: &mut VecDeque<T>, sample: T) {
    if recent.len() == SAMPLES {
        recent.pop_front();
    }
    recent.push_back(sample);
}
