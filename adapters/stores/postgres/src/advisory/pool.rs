//! Opens, lends and closes the sessions on which advisory locks are held.

use std::{
    fmt,
    pin::pin,
    sync::{
        Arc, Mutex, MutexGuard, Weak,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures_util::future::{Either, select};
use tenure_dialects::{
    postgres::{ON_PRIMARY, advisory},
    sql::Key,
};
use tenure_store::{ConnectError, StoreError, Tenancy};
use tenure_support::{ConnectGate, connecting, locked, sql::silence, timeouts};
use tokio::{
    runtime::Handle,
    sync::Notify,
    time::{Instant, sleep, timeout},
};

use super::{
    connection::LockConnection,
    heartbeat,
    state::{Attempt, Entry, Holding, Mode, Slot, State},
};
use crate::{
    address::Address,
    errors::not_connected,
    self_check::{Checked, check_advisory_session, self_check},
    session::{Session, SessionListener},
};

/// A blocking request for a free lock is expected to be granted within two round trips and this.
const GRANT_MARGIN: Duration = Duration::from_millis(10);

/// The sessions that hold locks, and the state of each attempt.
///
/// A lock's [`family`](advisory::family) is a number derived from its key, which other locks may
/// share. Advisory locks are reentrant within a session. So a lock is requested in a session only
/// if that session neither holds nor may hold a lock of the same family, as after a request without
/// a reply. A family stays assigned to its session until the server confirms the release, or the
/// session ends.
pub(crate) struct Pool {
    address: Address,
    runtime: Handle,
    me: Weak<Self>,
    next_id: AtomicU64,
    gate: ConnectGate,
    /// Notified when a session may suit a request that has found none.
    has_room: Notify,
    /// How long the latest request took that the server answers at once, in microseconds.
    round_trip: AtomicU64,
    state: Mutex<State>,
}

impl Pool {
    pub(crate) fn new(address: Address) -> Arc<Self> {
        Arc::new_cyclic(|me| Self {
            address,
            runtime: Handle::current(),
            me: Weak::clone(me),
            next_id: AtomicU64::new(0),
            gate: ConnectGate::default(),
            has_room: Notify::new(),
            round_trip: AtomicU64::new(0),
            state: Mutex::default(),
        })
    }

    pub(crate) const fn address(&self) -> &Address {
        &self.address
    }

    /// Begins an attempt. Returns `None` if it has already begun.
    pub(crate) fn begin(&self, attempt: Attempt) -> Option<PendingAttempt<'_>> {
        let mut state = self.state();
        if state.slots.contains_key(&attempt) {
            return None;
        }
        state.slots.insert(attempt, Slot::Begun);
        Some(PendingAttempt { pool: self, attempt })
    }

    /// Returns the lock that the attempt holds.
    pub(crate) fn holding(&self, attempt: Attempt) -> Option<Holding> {
        match self.state().slots.get(&attempt) {
            Some(Slot::Held(holding)) => Some(holding.clone()),
            Some(Slot::Begun | Slot::Sent(_) | Slot::Undone(_)) | None => None,
        }
    }

    /// Records that the server has released the attempt's lock.
    pub(crate) fn freed(&self, attempt: Attempt) {
        let mut state = self.state();
        if let Some(Slot::Held(Holding { connection, .. })) = state.slots.remove(&attempt) {
            self.free(state, &connection, attempt.key);
        }
    }

    /// Records whether the attempt's last probe is still without a reply.
    pub(crate) fn set_unanswered(&self, attempt: Attempt, unanswered: bool) {
        if let Some(Slot::Held(holding)) = self.state().slots.get_mut(&attempt) {
            holding.unanswered = unanswered;
        }
    }

    /// Like [`undo`](Self::undo). A holder that has given up on a probe is still stopping its work,
    /// so its lock is undone in the background, after the grace period.
    pub(crate) async fn disconnect(&self, attempt: Attempt, limit: Duration) {
        let is_stopping =
            |holding: &Holding| holding.unanswered && !holding.notices.grace().is_zero();
        let Some(Holding { connection, notices, .. }) = self.holding(attempt).filter(is_stopping)
        else {
            return self.undo(attempt, limit).await;
        };
        connection.session.discard();
        let me = Weak::clone(&self.me);
        self.runtime.spawn(async move {
            sleep(silence::linger(notices.grace())).await;
            if let Some(pool) = me.upgrade() {
                pool.undo(attempt, limit).await;
            }
        });
    }

    /// Ensures that the attempt holds nothing. A session that is waiting, or does not answer in time,
    /// is closed with all of its locks.
    pub(crate) async fn undo(&self, attempt: Attempt, limit: Duration) {
        let slot = self.state().undo(attempt);
        if let Some(Slot::Held(Holding { connection, .. }) | Slot::Sent(connection)) = &slot {
            // Boxed, because it is rare and would enlarge every request's future.
            Box::pin(self.unlock(connection, attempt.key, limit)).await;
        }
        if let Some(Slot::Held(Holding { connection, .. })) = slot {
            self.free(self.state(), &connection, attempt.key);
        }
    }

    /// Returns whether an idle session is available to wait for a lock.
    pub(crate) fn can_wait(&self) -> bool {
        self.state().connections.iter().any(Entry::is_idle)
    }

    /// Opens sessions until one is idle. With `and_spare`, a second one must be available too.
    pub(crate) async fn prepare_wait(&self, and_spare: bool) -> Result<(), StoreError> {
        let needed = if and_spare { 2 } else { 1 };
        let is_ready = |state: &mut State| {
            let available = state.connections.iter().filter(|entry| entry.is_available());
            (available.count() >= needed && state.connections.iter().any(Entry::is_idle))
                .then_some(())
        };
        self.find(self.address.total_timeout(), is_ready).await
    }

    /// Returns how long the latest [timed](Self::timed) request took.
    pub(crate) fn round_trip(&self) -> Duration {
        Duration::from_micros(self.round_trip.load(Ordering::Relaxed))
    }

    /// Awaits a `request` that the server answers at once, and takes its time as the round trip.
    pub(crate) async fn timed<T>(&self, request: impl Future<Output = T>) -> T {
        let sent = Instant::now();
        let result = request.await;
        let micros = sent.elapsed().as_micros().try_into().unwrap_or(u64::MAX);
        self.round_trip.store(micros, Ordering::Relaxed);
        result
    }

    /// Opens the first session, and runs the self-check on it. The caller sets the timeout.
    pub(crate) async fn open_first(&self) -> Result<Checked, ConnectError> {
        let open = || async {
            let (id, session) = self.log_in().await.map_err(ConnectError::Unreachable)?;
            let checked = self_check(&session, Tenancy::Session).await?;
            let connection = self.set_up(id, session).await.map_err(ConnectError::Unreachable)?;
            Ok::<_, ConnectError>((connection, checked))
        };
        let (connection, checked) = connecting::hedged(open).await?;
        self.state().add(connection);
        Ok(checked)
    }

    /// Returns a session that is not waiting, for a statement that takes no advisory lock.
    pub(crate) async fn any_session(&self) -> Result<Checkout<'_>, StoreError> {
        let connection = self.find(timeouts::before_sending(None), State::any_session).await?;
        Ok(Checkout { pool: self, connection })
    }

    /// Notifies the holders of a session's locks, and closes it after their grace periods.
    pub(crate) fn close(&self, connection: &Arc<LockConnection>) {
        connection.session.discard();
        let Some(grace) = self.ended(connection.id) else { return };
        if grace.is_zero() {
            return connection.session.close();
        }
        let connection = Arc::clone(connection);
        self.runtime.spawn(async move {
            sleep(silence::linger(grace)).await;
            connection.session.close();
        });
    }

    /// Records that the session does not hold the lock.
    fn free(&self, mut state: MutexGuard<'_, State>, connection: &LockConnection, key: Key) {
        state.free(connection, key);
        drop(state);
        self.has_room.notify_waiters();
    }

    async fn fit_silence_limit(&self, connection: &LockConnection) -> Result<(), StoreError> {
        let longest_grace = || self.state().longest_grace(connection).unwrap_or_default();
        connection.silence_limit.fit(&connection.session, longest_grace).await
    }

    async fn unlock(&self, connection: &Arc<LockConnection>, key: Key, limit: Duration) {
        if self.state().is_waiting(connection) {
            self.runtime.spawn(connection.session.cancel());
            return self.close(connection);
        }
        let unlocked = timeout(limit, connection.session.converse(advisory::undo(key))).await;
        if !matches!(unlocked, Ok(Ok(_))) {
            self.close(connection);
        }
    }

    /// Returns the session that `choose` finds within `limit`. That may be a new one, or one that
    /// becomes suitable sooner, as when its blocking request for a free lock is granted.
    async fn find<T: Send + 'static>(
        &self,
        limit: Duration,
        choose: impl Fn(&mut State) -> Option<T>,
    ) -> Result<T, StoreError> {
        let existing = || choose(&mut self.state());
        if let Some(found) = existing() {
            return Ok(found);
        }

        let mut freed = pin!(async {
            loop {
                let has_room = self.has_room.notified();
                if let Some(found) = existing() {
                    return found;
                }
                has_room.await;
            }
        });

        // A session that has only just begun to block is probably back before a new one is open.
        let patience = self.until_grants_are_due().min(limit / 2);
        if !patience.is_zero()
            && let Ok(found) = timeout(patience, &mut freed).await
        {
            return Ok(found);
        }

        let opening = self.open_until(limit.saturating_sub(patience), &choose);
        match select(freed, pin!(opening)).await {
            Either::Left((found, _)) => Ok(found),
            Either::Right((opened, _)) => opened,
        }
    }

    /// Returns how soon the latest blocking request would be granted if its lock were free.
    fn until_grants_are_due(&self) -> Duration {
        let latest = self.state().connections.iter().filter_map(|entry| entry.waiting_since).max();
        let grant_time = 2 * self.round_trip() + GRANT_MARGIN;
        latest.map_or(Duration::ZERO, |since| grant_time.saturating_sub(since.elapsed()))
    }

    /// Opens sessions until `choose` finds a suitable one, for at most `limit`.
    async fn open_until<T: Send + 'static>(
        &self,
        limit: Duration,
        choose: impl Fn(&mut State) -> Option<T>,
    ) -> Result<T, StoreError> {
        let begun = Instant::now();
        loop {
            let existing = || choose(&mut self.state()).map(Some);
            let me = Weak::clone(&self.me);
            let open = || async move {
                if let Some(pool) = me.upgrade() {
                    let limit = pool.address.total_timeout();
                    let opening = connecting::hedged(|| pool.open());
                    let connection = timeouts::connection(&pool.address, limit, opening).await?;
                    pool.state().add(connection);
                }
                Ok(None)
            };
            let left = limit.saturating_sub(begun.elapsed());
            if let Some(found) = self.gate.get_or_open(&self.address, left, existing, open).await? {
                return Ok(found);
            }
        }
    }

    /// Opens a session that is not part of the pool, and so is never asked for a lock.
    pub(super) async fn open_apart(&self) -> Result<LockConnection, StoreError> {
        let (id, session) = self.log_in().await?;
        check_advisory_session(&session).await?;
        let connection = LockConnection::set_up(id, session).await;
        connection.map_err(|error| not_connected(&self.address, &error))
    }

    async fn open(&self) -> Result<Arc<LockConnection>, StoreError> {
        let (id, session) = self.log_in().await?;
        check_advisory_session(&session).await?;
        self.set_up(id, session).await
    }

    async fn log_in(&self) -> Result<(u64, Session), StoreError> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let listener = EndListener { pool: Weak::clone(&self.me), id };
        Ok((id, Session::open(&self.address, listener).await?))
    }

    /// Makes a checked session ready for locks, and starts its heartbeat.
    async fn set_up(&self, id: u64, session: Session) -> Result<Arc<LockConnection>, StoreError> {
        let connection = self.timed(LockConnection::set_up(id, session)).await;
        let connection =
            Arc::new(connection.map_err(|error| not_connected(&self.address, &error))?);
        self.runtime.spawn(heartbeat::run(Weak::clone(&self.me), Arc::downgrade(&connection)));
        Ok(connection)
    }

    /// Notifies a session's holders, and returns their longest grace period. Returns `None` if the
    /// session had already ended.
    fn ended(&self, id: u64) -> Option<Duration> {
        let lost = self.state().remove(id)?;
        for (nonce, notices) in &lost {
            notices.session_lost(*nonce);
        }
        Some(lost.iter().map(|(_, notices)| notices.grace()).max().unwrap_or_default())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        locked(&self.state)
    }
}

