//! The memory store's locks, queues, sessions and fences, and how each request changes them.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ops::Bound,
    time::Duration,
};

use tenure_core::{
    Assurance, Detached, Instant, Leader, Nonce, Promise, Reply, RequestKind, SharedFence, Token,
    Waiting,
};
use tenure_store::{Grant, HolderInfo, Inspection, LeaderRecord, LockName, LockStatus, Notices};

/// The configuration of a store: how waiters wait, and how long leases last.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rules {
    pub(crate) waiting: Waiting,
    pub(crate) assurance: Assurance,
    pub(crate) max_ttl: Option<Duration>,
    pub(crate) has_readers: bool,
}

/// The store's data. It reads no clock, takes no mutex and never waits: each call is atomic.
#[derive(Debug, Default)]
pub(crate) struct State {
    locks: BTreeMap<LockName, Lock>,
    pub(crate) fences: BTreeMap<Vec<u8>, SharedFence>,
    /// The open sessions, each with the channel that reports its end.
    sessions: BTreeMap<Nonce, Notices>,
    /// The sessions that have ended. Their requests have no effect, however late they arrive.
    ended: BTreeSet<Nonce>,
}

/// A request with its lock and its sender.
#[derive(Clone, Debug)]
pub(crate) struct OwnedCall {
    pub(crate) lock: LockName,
    pub(crate) request: RequestKind,
    pub(crate) notices: Notices,
    /// Whether the request is a reader's, sent through the shared view.
    pub(crate) shared: bool,
}

/// How much of a grant is executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Steps {
    /// Only take the lease, and assign no token.
    First,
    /// Take the lease and assign its token.
    All,
}

/// The result of a request.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) reply: Result<Reply, Refusal>,
    /// The watchers to wake because the lock may be available, or `None` if nothing changed.
    pub(crate) to_wake: Option<Vec<Notices>>,
}

/// Why a request failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// The store's configuration does not support the request.
    Unsupported,
    /// The session has ended.
    SessionEnded,
    /// The lease is taken, and has no token yet.
    StoppedHalfway,
}

#[derive(Debug, Default)]
struct Lock {
    last_token: Option<Token>,
    /// One exclusive lease, or any number of shared ones.
    leases: Vec<Lease>,
    queue: VecDeque<Place>,
    watchers: BTreeMap<Nonce, Notices>,
}

#[derive(Debug)]
struct Lease {
    place: Place,
    promise: Promise,
    token: Option<Token>,
    /// The value that the holder published as a leader.
    published: Option<(Leader, Vec<u8>)>,
    info: Option<HolderInfo>,
}

/// The part that a lease and a queue entry have in common: whose it is, and when it expires.
#[derive(Clone, Copy, Debug)]
struct Place {
    nonce: Nonce,
    ttl: Duration,
    /// The first instant at which the lease or entry has expired.
    until: Instant,
    shared: bool,
}

/// A snapshot of a lock's holder, first waiter and first waiting writer.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Snapshot {
    holder: Option<Nonce>,
    next: Option<Nonce>,
    next_writer: Option<Nonce>,
}

impl State {
    /// Executes one request at the time `now`.
    pub(crate) fn execute(
        &mut self,
        rules: Rules,
        now: Instant,
        call: &OwnedCall,
        steps: Steps,
    ) -> Outcome {
        let nonce = call.request.nonce();
        if self.ended.contains(&nonce) {
            return Outcome { reply: reply_after_session_end(call.request), to_wake: None };
        }

        let lock = self.locks.entry(call.lock.clone()).or_default();
        let before = lock.snapshot();
        lock.expire(now);

        let reply = match call.request {
            RequestKind::Acquire { term, .. } => {
                self.sessions.insert(nonce, call.notices.clone());
                lock.acquire(rules, now, rules.place(now, call, term), steps)
            }
            RequestKind::Enqueue { term, .. } if rules.has_queue() => {
                self.sessions.insert(nonce, call.notices.clone());
                lock.enqueue(rules, rules.place(now, call, term), steps)
            }
            RequestKind::Claim { .. } if rules.has_queue() => lock.claim(rules, nonce, steps),
            RequestKind::Renew { term, .. } => Ok(lock.renew(rules.place(now, call, term))),
            RequestKind::Release { .. } => Ok(lock.release(nonce)),
            RequestKind::Disconnect { .. } => {
                lock.watchers.remove(&nonce);
                if rules.has_sessions() {
                    lock.release(nonce);
                    self.ended.insert(nonce);
                }
                Ok(Reply::Released)
            }
            RequestKind::Watch { .. } if rules.has_hints() => {
                lock.watchers.insert(nonce, call.notices.clone());
                Ok(Reply::Watching)
            }
            RequestKind::Unwatch { .. } if rules.has_hints() => {
                lock.watchers.remove(&nonce);
                Ok(Reply::Released)
            }
            RequestKind::Enqueue { .. }
            | RequestKind::Claim { .. }
            | RequestKind::Watch { .. }
            | RequestKind::Unwatch { .. }
            | _ => Err(Refusal::Unsupported),
        };

        if matches!(reply, Ok(Reply::Busy { .. } | Reply::Released | Reply::Gone)) {
            self.sessions.remove(&nonce);
        }
        Outcome { reply, to_wake: lock.watchers_to_wake(before) }
    }

