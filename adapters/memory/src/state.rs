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

/// What a store of this kind does.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rules {
    pub(crate) waiting: Waiting,
    pub(crate) assurance: Assurance,
    pub(crate) max_ttl: Option<Duration>,
    pub(crate) has_readers: bool,
}

/// All that the store knows. No clock, no locks, no waiting: each call is one step in time.
#[derive(Debug, Default)]
pub(crate) struct State {
    locks: BTreeMap<LockName, Lock>,
    pub(crate) fences: BTreeMap<Vec<u8>, SharedFence>,
    /// Sessions under way, and where to tell of their end.
    sessions: BTreeMap<Nonce, Notices>,
    /// Sessions that have ended. Nothing more is done for them, however late it arrives.
    ended: BTreeSet<Nonce>,
}

/// A request, as it arrives.
#[derive(Clone, Debug)]
pub(crate) struct Ask {
    pub(crate) lock: LockName,
    pub(crate) request: RequestKind,
    pub(crate) notices: Notices,
    /// Whether it comes through the shared view.
    pub(crate) shared: bool,
}

/// How much of a grant is executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Steps {
    /// The lease is taken. It has no token yet.
    First,
    /// It has one.
    All,
}

/// What came of a request.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) reply: Result<Reply, Refusal>,
    /// Whom to tell that the lease may be theirs now; `None` if nothing changed.
    pub(crate) freed: Option<Vec<Notices>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// A store of this kind does not know the request.
    NotOfferedHere,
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
    shown: Option<(Leader, Vec<u8>)>,
    info: Option<HolderInfo>,
}

#[derive(Clone, Copy, Debug)]
struct Place {
    nonce: Nonce,
    term: Duration,
    /// The first instant at which it is over.
    until: Instant,
    shared: bool,
}

/// Who holds a lock, who is first in its queue, and which writer is.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Turn {
    holder: Option<Nonce>,
    next: Option<Nonce>,
    next_writer: Option<Nonce>,
}

impl State {
    pub(crate) fn execute(
        &mut self,
        rules: Rules,
        now: Instant,
        ask: &Ask,
        steps: Steps,
    ) -> Outcome {
        let nonce = ask.request.nonce();
        if self.ended.contains(&nonce) {
            return Outcome { reply: after_the_end(ask.request), freed: None };
        }
        let lock = self.locks.entry(ask.lock.clone()).or_default();
        let turn = lock.turn();
        lock.expire(now);
        let reply = match ask.request {
            RequestKind::Acquire { term, .. } => {
                self.sessions.insert(nonce, ask.notices.clone());
                lock.acquire(rules, now, rules.place(now, ask, term), steps)
            }
            RequestKind::Enqueue { term, .. } if rules.has_queue() => {
                self.sessions.insert(nonce, ask.notices.clone());
                lock.enqueue(rules, rules.place(now, ask, term), steps)
            }
            RequestKind::Claim { .. } if rules.has_queue() => lock.claim(rules, nonce, steps),
            RequestKind::Renew { term, .. } => Ok(lock.renew(rules.place(now, ask, term))),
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
                lock.watchers.insert(nonce, ask.notices.clone());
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
            | _ => Err(Refusal::NotOfferedHere),
        };
        if matches!(reply, Ok(Reply::Busy { .. } | Reply::Released | Reply::Gone)) {
            self.sessions.remove(&nonce);
        }
        Outcome { reply, freed: lock.freed_since(turn) }
    }

    /// Ends the session of `nonce`, and what lived in it. Returns where to tell of it, and whom to hint.
    pub(crate) fn end_session(&mut self, nonce: Nonce) -> (Option<Notices>, Vec<Notices>) {
        self.ended.insert(nonce);
        let mut freed = Vec::new();
        for lock in self.locks.values_mut() {
            let turn = lock.turn();
            lock.watchers.remove(&nonce);
            lock.release(nonce);
            freed.extend(lock.freed_since(turn).into_iter().flatten());
        }
        (self.sessions.remove(&nonce), freed)
    }

    /// Takes the lease away from whoever has it.
    pub(crate) fn break_lease(&mut self, lock: &LockName) -> Option<Nonce> {
        Some(self.locks.get_mut(lock)?.leases.drain(..).next()?.place.nonce)
    }

