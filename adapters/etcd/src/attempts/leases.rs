use std::{
    collections::HashMap,
    fmt, mem,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use tenure_core::{Failure, Instant, Nonce, Reply, RequestKind};
use tenure_dialects::etcd::{LeaseId, Seat};
use tenure_support::locked;

/// The most leases that wait for another attempt. One that is left over ends by itself.
const MOST_LEFT_OVER: usize = 1024;

/// Which attempt sits on which lease, and the leases that are left over.
#[derive(Default)]
pub(crate) struct Seats {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    taken: HashMap<Nonce, Taken>,
    /// By the term that was asked for, the freshest last.
    left_over: HashMap<Duration, Vec<LeftOver>>,
    left_over_count: usize,
    /// Look for forgotten attempts when there are so many.
    sweep_at: usize,
}

/// The seat of an attempt.
#[derive(Clone, Copy)]
struct Taken {
    seat: Seat,
    /// When the request that the lease's present term counts from was sent, at the earliest.
    as_of: Instant,
    /// The term that was asked for.
    asked: Duration,
    /// Requests to take a place, or to revoke the lease, whose outcome is not known, and that may
    /// yet arrive.
    open: u32,
    /// The latest value that it showed as a leader, if any.
    shown: Option<u32>,
    /// Another key is attached to its lease.
    attached: bool,
    /// It had a place once. Whatever came of a request since, the key may stand, and only a release ends it.
    placed: bool,
    /// Others came first at the last look, which no claim was told yet.
    waits: bool,
}

impl Taken {
    const fn new(seat: Seat, as_of: Instant, asked: Duration) -> Self {
        Self {
            seat,
            as_of,
            asked,
            open: 0,
            shown: None,
            attached: false,
            placed: false,
            waits: false,
        }
    }
}

#[derive(Clone, Copy)]
struct LeftOver {
    seat: Seat,
    as_of: Instant,
}

/// A request of an attempt, and the seat that it is for.
#[derive(Clone, Copy)]
pub(crate) struct Visit {
    request: RequestKind,
    began: Instant,
    pub(crate) seat: Seat,
    /// When the lease's term began, if that was before this request.
    pub(crate) as_of: Option<Instant>,
}

impl Seats {
    /// The seat for a request. What takes a place is taken note of before it is sent, since its future
    /// may be dropped.
    pub(crate) fn visit(&self, request: RequestKind, now: Instant) -> Visit {
        let nonce = request.nonce();
        let mut state = self.state();
        if let RequestKind::Acquire { term, .. } | RequestKind::Enqueue { term, .. } = request {
            return state.sit_down(request, term, now);
        }
        let seat = match state.taken.get_mut(&nonce) {
            Some(taken) => {
                taken.waits = false;
                // What is still on its way could arrive on the lease of the next attempt. A key
                // that shows something is not known for the attempt's own, and ends with the lease.
                let keep = taken.open == 0 && taken.shown.is_none() && !taken.attached;
                if !keep && matches!(request, RequestKind::Release { .. }) {
                    taken.open = taken.open.saturating_add(1);
                }
                taken.seat.keeping(keep)
            }
            // Of this attempt nothing is known here: its lease may be another's by now, and its key, of which only
            // the value tells.
            None => Seat::own(nonce).keeping(true),
        };
        Visit { request, began: now, seat, as_of: None }
    }

    /// What came of a request; not called if its future was dropped.
    pub(crate) fn leave(&self, visit: Visit, seat: Seat, outcome: Result<Reply, Failure>) {
        let nonce = visit.request.nonce();
        let mut state = self.state();
        match (visit.request, outcome) {
            (RequestKind::Acquire { .. } | RequestKind::Enqueue { .. }, _) => {
                state.settle(nonce, seat, outcome);
            }
            (RequestKind::Renew { .. }, Ok(Reply::Renewed { .. })) => {
                if let Some(taken) = state.taken.get_mut(&nonce) {
                    taken.as_of = taken.as_of.max(visit.began);
                }
            }
            (RequestKind::Release { .. }, Ok(Reply::Released)) => {
                state.stand_up(nonce, visit.seat.keep);
            }
            (RequestKind::Release { .. }, Ok(Reply::Gone)) => state.stand_up(nonce, false),
            _ => {}
        }
    }

    /// Others came first, as the last request has shown.
    pub(crate) fn waits(&self, nonce: Nonce) {
        if let Some(taken) = self.state().taken.get_mut(&nonce) {
            taken.waits = true;
        }
    }

    /// Whether they did. Only the first to ask is told, so that the next one looks.
    pub(crate) fn take_waits(&self, nonce: Nonce) -> bool {
        self.state().taken.get_mut(&nonce).is_some_and(|taken| mem::take(&mut taken.waits))
    }

    /// Takes note that a leader shows this edition, and gives the lease that its place hangs on; `None` if it has no
    /// seat, or has shown a later one.
    pub(crate) fn shows(&self, nonce: Nonce, edition: u32) -> Option<LeaseId> {
        let mut state = self.state();
        let taken = state.taken.get_mut(&nonce).filter(|taken| taken.shown <= Some(edition));
        let taken = taken?;
        taken.shown = Some(edition);
        Some(taken.seat.lease)
    }

    /// Returns the attempt's lease, to attach another key to. The release will revoke it.
    pub(crate) fn attach(&self, nonce: Nonce) -> Option<LeaseId> {
        let mut state = self.state();
        let taken = state.taken.get_mut(&nonce)?;
        taken.attached = true;
        Some(taken.seat.lease)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        locked(&self.state)
    }
}

impl State {
    fn sit_down(&mut self, request: RequestKind, term: Duration, now: Instant) -> Visit {
        self.sweep(now);
        let nonce = request.nonce();
        let taken = match self.taken.get(&nonce) {
            Some(taken) => *taken,
            None => match self.take_left_over(term, now) {
                Some(LeftOver { seat, as_of }) => Taken::new(seat, as_of, term),
                None => Taken::new(Seat::own(nonce), now, term),
            },
        };
        self.taken.insert(nonce, Taken { open: taken.open.saturating_add(1), ..taken });
        let as_of = taken.seat.term.is_some().then_some(taken.as_of);
        Visit { request, began: now, seat: taken.seat, as_of }
    }

    fn settle(&mut self, nonce: Nonce, seat: Seat, outcome: Result<Reply, Failure>) {
        let Some(taken) = self.taken.get_mut(&nonce) else { return };
        taken.seat = seat;
        taken.placed |= matches!(outcome, Ok(Reply::Granted { .. } | Reply::Enqueued { .. }));
        if outcome != Err(Failure::Unknown) {
            taken.open = taken.open.saturating_sub(1);
        }
        if taken.open == 0 && !taken.placed {
            let untouched = outcome == Err(Failure::NotSent);
            self.stand_up(nonce, seat.keep && (untouched || outcome.is_ok()));
        }
    }

    /// The attempt is over. Its lease lives on if it was left alone.
    fn stand_up(&mut self, nonce: Nonce, leave: bool) {
        let Some(Taken { seat, as_of, asked, .. }) = self.taken.remove(&nonce) else { return };
        if let (true, Some(term)) = (leave, seat.term)
            && self.left_over_count < MOST_LEFT_OVER
        {
            let left = LeftOver { seat: Seat::on(seat.lease, term), as_of };
            self.left_over.entry(asked).or_default().push(left);
            self.left_over_count += 1;
        }
    }

    /// The freshest, if enough of it is left that the attempt need not renew it at once.
    fn take_left_over(&mut self, term: Duration, now: Instant) -> Option<LeftOver> {
        let stack = self.left_over.get_mut(&term)?;
        let found = stack.pop()?;
        self.left_over_count -= 1;
        let fresh =
            found.seat.term.is_some_and(|term| now.saturating_since(found.as_of) < term / 3);
        if fresh {
            return Some(found);
        }
        self.left_over_count -= stack.len();
        self.left_over.remove(&term);
        None
    }

    /// Forgets attempts that nobody has kept for so long that their leases have ended, and whose
    /// machines have long stopped to ask.
    fn sweep(&mut self, now: Instant) {
        if self.taken.len() < self.sweep_at {
            return;
        }
        self.taken.retain(|_, taken| {
            let term = taken.seat.term.unwrap_or(taken.asked);
            now.saturating_since(taken.as_of) < term.saturating_mul(4)
        });
        self.sweep_at = (self.taken.len() * 2).max(64);
    }
}

impl fmt::Debug for Seats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = self.state();
        write!(f, "Seats({} taken, {} left over)", state.taken.len(), state.left_over_count)
    }
}