impl heartbeat::Sessions for Pool {
    type Session = LockConnection;

    /// Also lowers a limit that was raised for a lock that has since been released.
    async fn ping(&self, connection: &LockConnection) {
        let has_locks = |entry: &mut Entry| !entry.is_waiting() && !entry.families.is_empty();
        if self.state().entry(connection).is_some_and(has_locks) {
            // An error is an answer too, and the listener reports a connection that has ended.
            let _ = self.fit_silence_limit(connection).await;
            let _ =
                connection.session.client().batch_execute(&format!("{ON_PRIMARY}SELECT 1")).await;
        }
    }

    fn give_up(&self, connection: &Arc<LockConnection>) {
        self.close(connection);
    }
}

/// An attempt in progress. It is undone if it is dropped before it holds the lock.
pub(crate) struct PendingAttempt<'a> {
    pool: &'a Pool,
    attempt: Attempt,
}

impl PendingAttempt<'_> {
    /// Returns a session for the request, or `None` if the attempt was undone meanwhile. The server
    /// will keep that session long enough for a holder that needs `grace` to stop.
    pub(crate) async fn checkout(
        &self,
        mode: Mode,
        grace: Duration,
        time_left: Option<Duration>,
    ) -> Result<Option<Checkout<'_>>, StoreError> {
        let Self { pool, attempt } = *self;
        let limit = timeouts::before_sending(time_left).min(pool.address.total_timeout());
        let connection = pool.find(limit, |state| state.checkout(attempt, mode, grace)).await?;
        let checkout = connection.map(|connection| Checkout { pool, connection });
        if let Some(Checkout { connection, .. }) = &checkout
            && !connection.silence_limit.is_default_for(grace)
        {
            Box::pin(pool.fit_silence_limit(connection)).await?;
        }
        Ok(checkout)
    }

    /// Returns the process ID of the backend at which the attempt has a request in flight.
    pub(crate) fn backend(&self) -> Option<i64> {
        match self.pool.state().slots.get(&self.attempt)? {
            Slot::Sent(connection) | Slot::Undone(connection) => Some(connection.backend),
            Slot::Begun | Slot::Held(_) => None,
        }
    }

    /// Records that the lock was not granted. The attempt may ask again.
    pub(crate) fn not_granted(&self, connection: &LockConnection) {
        let mut state = self.pool.state();
        // If it was undone meanwhile, another attempt may have taken its place in the session.
        if let Some(slot @ Slot::Sent(_)) = state.slots.get_mut(&self.attempt) {
            *slot = Slot::Begun;
            self.pool.free(state, connection, self.attempt.key);
        }
    }

    /// Records the grant. Returns `false` if the attempt was undone or the session has ended.
    pub(crate) fn hold(&self, holding: Holding) -> bool {
        let mut state = self.pool.state();
        if let Some(entry) = state.entry(&holding.connection)
            && entry.is_waiting()
        {
            entry.waiting_since = None;
            self.pool.has_room.notify_waiters();
        }
        match state.slots.get_mut(&self.attempt) {
            Some(slot @ Slot::Sent(_)) => {
                *slot = Slot::Held(holding);
                true
            }
            Some(Slot::Begun | Slot::Undone(_) | Slot::Held(_)) | None => false,
        }
    }
}