    /// Ends the session of `nonce`, and removes its leases, queue entries and watches. Returns the
    /// session's own channel for notices, and the watchers to wake.
    pub(crate) fn end_session(&mut self, nonce: Nonce) -> (Option<Notices>, Vec<Notices>) {
        self.ended.insert(nonce);
        let mut to_wake = Vec::new();
        for lock in self.locks.values_mut() {
            let before = lock.snapshot();
            lock.watchers.remove(&nonce);
            lock.release(nonce);
            to_wake.extend(lock.watchers_to_wake(before).into_iter().flatten());
        }
        (self.sessions.remove(&nonce), to_wake)
    }

    /// Removes all leases of the lock, and returns the nonce of the first.
    pub(crate) fn break_lease(&mut self, lock: &LockName) -> Option<Nonce> {
        let removed = std::mem::take(&mut self.locks.get_mut(lock)?.leases);
        removed.first().map(|lease| lease.place.nonce)
    }

    /// Removes the lease with `token`. Returns its remaining time, and the watchers to wake.
    pub(crate) fn break_grant(
        &mut self,
        now: Instant,
        lock: &LockName,
        token: Token,
    ) -> Option<(Option<Duration>, Vec<Notices>)> {
        let lock = self.lock(now, lock)?;
        let before = lock.snapshot();
        let place = lock.with_token(token)?.place;
        lock.release(place.nonce);
        Some((place.remaining(now), lock.watchers_to_wake(before).unwrap_or_default()))
    }

    /// Makes `grant` last for at least `ttl`, and returns the time that it has left.
    pub(crate) fn extend(
        &mut self,
        now: Instant,
        lock: &LockName,
        grant: Detached,
        ttl: Duration,
    ) -> Option<Duration> {
        let place = &mut self.lock(now, lock)?.with_token(grant.token)?.place;
        if place.nonce != grant.nonce {
            return None;
        }
        place.until = place.until.max(now.checked_add(ttl)?);
        place.remaining(now)
    }

    /// Attaches `info` to the lease with this nonce and token, if it still exists.
    pub(crate) fn record(
        &mut self,
        now: Instant,
        lock: &LockName,
        (nonce, token): (Nonce, Token),
        info: &HolderInfo,
    ) {
        let lease = self.lock(now, lock).and_then(|lock| lock.with_token(token));
        if let Some(lease) = lease.filter(|lease| lease.place.nonce == nonce) {
            lease.info = Some(info.clone());
        }
    }

    pub(crate) fn status(&mut self, now: Instant, name: &LockName) -> LockStatus {
        let mut status = LockStatus::new(name.clone(), Inspection::Free);
        for lease in self.lock(now, name).iter().flat_map(|lock| &lock.leases) {
            let mut grant = Grant::new(lease.token, lease.place.remaining(now));
            grant.holder = Some(lease.place.nonce.to_string());
            grant.info = lease.info.clone();
            status.shared = lease.place.shared;
            status.grants.push(grant);
        }

        let mut queue = self.locks.get(name).into_iter().flat_map(|lock| &lock.queue);
        let no_writer_holds = status.shared || !status.is_held();
        if no_writer_holds && queue.any(|place| !place.shared) {
            status.waiting_writer = Some(Grant::default());
        }
        status
    }

