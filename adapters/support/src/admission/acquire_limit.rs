//! Holds back acquires and releases, so that a store's own queue stays short for renewals.

use std::{collections::VecDeque, fmt::Display, sync::Mutex, time::Duration};

use foldhash::HashMap;
use tenure_core::{Nonce, RequestKind};
use tenure_store::{Call, StoreError};
use tokio::{
    sync::oneshot,
    time::{Instant, timeout},
};

use super::overload::{longest_wait, overloaded};
use crate::{mutex::locked, timeouts};

/// The most attempts that [`State::unsent`] remembers.
const MAX_UNSENT: usize = 65_536;

/// Orders the requests of leases that share a store's connections.
///
/// - A renewal is sent at once. So is a claim, which only continues an acquire.
/// - A release waits while twice the limit is in flight, and goes before every acquire.
/// - An acquire waits while the limit is in flight. It is not sent if its reply would come too
///   late, or if its attempt is released meanwhile. That release probably frees nothing, so it
///   waits like an acquire. Otherwise a cancelled burst would delay the releases of held leases.
///
/// All of these count as in flight, so acquires get only the capacity that held leases leave.
#[derive(Debug)]
pub struct AcquireLimit {
    limit: usize,
    state: Mutex<State>,
}

/// Counts a request as in flight until it is dropped.
#[derive(Debug)]
#[must_use = "keep it until the request is answered"]
pub struct Admitted<'a> {
    /// `None` for a request that is not counted.
    limit: Option<&'a AcquireLimit>,
    /// When the request was sent, if it is an acquire.
    acquire_sent: Option<Instant>,
}

/// A queue is empty unless its limit is reached, so no new request overtakes one that waits.
#[derive(Debug, Default)]
struct State {
    in_flight: usize,
    releases: VecDeque<oneshot::Sender<()>>,
    acquires: VecDeque<oneshot::Sender<()>>,
    /// The attempts whose latest acquire has not left the queue, or has ended there.
    unsent: HashMap<Nonce, Unsent>,
    /// How long the latest acquire was in flight.
    acquire_time: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Rank {
    Renewal,
    Release,
    Acquire,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Unsent {
    Wanted,
    /// Its release has come, so nobody would release a grant.
    Cancelled,
}

/// A request in a queue. It passes its turn on if it is dropped before it has taken it.
struct Queued<'a> {
    limit: &'a AcquireLimit,
    turn: oneshot::Receiver<()>,
}

impl AcquireLimit {
    /// Allows acquires while fewer than `limit` requests are in flight.
    #[must_use]
    pub fn new(limit: usize) -> Self {
        Self { limit, state: Mutex::default() }
    }

    /// Waits until `call` may be sent to `server`.
    ///
    /// # Errors
    ///
    /// An acquire is refused as overloaded, or was cancelled.
    pub async fn admit(
        &self,
        call: &Call<'_>,
        server: &(impl Display + Sync + ?Sized),
    ) -> Result<Admitted<'_>, StoreError> {
        let Some(rank) = Rank::of(call.request) else {
            return Ok(Admitted { limit: None, acquire_sent: None });
        };

        let mut admitted = match self.enter(rank, call.request.nonce()) {
            Ok(admitted) => admitted,
            Err(queued) if rank == Rank::Release => queued.wait().await,
            // Boxed, so that it does not enlarge the future of every request.
            Err(queued) => Box::pin(self.hold_back(queued, call, server)).await?,
        };
        if rank == Rank::Acquire {
            admitted.acquire_sent = Some(Instant::now());
        }
        Ok(admitted)
    }

    /// Admits a request at once, or else queues it.
    fn enter(&self, rank: Rank, nonce: Nonce) -> Result<Admitted<'_>, Queued<'_>> {
        let mut state = locked(&self.state);
        let is_clean_up = rank == Rank::Release && state.cancel_unsent(nonce);
        let rank = if is_clean_up { Rank::Acquire } else { rank };
        if state.in_flight < self.limit_of(rank) {
            state.in_flight += 1;
            if !is_clean_up {
                state.forget_unsent(nonce);
            }
            return Ok(Admitted { limit: Some(self), acquire_sent: None });
        }

        let (sender, turn) = oneshot::channel();
        state.queue_of(rank).push_back(sender);
        Err(Queued { limit: self, turn })
    }