#[cfg(test)]
mod tests {
    use tenure_core::{Promise, Token};

    use super::*;

    const TERM: Duration = Duration::from_secs(30);

    fn at(seconds: u64) -> Instant {
        Instant::from_micros(seconds * 1_000_000)
    }

    const fn nonce(byte: u8) -> Nonce {
        Nonce::from_bytes([byte; 16])
    }

    const fn enqueue(byte: u8) -> RequestKind {
        RequestKind::Enqueue { nonce: nonce(byte), term: TERM }
    }

    fn granted(byte: u8) -> Result<Reply, Failure> {
        let (token, promise) = (Token::MIN, Promise::Term(TERM));
        Ok(Reply::Granted { nonce: nonce(byte), token, promise })
    }

    /// Sits down at `now` and is granted the lock.
    fn grant(seats: &Seats, byte: u8, now: Instant) -> Visit {
        let visit = seats.visit(enqueue(byte), now);
        seats.leave(visit, Seat::on(visit.seat.lease, TERM), granted(byte));
        visit
    }

    fn release(seats: &Seats, byte: u8, outcome: Result<Reply, Failure>) -> Visit {
        let visit = seats.visit(RequestKind::Release { nonce: nonce(byte) }, at(99));
        seats.leave(visit, visit.seat, outcome);
        visit
    }