    /// Removes the lease with `token`. Returns the time that it had left, and whom to wake.
    pub(crate) fn break_grant(
        &mut self,
        now: Instant,
        lock: &LockName,
        token: Token,
    ) -> Option<(Option<Duration>, Vec<Notices>)> {
        let lock = self.lock(now, lock)?;
        let (turn, place) = (lock.turn(), lock.with_token(token)?.place);
        lock.release(place.nonce);
        Some((place.remaining(now), lock.freed_since(turn).unwrap_or_default()))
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
            (grant.holder, grant.info) = (Some(lease.place.nonce.to_string()), lease.info.clone());
            status.shared = lease.place.shared;
            status.grants.push(grant);
        }
        let mut queue = self.locks.get(name).into_iter().flat_map(|lock| &lock.queue);
        let waits = (status.shared || !status.is_held()) && queue.any(|place| !place.shared);
        status.waiting_writer = waits.then(Grant::default);
        status
    }

    /// Returns, in order, the names from `start` on that have ever been used.
    pub(crate) fn names_from(&self, start: &[u8]) -> impl Iterator<Item = &LockName> + use<'_> {
        let start = LockName::new(start).map_or(Bound::Unbounded, Bound::Included);
        self.locks.range((start, Bound::Unbounded)).map(|(name, _)| name)
    }

    /// Forgets everything but who is connected.
    pub(crate) fn flush(&mut self) {
        self.fences.clear();
        for lock in self.locks.values_mut() {
            *lock = Lock { watchers: std::mem::take(&mut lock.watchers), ..Lock::default() };
        }
    }

    /// The first holder, and its token unless the grant stopped half way.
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

    /// Shows a leader's value, if it is one and has shown no later edition.
    pub(crate) fn show(
        &mut self,
        now: Instant,
        lock: &LockName,
        leader: Leader,
        value: &[u8],
    ) -> bool {
        let Some(lease) = self.lease(now, lock) else { return false };
        let later = lease.shown.as_ref().is_some_and(|(old, _)| old.edition > leader.edition);
        let accepted = lease.place.nonce == leader.nonce && !later;
        if accepted {
            lease.shown = Some((leader, value.to_vec()));
        }
        accepted
    }

    /// The leader's value, and for how long nobody else can lead.
    pub(crate) fn shown(&mut self, now: Instant, lock: &LockName) -> Option<LeaderRecord> {
        let lease = self.lease(now, lock)?;
        let (leader, value) = lease.shown.clone()?;
        Some(LeaderRecord { leader, remaining: lease.place.remaining(now), value })
    }

    fn lease(&mut self, now: Instant, lock: &LockName) -> Option<&mut Lease> {
        self.lock(now, lock)?.leases.first_mut()
    }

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
            return self.granted(place.nonce, steps);
        }
        if self.admits(place, self.queue.len()) {
            return self.grant(place, rules.promise(place.term), steps);
        }
        let last = self.leases.iter().max_by_key(|lease| lease.place.until);
        Ok(Reply::Busy {
            retry_after: last.and_then(|lease| lease.place.remaining(now)),
            holder: last.filter(|lease| !lease.place.shared).and_then(|lease| lease.token),
        })
    }

    fn enqueue(&mut self, rules: Rules, place: Place, steps: Steps) -> Result<Reply, Refusal> {
        if self.holds(place.nonce) {
            return self.granted(place.nonce, steps);
        }
        if let Some(place) = self.queue.iter().find(|other| other.nonce == place.nonce) {
            return Ok(Reply::Enqueued { nonce: place.nonce, term: place.term, retry_after: None });
        }
        if self.admits(place, self.queue.len()) {
            return self.grant(place, rules.promise(place.term), steps);
        }
        self.queue.push_back(place);
        Ok(Reply::Enqueued { nonce: place.nonce, term: place.term, retry_after: None })
    }

    fn claim(&mut self, rules: Rules, nonce: Nonce, steps: Steps) -> Result<Reply, Refusal> {
        if self.holds(nonce) {
            return self.granted(nonce, steps);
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

    /// Returns whether `place` conflicts with no holder, and with none of the first `ahead` waiters.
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
                Reply::Renewed { term: renewed.term }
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
        self.leases.push(Lease { place, promise, token: None, shown: None, info: None });
        self.granted(place.nonce, steps)
    }

    /// The second step of a grant, and the answer to one. Asked again, it answers the same.
    fn granted(&mut self, nonce: Nonce, steps: Steps) -> Result<Reply, Refusal> {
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

    fn turn(&self) -> Turn {
        Turn {
            holder: self.leases.first().map(|lease| lease.place.nonce),
            next: self.queue.front().map(|place| place.nonce),
            next_writer: self.queue.iter().find(|place| !place.shared).map(|place| place.nonce),
        }
    }

    fn freed_since(&self, before: Turn) -> Option<Vec<Notices>> {
        let now = self.turn();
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
    fn place(self, now: Instant, ask: &Ask, term: Duration) -> Place {
        let term = self.granted(term);
        let until = if self.has_sessions() { None } else { now.checked_add(term) };
        let (nonce, shared) = (ask.request.nonce(), ask.shared);
        Place { nonce, term, until: until.unwrap_or(Instant::NEVER), shared }
    }

    /// Returns the TTL that the store grants for a request of `ttl`.
    pub(crate) fn granted(self, ttl: Duration) -> Duration {
        self.max_ttl.map_or(ttl, |most| most.min(ttl))
    }

    fn promise(self, term: Duration) -> Promise {
        if self.has_sessions() { Promise::Session } else { Promise::Term(term) }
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

fn after_the_end(request: RequestKind) -> Result<Reply, Refusal> {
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
