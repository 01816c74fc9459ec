//! How an acquire waits for a session lock by blocking at the server (L25).
//!
//! A request that blocks is never refused, so it cannot tell a held lock from a silent server. It
//! also occupies its session, and cancelling it closes that. A *try* has neither fault, but is one
//! more request in each hand-off. So only a *short* wait, which may end before anything else can
//! prove that the lock is held, always tries first.
//!
//! Reading the holder is costly for the server, so that waits until the caller is likely to use it.

use std::{convert::Infallible, future::pending, pin::pin, time::Duration};

use futures_util::future::{Either, join, select};
use tenure_core::Reply;
use tenure_store::{Call, HolderUse, StoreError, WaitNeeds, WaitProgress};
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

/// How long a hand-off may take without any further request.
pub const FIRST_MOMENT: Duration = Duration::from_millis(100);

/// A wait is short if it may end within this time, or within [`SHORT_ROUND_TRIPS`].
const SHORT_WAIT: Duration = Duration::from_secs(1);
const SHORT_ROUND_TRIPS: u32 = 8;

/// A request counts as stalled after the first moment, but not before this many round trips.
const STALLED_ROUND_TRIPS: u32 = 4;

/// How many round trips before its end a wait stops blocking. The server's timeout then arrives in
/// time, which keeps the session open, and the holder can still be read.
const LAST_ROUND_TRIPS: u32 = 4;

/// The pause between the tries of a short wait whose spare session is still being opened.
const TRY_PAUSE: Duration = Duration::from_millis(20);

/// The requests of one acquire of a session lock.
pub trait SessionLock: Sync {
    /// Returns how long a recent request took.
    fn round_trip(&self) -> Duration;

    /// Returns whether a session is open that holds nothing, and so can block.
    fn has_idle_session(&self) -> bool;

    /// Waits until there is such a session. With `and_spare`, another must stay open for tries.
    fn open_session(&self, and_spare: bool) -> impl Future<Output = Result<(), StoreError>> + Send;

    /// Asks for the lock on any session, without waiting and without reading the holder.
    fn try_once(&self) -> impl Future<Output = Result<Reply, StoreError>> + Send;

    /// Blocks on an idle session, until the grant or for at most `limit`. It tells `progress` if it
    /// learns of a holder meanwhile.
    fn block(
        &self,
        limit: Option<Duration>,
        progress: &WaitProgress,
    ) -> impl Future<Output = Result<Reply, StoreError>> + Send;

    /// Reads the holder, on a session that does not block, and tells `progress` if there is one
    /// other than this acquire. A failure is ignored, because the wait can go on without the answer.
    fn read_holder(&self, progress: &WaitProgress) -> impl Future<Output = ()> + Send;
}

/// One blocking acquire.
#[derive(Debug)]
pub struct SessionWait<'a, L> {
    lock: &'a L,
    progress: &'a WaitProgress,
    began: Instant,
    deadline: Option<Deadline>,
    /// Whether the `Busy` reply should name the holder.
    wants_holder: bool,
}

#[derive(Clone, Copy, Debug)]
struct Deadline {
    /// When the reply is due.
    reply: Instant,
    /// When the state machine gives up.
    end: Instant,
}

/// Returns the progress for a `call` whose driver does not follow it.
#[must_use]
pub fn unwatched_progress(call: &Call<'_>) -> WaitProgress {
    let timeout = call.time_left;
    WaitProgress::new(WaitNeeds { proof_within: timeout, timeout, holder: HolderUse::AtTimeout })
}

/// Returns a timeout that ends before the state machine's, by a tenth or at most 200 ms.
#[must_use]
pub fn before_timeout(time_left: Duration) -> Duration {
    time_left - (time_left / 10).min(Duration::from_millis(200))
}

impl<'a, L: SessionLock> SessionWait<'a, L> {
    /// Begins the wait for `call`. Nothing is sent yet.
    pub fn new(lock: &'a L, call: &Call<'_>, progress: &'a WaitProgress) -> Self {
        let began = Instant::now();
        let deadline = call.time_left.and_then(|time_left| {
            let end = began.checked_add(time_left)?;
            Some(Deadline { reply: began + before_timeout(time_left), end })
        });
        Self { lock, progress, began, deadline, wants_holder: !call.notices.ignores_holder() }
    }

    /// Waits for `turn`, which comes when no other waiter of this client is ahead, and then for the
    /// lock. The result of `turn` is kept until the end.
    ///
    /// # Errors
    ///
    /// A request for the lock failed, or no session could be opened.
    pub async fn run<T>(&self, turn: impl Future<Output = T>) -> Result<Reply, StoreError> {
        // The driver already knows of a holder, and ends this request with the wait. A `Busy` reply
        // would claim a refusal that it has not had (L16).
        if self.progress.had_met_holder() && !self.has_time_for_try() {
            return pending().await;
        }

        let turn = self.watched(turn);
        let _turn = match self.deadline {
            None => turn.await,
            Some(deadline) => match timeout_at(deadline.reply, turn).await {
                Ok(turn) => turn,
                Err(_) => return Ok(self.busy()),
            },
        };

        let mut must_try = self.is_short() || !self.lock.has_idle_session() || !self.can_block();
        loop {
            if must_try && let Some(granted) = self.try_once().await? {
                return Ok(granted);
            }
            if let Some(granted) = self.block().await? {
                return Ok(granted);
            }

            // The last round trips are spent on reading the holder, and on tries.
            if self.progress.has_met_holder() {
                self.read_holder_once().await;
                if !self.has_time_for_try() {
                    break;
                }
            }
            must_try = true;
        }

        // The state machine asks again after each reply, so an early one would only cause another.
        if let Some(deadline) = self.deadline {
            sleep_until(deadline.reply).await;
        }
        Ok(self.busy())
    }

