//! The requests that wait for the connection, and the order in which they are sent.
//!
//! A *lane* is a FIFO queue for one kind of request. Each kind has two lanes: one whose requests
//! are batched, and one for requests that must be sent *alone*, in a statement of their own.

use std::{collections::VecDeque, time::Duration};

use foldhash::HashSet;
use tenure_core::{Reply, RequestKind, Seniority};
use tenure_store::{Admission, LockName, StoreError};
use tokio::{sync::oneshot, time::Instant};

use super::{
    capacity::{Capacity, load_of},
    connection::{Operation, ROW_TIMEOUT, Request},
};

/// The most acquires that may wait. Renewals and releases are bounded by the leases granted.
const MAX_ACQUIRES: usize = 65_536;

/// The most requests that are sent alone before renewals are served again.
const MAX_ALONE: usize = 8;

/// The queues, in the order in which they are served between batches of renewals.
const LANES: [Lane; 6] = [
    Lane { operation: Operation::Renew, alone: false },
    Lane { operation: Operation::Renew, alone: true },
    Lane { operation: Operation::Release, alone: false },
    Lane { operation: Operation::Release, alone: true },
    Lane { operation: Operation::Acquire, alone: false },
    Lane { operation: Operation::Acquire, alone: true },
];
/// The index in [`LANES`] of the batched renewals.
const RENEWALS: usize = 0;

#[derive(Clone, Copy)]
pub(super) struct Lane {
    pub(super) operation: Operation,
    /// A batch has skipped these requests, so each needs a statement of its own.
    pub(super) alone: bool,
}

/// A request that has not been answered.
pub(super) struct Pending {
    pub(super) lock: LockName,
    pub(super) kind: RequestKind,
    pub(super) seniority: Option<Seniority>,
    pub(super) time_left: Duration,
    /// When the state machine stops waiting.
    pub(super) deadline: Instant,
    /// This is the release of a lease that is not known to be held, so its acquire may be queued.
    pub(super) cancels: bool,
    pub(super) admission: Admission,
    pub(super) reply: oneshot::Sender<Result<Reply, StoreError>>,
}

/// The requests to send next.
pub(super) struct Batch {
    pub(super) lane: Lane,
    pub(super) members: Vec<Pending>,
    pub(super) row_timeout: Duration,
}

/// Why a request is not sent.
#[derive(Clone, Copy)]
pub(super) enum Refusal {
    AtCapacity { held: usize },
    QueueFull,
    WaitedTooLong,
    Released,
}

#[derive(Default)]
pub(super) struct Queue {
    lanes: [VecDeque<Pending>; LANES.len()],
    /// The lane that was served last, other than that of renewals.
    last_lane: usize,
    /// The last batch took every renewal that was waiting, so another lane is next.
    renewals_served: bool,
}

impl Pending {
    pub(super) const fn request(&self) -> Request<'_> {
        Request { lock: &self.lock, kind: self.kind, seniority: self.seniority }
    }
}

impl Queue {
    pub(super) fn is_full(&self) -> bool {
        self.lanes[index(Operation::Acquire, false)].len() >= MAX_ACQUIRES
    }

    pub(super) fn push(&mut self, Lane { operation, alone }: Lane, pending: Pending) {
        self.lanes[index(operation, alone)].push_back(pending);
    }