    /// Waits for the turn of an acquire, and tells its caller that it is held back meanwhile.
    async fn hold_back<'a>(
        &self,
        queued: Queued<'a>,
        call: &Call<'_>,
        server: &(impl Display + Sync + ?Sized),
    ) -> Result<Admitted<'a>, StoreError> {
        let nonce = call.request.nonce();
        let began = Instant::now();
        locked(&self.state).note_unsent(nonce);
        call.notices.admission().hold_back();
        let admitted = timeout(longest_wait(call.time_left), queued.wait()).await;
        let admitted = admitted.map_err(|_| overloaded(server))?;
        if locked(&self.state).unsent.get(&nonce) == Some(&Unsent::Cancelled) {
            return Err(StoreError::refused_for_now("the acquire was cancelled"));
        }

        // A request that times out may cost the connection, and leaves a grant to clean up.
        let time_left = call.time_left.unwrap_or(timeouts::DEFAULT).saturating_sub(began.elapsed());
        let acquire_time = locked(&self.state).acquire_time;
        if time_left < 2 * acquire_time {
            return Err(overloaded(server));
        }

        locked(&self.state).forget_unsent(nonce);
        call.notices.admission().admit();
        Ok(admitted)
    }

    /// Ends a request, and admits those for which there is now room.
    fn leave(&self, acquire_sent: Option<Instant>) {
        let mut state = locked(&self.state);
        state.in_flight -= 1;
        if let Some(sent) = acquire_sent {
            state.acquire_time = sent.elapsed();
        }

        for rank in [Rank::Release, Rank::Acquire] {
            while state.in_flight < self.limit_of(rank)
                && let Some(next) = state.queue_of(rank).pop_front()
            {
                if next.send(()).is_ok() {
                    state.in_flight += 1;
                }
            }
        }

        // The overload is over.
        if state.in_flight == 0 && state.unsent.capacity() > 0 {
            state.unsent = HashMap::default();
        }
    }

    const fn limit_of(&self, rank: Rank) -> usize {
        match rank {
            Rank::Renewal => usize::MAX,
            Rank::Release => self.limit.saturating_mul(2),
            Rank::Acquire => self.limit,
        }
    }
}

impl Drop for Admitted<'_> {
    fn drop(&mut self) {
        if let Some(limit) = self.limit {
            limit.leave(self.acquire_sent);
        }
    }
}

impl State {
    fn note_unsent(&mut self, nonce: Nonce) {
        if self.unsent.len() >= MAX_UNSENT {
            self.unsent.clear();
        }
        self.unsent.insert(nonce, Unsent::Wanted);
    }

    /// Returns whether the attempt's acquire is unsent. It then stays so.
    fn cancel_unsent(&mut self, nonce: Nonce) -> bool {
        let Some(unsent) = self.unsent.get_mut(&nonce) else { return false };
        *unsent = Unsent::Cancelled;
        true
    }

    fn forget_unsent(&mut self, nonce: Nonce) {
        if !self.unsent.is_empty() {
            self.unsent.remove(&nonce);
        }
    }

    fn queue_of(&mut self, rank: Rank) -> &mut VecDeque<oneshot::Sender<()>> {
        if rank == Rank::Release { &mut self.releases } else { &mut self.acquires }
    }
}

impl Rank {
    /// Returns `None` for a request that is neither held back nor counted, such as a watch.
    const fn of(request: RequestKind) -> Option<Self> {
        if let RequestKind::Renew { .. } | RequestKind::Claim { .. } = request {
            Some(Self::Renewal)
        } else if let RequestKind::Release { .. } = request {
            Some(Self::Release)
        } else if let RequestKind::Acquire { .. } | RequestKind::Enqueue { .. } = request {
            Some(Self::Acquire)
        } else {
            None
        }
    }
}

impl<'a> Queued<'a> {
    async fn wait(mut self) -> Admitted<'a> {
        // The sender is dropped only after it has sent.
        let _ = (&mut self.turn).await;
        Admitted { limit: Some(self.limit), acquire_sent: None }
    }
}

impl Drop for Queued<'_> {
    fn drop(&mut self) {
        self.turn.close();
        if self.turn.try_recv().is_ok() {
            self.limit.leave(None);
        }
    }
}