    /// Returns the grant, or `None` after a refusal.
    async fn try_once(&self) -> Result<Option<Reply>, StoreError> {
        let reply = self.lock.try_once().await?;
        if !matches!(reply, Reply::Busy { .. }) {
            return Ok(Some(reply));
        }

        if self.progress.needs().holder == HolderUse::AtRefusal {
            self.read_holder_once().await;
        }
        self.progress.refused();
        Ok(None)
    }

    /// Returns the grant, or `None` once there is no more time for blocking.
    async fn block(&self) -> Result<Option<Reply>, StoreError> {
        if !self.can_block() {
            return Ok(None);
        }

        // The next short wait needs an open session for its try, even if this one is cancelled.
        // Until the spare is open, only tries can notice a release.
        let opening = self.lock.open_session(self.is_short());
        let mut opening = pin!(timeout(self.time_to_block().unwrap_or(Duration::MAX), opening));
        let opened = loop {
            if let Ok(opened) = timeout(TRY_PAUSE, &mut opening).await {
                break opened;
            }
            if self.is_short()
                && self.lock.has_idle_session()
                && let Some(granted) = self.try_once().await?
            {
                return Ok(Some(granted));
            }
        };
        match opened {
            Ok(Err(error)) if !self.lock.has_idle_session() => return Err(error),
            Ok(_) if self.can_block() => {}
            Ok(_) | Err(_) => return Ok(None),
        }

        let reply = self.watched(self.lock.block(self.time_to_block(), self.progress)).await?;
        if !matches!(reply, Reply::Busy { .. }) {
            return Ok(Some(reply));
        }
        self.progress.refused();
        Ok(None)
    }

    /// Awaits `waiting`, and meanwhile keeps the caller informed.
    async fn watched<T>(&self, waiting: impl Future<Output = T>) -> T {
        match select(pin!(waiting), pin!(self.watch())).await {
            Either::Left((result, _)) => result,
            Either::Right((never, _)) => match never {},
        }
    }

    /// Reports the stall, and reads the holder when the caller is likely to use it.
    async fn watch(&self) -> Infallible {
        let WaitNeeds { timeout, holder, .. } = self.progress.needs();
        let moment = FIRST_MOMENT.max(self.lock.round_trip() * STALLED_ROUND_TRIPS);
        let until_half = timeout.map(|timeout| (timeout / 2).saturating_sub(self.began.elapsed()));
        let until_read = match holder {
            HolderUse::AtTimeout => until_half,
            HolderUse::AtCancellation | HolderUse::AtRefusal => {
                Some(until_half.map_or(moment, |until_half| until_half.min(moment)))
            }
        };

        let stall = async {
            sleep(moment).await;
            self.progress.stalled();
        };
        let read = async {
            if let Some(until_read) = until_read {
                sleep(until_read).await;
                self.read_holder_once().await;
            }
        };
        join(stall, read).await;
        pending().await
    }

    /// Reads the holder, unless that is known or unwanted, or the answer would come too late.
    async fn read_holder_once(&self) {
        if !self.wants_holder || self.progress.has_read_holder() {
            return;
        }

        let read = self.lock.read_holder(self.progress);
        let Some(deadline) = self.deadline else { return read.await };
        if Instant::now() + self.lock.round_trip() <= deadline.reply {
            timeout_at(deadline.reply, read).await.unwrap_or_default();
        }
    }

    fn is_short(&self) -> bool {
        let shortest_long_wait = SHORT_WAIT.max(self.lock.round_trip() * SHORT_ROUND_TRIPS);
        self.progress.needs().proof_within.is_some_and(|time| time <= shortest_long_wait)
    }

    /// Returns for how long a request may still block, or `None` if there is no limit.
    fn time_to_block(&self) -> Option<Duration> {
        let time_left = self.deadline?.reply.saturating_duration_since(Instant::now());
        Some(time_left.saturating_sub(self.lock.round_trip() * LAST_ROUND_TRIPS))
    }

    fn can_block(&self) -> bool {
        self.time_to_block() != Some(Duration::ZERO)
    }

    /// A try that is cut off must be undone, which would delay the next wait. So it gets a quarter
    /// more than a round trip.
    fn has_time_for_try(&self) -> bool {
        let now = Instant::now();
        let answered = now + self.lock.round_trip() * 5 / 4;
        self.deadline.is_none_or(|deadline| now < deadline.reply && answered <= deadline.end)
    }

    fn busy(&self) -> Reply {
        Reply::Busy { retry_after: None, holder: self.progress.holder() }
    }
}