    /// Returns, in order, the names from `start` on that have ever been used.
    pub(crate) fn names_from(&self, start: &[u8]) -> impl Iterator<Item = &LockName> + use<'_> {
        let start = LockName::new(start).map_or(Bound::Unbounded, Bound::Included);
        self.locks.range((start, Bound::Unbounded)).map(|(name, _)| name)
    }

    /// Deletes all data, but keeps the sessions and watchers.
    pub(crate) fn flush(&mut self) {
        self.fences.clear();
        for lock in self.locks.values_mut() {
            *lock = Lock { watchers: std::mem::take(&mut lock.watchers), ..Lock::default() };
        }
    }

    /// Returns the first holder's nonce, and its token unless the grant stopped halfway.
    pub(crate) fn holder(
        &mut self,
        now: Instant,
        lock: &LockName,
    ) -> Option<(Nonce, Option<Token>)> {
        let lease = self.lease(now, lock)?;
        Some((lease.place.nonce, lease.token))
    }

    pub(crate) fn holders(&mut self, now: Instant, lock: &LockName) -> Vec<Nonce> {
        let leases = self.lock(now, lock).into_iter().flat_map(|lock| &lock.leases);
        leases.map(|lease| lease.place.nonce).collect()
    }

    /// Stores a leader's value, and returns whether it was accepted. It is rejected if `leader`
    /// does not hold the lock, or has published a later edition.
    pub(crate) fn publish(
        &mut self,
        now: Instant,
        lock: &LockName,
        leader: Leader,
        value: &[u8],
    ) -> bool {
        let Some(lease) = self.lease(now, lock) else { return false };
        let is_outdated =
            lease.published.as_ref().is_some_and(|(old, _)| old.edition > leader.edition);
        let accepted = lease.place.nonce == leader.nonce && !is_outdated;
        if accepted {
            lease.published = Some((leader, value.to_vec()));
        }
        accepted
    }

    /// Returns the leader's value, with the remaining time of its lease.
    pub(crate) fn leader(&mut self, now: Instant, lock: &LockName) -> Option<LeaderRecord> {
        let lease = self.lease(now, lock)?;
        let (leader, value) = lease.published.clone()?;
        Some(LeaderRecord { leader, remaining: lease.place.remaining(now), value })
    }

    fn lease(&mut self, now: Instant, lock: &LockName) -> Option<&mut Lease> {
        self.lock(now, lock)?.leases.first_mut()
    }

    /// Returns the lock, after removing its expired leases and queue entries.
    fn lock(&mut self, now: Instant, name: &LockName) -> Option<&mut Lock> {
        let lock = self.locks.get_mut(name)?;
        lock.expire(now);
        Some(lock)
    }

    pub(crate) fn is_empty(&mut self, now: Instant) -> bool {
        self.locks.values_mut().all(|lock| {
            lock.expire(now);
            lock.leases.is_empty() && lock.queue.is_empty() && lock.watchers.is_empty()
        })
    }
}

impl Lock {
    fn acquire(
        &mut self,
        rules: Rules,
        now: Instant,
        place: Place,
        steps: Steps,
    ) -> Result<Reply, Refusal> {
        if self.holds(place.nonce) {
            return self.finish_grant(place.nonce, steps);
        }
        if self.admits(place, self.queue.len()) {
            return self.grant(place, rules.promise(place.ttl), steps);
        }

        let last = self.leases.iter().max_by_key(|lease| lease.place.until);
        Ok(Reply::Busy {
            retry_after: last.and_then(|lease| lease.place.remaining(now)),
            holder: last.filter(|lease| !lease.place.shared).and_then(|lease| lease.token),
        })
    }

    fn enqueue(&mut self, rules: Rules, place: Place, steps: Steps) -> Result<Reply, Refusal> {
        if self.holds(place.nonce) {
            return self.finish_grant(place.nonce, steps);
        }
        if let Some(place) = self.queue.iter().find(|other| other.nonce == place.nonce) {
            return Ok(Reply::Enqueued { nonce: place.nonce, term: place.ttl, retry_after: None });
        }
        if self.admits(place, self.queue.len()) {
            return self.grant(place, rules.promise(place.ttl), steps);
        }

        self.queue.push_back(place);
        Ok(Reply::Enqueued { nonce: place.nonce, term: place.ttl, retry_after: None })
    }

    fn claim(&mut self, rules: Rules, nonce: Nonce, steps: Steps) -> Result<Reply, Refusal> {
        if self.holds(nonce) {
            return self.finish_grant(nonce, steps);
        }
        match self.queue.iter().copied().enumerate().find(|(_, place)| place.nonce == nonce) {
            None => Ok(Reply::Gone),
            Some((ahead, place)) if self.admits(place, ahead) => {
                self.queue.remove(ahead);
                self.grant(place, rules.promise_of_place(), steps)
            }
            Some(_) => Ok(Reply::NotYet { retry_after: None }),
        }
    }

    /// Returns whether `place` conflicts with no holder, and with none of the first `ahead`
    /// waiters.
    fn admits(&self, place: Place, ahead: usize) -> bool {
        let held = self.leases.iter().map(|lease| &lease.place);
        held.chain(self.queue.iter().take(ahead)).all(|other| other.shared && place.shared)
    }

    fn renew(&mut self, renewed: Place) -> Reply {
        let held = self.leases.iter_mut().map(|lease| &mut lease.place);
        match held.chain(&mut self.queue).find(|place| place.nonce == renewed.nonce) {
            Some(place) => {
                *place = Place {
                    shared: place.shared,
                    until: place.until.max(renewed.until),
                    ..renewed
                };
                Reply::Renewed { term: renewed.ttl }
            }
            None => Reply::Gone,
        }
    }