    #[test]
    fn a_lease_is_passed_on_with_the_time_it_counts_from() {
        let seats = Seats::default();
        let own = grant(&seats, 1, at(100));
        assert_eq!((own.seat, own.as_of), (Seat::own(nonce(1)), None));
        let renewal = seats.visit(RequestKind::Renew { nonce: nonce(1), term: TERM }, at(107));
        seats.leave(renewal, renewal.seat, Ok(Reply::Renewed { term: TERM }));
        assert!(release(&seats, 1, Ok(Reply::Released)).seat.keep);

        let next = grant(&seats, 2, at(116));
        assert_eq!((next.seat.lease, next.as_of), (LeaseId::of(nonce(1)), Some(at(107))));
        // While it is taken, others get their own.
        assert_eq!(grant(&seats, 3, at(116)).seat, Seat::own(nonce(3)));
        release(&seats, 2, Ok(Reply::Released));
        // A third of the term has passed.
        assert_eq!(grant(&seats, 4, at(117)).seat, Seat::own(nonce(4)));
    }

    #[test]
    fn a_lease_of_another_term_is_no_match() {
        let seats = Seats::default();
        grant(&seats, 1, at(100));
        release(&seats, 1, Ok(Reply::Released));
        let longer = RequestKind::Enqueue { nonce: nonce(2), term: TERM * 2 };
        assert_eq!(seats.visit(longer, at(100)).seat, Seat::own(nonce(2)));
    }

    /// The machine took the grant for lost, and asked again.
    #[test]
    fn a_place_is_kept_in_mind_though_it_was_asked_for_once_more_in_vain() {
        for failure in [Failure::NotSent, Failure::Refused { permanent: false, retry_after: None }]
        {
            let seats = Seats::default();
            grant(&seats, 1, at(100));
            release(&seats, 1, Ok(Reply::Released));
            let lease = grant(&seats, 2, at(101)).seat.lease;
            let again = seats.visit(enqueue(2), at(101));
            seats.leave(again, again.seat, Err(failure));
            assert_eq!(grant(&seats, 3, at(102)).seat, Seat::own(nonce(3)), "its key may stand");
            assert_eq!(release(&seats, 2, Ok(Reply::Released)).seat.lease, lease);
        }
    }

    #[test]
    fn a_lease_is_not_passed_on_while_a_request_is_unaccounted_for() {
        let seats = Seats::default();
        // Its future was dropped: nobody left.
        seats.visit(enqueue(1), at(100));
        let again = seats.visit(enqueue(1), at(101));
        seats.leave(again, Seat::on(again.seat.lease, TERM), granted(1));
        assert!(!release(&seats, 1, Ok(Reply::Released)).seat.keep, "its lease must be revoked");
        assert_eq!(grant(&seats, 2, at(102)).seat, Seat::own(nonce(2)));

        let visit = seats.visit(enqueue(3), at(100));
        seats.leave(visit, visit.seat, Err(Failure::Unknown));
        assert!(!release(&seats, 3, Err(Failure::Unknown)).seat.keep);
        assert!(!release(&seats, 3, Ok(Reply::Gone)).seat.keep);
    }

    #[test]
    fn a_lease_is_not_passed_on_while_its_revocation_is_under_way() {
        let seats = Seats::default();
        grant(&seats, 1, at(100));
        release(&seats, 1, Ok(Reply::Released));
        let taking = seats.visit(enqueue(2), at(101));
        let revoking = seats.visit(RequestKind::Release { nonce: nonce(2) }, at(101));
        assert!(!revoking.seat.keep);
        seats.leave(taking, taking.seat, Err(Failure::NotSent));
        assert_eq!(grant(&seats, 3, at(102)).seat, Seat::own(nonce(3)));
    }

    #[test]
    fn what_never_left_spoils_nothing() {
        let seats = Seats::default();
        grant(&seats, 1, at(100));
        release(&seats, 1, Ok(Reply::Released));
        let visit = seats.visit(enqueue(2), at(101));
        seats.leave(visit, visit.seat, Err(Failure::NotSent));
        assert_eq!(grant(&seats, 3, at(102)).seat.lease, LeaseId::of(nonce(1)));
    }

    #[test]
    fn of_an_unknown_attempt_only_the_key_is_deleted() {
        let seats = Seats::default();
        let visit = seats.visit(RequestKind::Release { nonce: nonce(1) }, at(100));
        assert!(visit.seat.keep);
        seats.leave(visit, visit.seat, Ok(Reply::Released));
        assert_eq!(grant(&seats, 2, at(100)).seat, Seat::own(nonce(2)), "nothing is known of it");
    }

    #[test]
    fn attempts_that_nobody_ended_are_forgotten() {
        let seats = Seats::default();
        for second in 0..100_000_u64 {
            let mut bytes = [0; 16];
            bytes[..8].copy_from_slice(&second.to_le_bytes());
            let request = RequestKind::Enqueue { nonce: Nonce::from_bytes(bytes), term: TERM };
            seats.visit(request, at(second));
        }
        assert!(seats.state().taken.len() < 1_000);
    }
}