impl Drop for PendingAttempt<'_> {
    fn drop(&mut self) {
        let attempt = self.attempt;
        let connection = {
            let mut state = self.pool.state();
            match state.slots.remove(&attempt) {
                Some(held @ Slot::Held(_)) => {
                    state.slots.insert(attempt, held);
                    return;
                }
                Some(Slot::Sent(connection) | Slot::Undone(connection)) => connection,
                Some(Slot::Begun) | None => return,
            }
        };
        if let Some(pool) = self.pool.me.upgrade() {
            self.pool.runtime.spawn(async move {
                pool.unlock(&connection, attempt.key, timeouts::DEFAULT).await;
                pool.free(pool.state(), &connection, attempt.key);
            });
        }
    }
}

/// Counts a request on a session until it is answered or dropped.
pub(crate) struct Checkout<'a> {
    pool: &'a Pool,
    pub(crate) connection: Arc<LockConnection>,
}

impl Drop for Checkout<'_> {
    fn drop(&mut self) {
        let mut state = self.pool.state();
        if let Some(entry) = state.entry(&self.connection) {
            entry.in_flight = entry.in_flight.saturating_sub(1);
            state.trim(&self.connection);
        }
    }
}

/// Notifies the holders of a session's locks when it ends.
struct EndListener {
    pool: Weak<Pool>,
    id: u64,
}

impl SessionListener for EndListener {
    fn ended(&self) {
        if let Some(pool) = self.pool.upgrade() {
            pool.ended(self.id);
        }
    }
}

impl Drop for EndListener {
    fn drop(&mut self) {
        // A runtime that shuts down drops the session's task.
        self.ended();
    }
}

impl fmt::Debug for Pool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = self.state();
        f.debug_struct("Pool")
            .field("address", &self.address)
            .field("sessions", &state.connections.len())
            .field("attempts", &state.slots.len())
            .finish_non_exhaustive()
    }
}