    fn release(&mut self, nonce: Nonce) -> Reply {
        let before = self.queue.len() + self.leases.len();
        self.queue.retain(|place| place.nonce != nonce);
        self.leases.retain(|lease| lease.place.nonce != nonce);
        if self.queue.len() + self.leases.len() < before { Reply::Released } else { Reply::Gone }
    }

    fn grant(&mut self, place: Place, promise: Promise, steps: Steps) -> Result<Reply, Refusal> {
        self.leases.push(Lease { place, promise, token: None, published: None, info: None });
        self.finish_grant(place.nonce, steps)
    }

    /// Assigns a token, which is a grant's second step. A repeated call returns the same reply.
    fn finish_grant(&mut self, nonce: Nonce, steps: Steps) -> Result<Reply, Refusal> {
        let next = self.last_token.map_or(1, |last| last.get() + 1);
        match self.leases.iter_mut().find(|lease| lease.place.nonce == nonce) {
            Some(Lease { promise, token, .. }) if steps == Steps::All => {
                let token = *token.get_or_insert_with(|| Token::new(next).unwrap_or(Token::MAX));
                self.last_token = self.last_token.max(Some(token));
                Ok(Reply::Granted { nonce, token, promise: *promise })
            }
            Some(_) | None => Err(Refusal::StoppedHalfway),
        }
    }

    fn holds(&self, nonce: Nonce) -> bool {
        self.leases.iter().any(|lease| lease.place.nonce == nonce)
    }

    fn with_token(&mut self, token: Token) -> Option<&mut Lease> {
        self.leases.iter_mut().find(|lease| lease.token == Some(token))
    }

    fn expire(&mut self, now: Instant) {
        self.leases.retain(|lease| lease.place.until > now);
        self.queue.retain(|place| place.until > now);
    }

    fn snapshot(&self) -> Snapshot {
        Snapshot {
            holder: self.leases.first().map(|lease| lease.place.nonce),
            next: self.queue.front().map(|place| place.nonce),
            next_writer: self.queue.iter().find(|place| !place.shared).map(|place| place.nonce),
        }
    }

    /// Returns the watchers if a waiter may be able to proceed after the changes since `before`.
    fn watchers_to_wake(&self, before: Snapshot) -> Option<Vec<Notices>> {
        let now = self.snapshot();
        let freed = match self.leases.first() {
            None => now != before,
            // Readers that queued behind a writer can join the others once it has left.
            Some(lease) if lease.place.shared => {
                before.next_writer.is_some() && now.next_writer != before.next_writer
            }
            Some(_) => false,
        };
        freed.then(|| self.watchers.values().cloned().collect())
    }
}

impl Place {
    fn remaining(self, now: Instant) -> Option<Duration> {
        (self.until != Instant::NEVER).then(|| self.until.saturating_since(now))
    }
}

impl Rules {
    fn place(self, now: Instant, call: &OwnedCall, ttl: Duration) -> Place {
        let ttl = self.granted(ttl);
        let until = if self.has_sessions() { None } else { now.checked_add(ttl) };
        Place {
            nonce: call.request.nonce(),
            ttl,
            until: until.unwrap_or(Instant::NEVER),
            shared: call.shared,
        }
    }

    /// Returns the TTL that the store grants for a request of `ttl`.
    pub(crate) fn granted(self, ttl: Duration) -> Duration {
        self.max_ttl.map_or(ttl, |max| max.min(ttl))
    }

    fn promise(self, ttl: Duration) -> Promise {
        if self.has_sessions() { Promise::Session } else { Promise::Term(ttl) }
    }

    fn promise_of_place(self) -> Promise {
        if self.has_sessions() { Promise::Session } else { Promise::Place }
    }

    pub(crate) fn has_sessions(self) -> bool {
        self.assurance == Assurance::Session
    }

    pub(crate) fn has_queue(self) -> bool {
        self.waiting == Waiting::Queue
    }

    fn has_hints(self) -> bool {
        matches!(self.waiting, Waiting::Queue | Waiting::PollAndWatch)
    }
}

fn reply_after_session_end(request: RequestKind) -> Result<Reply, Refusal> {
    match request {
        RequestKind::Disconnect { .. } => Ok(Reply::Released),
        RequestKind::Renew { .. } | RequestKind::Release { .. } | RequestKind::Claim { .. } => {
            Ok(Reply::Gone)
        }
        RequestKind::Acquire { .. }
        | RequestKind::Enqueue { .. }
        | RequestKind::Watch { .. }
        | RequestKind::Unwatch { .. }
        | _ => Err(Refusal::SessionEnded),
    }
}