    /// Takes the next batch. Requests that must not be sent are moved to `refused`.
    pub(super) fn take(
        &mut self,
        capacity: &Capacity,
        now: Instant,
        refused: &mut Vec<(Pending, Refusal)>,
    ) -> Option<Batch> {
        // Remove stale requests from the front of every lane, also of those that are not served
        // now.
        for lane in &mut self.lanes {
            while lane.front().is_some_and(|pending| is_stale(pending, now)) {
                refused.extend(lane.pop_front().map(|pending| (pending, Refusal::WaitedTooLong)));
            }
        }

        loop {
            let next = self.next_lane()?;
            let lane = LANES[next];
            let waiting = self.lanes[next].len();
            let members = self.take_from(next, capacity, now, refused);
            self.renewals_served = next == RENEWALS && self.lanes[RENEWALS].is_empty();
            let Some(deadline) = members.iter().map(|pending| pending.deadline).min() else {
                continue;
            };
            if lane.operation == Operation::Release {
                self.cancel_acquires(&members, refused);
            }
            // Requests that are sent alone may each wait for a locked row, one after another. So
            // they share the row timeout, and half of the time until the earliest deadline.
            let (sent, waiting) = if lane.alone { (members.len(), waiting) } else { (1, 1) };
            let row_timeout = ROW_TIMEOUT
                .div_f64(sent as f64)
                .min(deadline.saturating_duration_since(now).div_f64(2.0 * waiting as f64));
            return Some(Batch { lane, members, row_timeout });
        }
    }

    /// Chooses the lane to serve. Renewals alternate with the other lanes, which rotate.
    fn next_lane(&mut self) -> Option<usize> {
        let renewals = (!self.lanes[RENEWALS].is_empty()).then_some(RENEWALS);
        if renewals.is_some() && !self.renewals_served {
            return renewals;
        }

        let mut others = (1..=LANES.len()).map(|step| (self.last_lane + step) % LANES.len());
        match others.find(|&lane| lane != RENEWALS && !self.lanes[lane].is_empty()) {
            Some(lane) => {
                self.last_lane = lane;
                Some(lane)
            }
            None => renewals,
        }
    }

    fn take_from(
        &mut self,
        lane: usize,
        capacity: &Capacity,
        now: Instant,
        refused: &mut Vec<(Pending, Refusal)>,
    ) -> Vec<Pending> {
        let most = match LANES[lane] {
            Lane { alone: true, .. } => MAX_ALONE,
            Lane { operation: Operation::Acquire, .. } if capacity.needs_commit_sample() => 1,
            Lane { operation, .. } => capacity.batch_size(operation),
        };
        let queue = &mut self.lanes[lane];
        let mut members = Vec::with_capacity(most.min(queue.len()));
        let mut load = 0.0;
        while members.len() < most
            && let Some(pending) = queue.pop_front()
        {
            if is_stale(&pending, now) {
                refused.push((pending, Refusal::WaitedTooLong));
                continue;
            }
            if let RequestKind::Acquire { term, .. } = pending.kind {
                if !capacity.admits(load + load_of(term)) {
                    refused.push((pending, Refusal::AtCapacity { held: capacity.held() }));
                    continue;
                }
                load += load_of(term);
            }
            pending.admission.admit();
            members.push(pending);
        }
        if queue.is_empty() {
            queue.shrink_to(1024);
        }
        members
    }

    /// Removes the acquires that `releases` would overtake. Their grants would never be released.
    fn cancel_acquires(&mut self, releases: &[Pending], refused: &mut Vec<(Pending, Refusal)>) {
        let cancelling = releases.iter().filter(|release| release.cancels);
        let attempts: HashSet<_> = cancelling.map(|one| (&one.lock, one.kind.nonce())).collect();
        if attempts.is_empty() {
            return;
        }
        for alone in [false, true] {
            let queue = &mut self.lanes[index(Operation::Acquire, alone)];
            for pending in std::mem::take(queue) {
                if attempts.contains(&(&pending.lock, pending.kind.nonce())) {
                    refused.push((pending, Refusal::Released));
                } else {
                    queue.push_back(pending);
                }
            }
        }
    }
}

const fn index(operation: Operation, alone: bool) -> usize {
    operation as usize * 2 + alone as usize
}

/// Returns whether the caller has gone, or has too little time left for a reply.
fn is_stale(pending: &Pending, now: Instant) -> bool {
    pending.reply.is_closed() || now + pending.time_left / 4 > pending.deadline
}
