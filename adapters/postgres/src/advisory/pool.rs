use std::{
    fmt,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError, Weak,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use foldhash::{HashMap, HashSet};
use tenure_core::{Nonce, Token};
use tenure_dialects::{
    postgres::advisory::{self, STATEMENTS},
    sql::Key,
};
use tenure_store::{Notices, StoreError};
use tokio::{runtime::Handle, spawn, sync::Mutex as AsyncMutex, time::timeout};

use crate::{
    address::Address,
    failure::not_connected,
    self_check::check_advisory_session,
    session::{Ears, PATIENCE, Session},
};

/// How many sessions locks that are free are taken in, and how many requests at one session make a
/// second one worth while.
const SHARED: usize = 4;
const CROWD: usize = 8;

/// How many sessions are kept that hold nothing.
const IDLE: usize = 2;

/// The sessions that locks are held in, and which attempt has what in which.
///
/// The server gives a lock a second time to the session that has it. So a session is asked for a lock
/// only if it neither holds nor may hold one of the same [`family`](advisory::family), which stays with
/// its session until the server has said that it is free, or the session is closed.
pub(crate) struct Pool {
    address: Address,
    runtime: Handle,
    me: Weak<Self>,
    next_id: AtomicU64,
    /// Sessions are opened one at a time: whoever waits may find room in the one before.
    opening: Arc<AsyncMutex<()>>,
    state: Mutex<State>,
}

/// A session that carries locks.
pub(crate) struct Host {
    id: u64,
    pub(crate) session: Session,
    /// How long one statement may wait for a lock.
    pub(crate) longest_wait: Duration,
}

#[derive(Default)]
struct State {
    hosts: Vec<Entry>,
    slots: HashMap<Attempt, Slot>,
}

struct Entry {
    host: Arc<Host>,
    /// The families of what it holds, or may hold.
    families: HashSet<i64>,
    /// How many wait for its answer.
    asking: usize,
    /// It waits for a lock, and answers nothing else meanwhile.
    waiting: bool,
}

/// One attempt at one lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Attempt {
    pub(crate) key: Key,
    pub(crate) nonce: Nonce,
}

enum Slot {
    /// It has begun, and nothing was sent.
    Begun,
    /// The session was asked.
    Asking(Arc<Host>),
    /// It was undone, and whoever asked does not know yet.
    Undone(Arc<Host>),
    /// The session has it.
    Held(Holding),
}

/// A lock that is held.
#[derive(Clone)]
pub(crate) struct Holding {
    pub(crate) host: Arc<Host>,
    pub(crate) token: Token,
    pub(crate) backend: i64,
    pub(crate) notices: Notices,
}

/// How a session is to be asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Manner {
    /// It answers at once.
    Try,
    /// It answers when the lock is free, and carries nothing else until then.
    Wait,
}

impl Pool {
    pub(crate) fn new(address: Address) -> Arc<Self> {
        Arc::new_cyclic(|me| Self {
            address,
            runtime: Handle::current(),
            me: Weak::clone(me),
            next_id: AtomicU64::new(0),
            opening: Arc::default(),
            state: Mutex::default(),
        })
    }

    pub(crate) const fn address(&self) -> &Address {
        &self.address
    }

    /// Begins an attempt. `None`: it has begun already.
    pub(crate) fn begin(&self, attempt: Attempt) -> Option<Taking<'_>> {
        let mut state = self.state();
        if state.slots.contains_key(&attempt) {
            return None;
        }
        state.slots.insert(attempt, Slot::Begun);
        Some(Taking { pool: self, attempt })
    }

    /// What the attempt holds.
    pub(crate) fn holding(&self, attempt: Attempt) -> Option<Holding> {
        match self.state().slots.get(&attempt) {
            Some(Slot::Held(holding)) => Some(holding.clone()),
            Some(Slot::Begun | Slot::Asking(_) | Slot::Undone(_)) | None => None,
        }
    }

    /// The server said that the attempt holds nothing any more.
    pub(crate) fn freed(&self, attempt: Attempt) {
        let mut state = self.state();
        if let Some(Slot::Held(Holding { host, .. })) = state.slots.remove(&attempt) {
            state.free(&host, attempt.key);
        }
    }

    /// Leaves nothing of an attempt, one way or the other. A session that waits, or does not answer
    /// in time, is closed, with all that it holds.
    pub(crate) async fn undo(&self, attempt: Attempt, patience: Duration) {
        let slot = self.state().undo(attempt);
        if let Some(Slot::Held(Holding { host, .. }) | Slot::Asking(host)) = &slot {
            // Rare, and larger than the rest of any request.
            Box::pin(self.unlock(host, attempt.key, patience)).await;
        }
        if let Some(Slot::Held(Holding { host, .. })) = slot {
            self.state().free(&host, attempt.key);
        }
    }

    /// Whether a session could wait for a lock at once.
    pub(crate) fn can_wait(&self) -> bool {
        self.state().hosts.iter().any(Entry::is_idle)
    }

    /// A session that answers at once, for what is about no lock.
    pub(crate) async fn aside(&self) -> Result<Seat<'_>, StoreError> {
        let host = self.find(State::aside).await?;
        Ok(Seat { pool: self, host })
    }

    /// Closes a session, and tells everybody who held something in it.
    pub(crate) fn close(&self, host: &Host) {
        host.session.close();
        self.ended(host.id);
    }

    async fn unlock(&self, host: &Arc<Host>, key: Key, patience: Duration) {
        if self.state().is_waiting(host) {
            self.runtime.spawn(host.session.cancel());
            return self.close(host);
        }
        let unlocked = timeout(patience, host.session.converse(advisory::undo(key))).await;
        if !matches!(unlocked, Ok(Ok(_))) {
            self.close(host);
        }
    }

    /// What is found among the sessions, of which there is one more each time that nothing is.
    async fn find<T>(&self, among: impl Fn(&mut State) -> Option<T>) -> Result<T, StoreError> {
        loop {
            if let Some(found) = among(&mut self.state()) {
                return Ok(found);
            }
            let opening = Arc::clone(&self.opening).lock_owned().await;
            if let Some(found) = among(&mut self.state()) {
                return Ok(found);
            }
            // Whoever asks may have less patience than it takes. The next finds it open.
            let me = Weak::clone(&self.me);
            let opened = spawn(async move {
                let Some(pool) = me.upgrade() else { return Ok(()) };
                let opened = timeout(PATIENCE, pool.open()).await;
                let silent = |_| StoreError::not_sent(format!("{}: no connection", pool.address));
                pool.state().add(opened.map_err(silent)??);
                drop(opening);
                Ok(())
            });
            opened.await.unwrap_or_else(|_| Err(StoreError::not_sent("the runtime ends")))?;
        }
    }

    async fn open(&self) -> Result<Arc<Host>, StoreError> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let ears = Ends { pool: Weak::clone(&self.me), id };
        let mut session = Session::open(&self.address, ears).await?;
        check_advisory_session(&session).await?;
        session.prepare(&STATEMENTS).await?;
        let set = session.client().batch_execute(SETTINGS).await;
        set.map_err(|error| not_connected(&self.address, &error))?;
        // Not every platform that a server runs on can do this.
        let _ = session.client().batch_execute(CHECK_CLIENT).await;
        let _ = session.client().batch_execute(advisory::LEARN_RESERVE).await;
        let row = session.client().query_typed_one(LONGEST_WAIT, &[]).await;
        let millis = row.and_then(|row| row.try_get::<_, i64>(0));
        let millis = millis.map_err(|error| not_connected(&self.address, &error))?;
        let longest_wait = Duration::from_millis(millis.unsigned_abs());
        Ok(Arc::new(Host { id, session, longest_wait }))
    }

    fn ended(&self, id: u64) {
        let lost = self.state().remove(id);
        lost.iter().for_each(|(nonce, notices)| notices.session_lost(*nonce));
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Nothing ends a session but its connection, what is reserved is on the disk, and a client that is gone
/// without a word is noticed within half a minute. No plan here depends on a value, so none is made for each of a
/// statement's first five runs, while others wait. A setting that this version lacks is left out.
const SETTINGS: &str = "\
SELECT set_config(name, value, false) FROM (VALUES
    ('default_transaction_isolation', 'read committed'), ('statement_timeout', '0'),
    ('lock_timeout', '0'), ('transaction_timeout', '0'), ('idle_session_timeout', '0'),
    ('tcp_keepalives_idle', '15'), ('tcp_keepalives_interval', '5'), ('tcp_keepalives_count', '3'),
    ('tcp_user_timeout', '30s'), ('plan_cache_mode', 'force_generic_plan')
) AS wanted (name, value) JOIN pg_settings USING (name);
SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') = 'off'";

/// A waiting statement has a snapshot, and a holder's `CREATE INDEX CONCURRENTLY` waits until that
/// is gone. So a wait ends after 500 ms, and before the server would report a deadlock.
const LONGEST_WAIT: &str = "SELECT least(500, greatest(10, setting::bigint / 2)) \
                            FROM pg_settings WHERE name = 'deadlock_timeout'";

/// A backend that waits for a lock does not look at its connection otherwise. PostgreSQL 14 and later.
const CHECK_CLIENT: &str = "SET client_connection_check_interval = '2s'";

impl State {
    fn add(&mut self, host: Arc<Host>) {
        self.hosts.push(Entry { host, families: HashSet::default(), asking: 0, waiting: false });
    }

    /// The one that holds the fewest: who may wait for a row holds up the others in it.
    fn aside(&mut self) -> Option<Arc<Host>> {
        let at_hand = self.hosts.iter_mut().filter(|entry| entry.is_at_hand());
        let entry = at_hand.min_by_key(|entry| entry.families.len())?;
        entry.asking += 1;
        Some(Arc::clone(&entry.host))
    }

    /// `None`: no session has room. `Some(None)`: the attempt was undone meanwhile.
    fn seat(&mut self, attempt: Attempt, manner: Manner) -> Option<Option<Arc<Host>>> {
        if !matches!(self.slots.get(&attempt), Some(Slot::Begun)) {
            return Some(None);
        }
        let family = advisory::family(attempt.key);
        let at_hand = self.hosts.iter().filter(|entry| entry.is_at_hand());
        let chosen = match manner {
            Manner::Wait => at_hand.clone().find(|entry| entry.is_idle()),
            Manner::Try => {
                let room = at_hand.clone().filter(|entry| !entry.families.contains(&family));
                room.min_by_key(|entry| entry.asking)
                    .filter(|entry| entry.asking < CROWD || at_hand.count() >= SHARED)
            }
        };
        let host = Arc::clone(&chosen?.host);
        let entry = self.entry(&host)?;
        entry.families.insert(family);
        entry.asking += 1;
        entry.waiting = manner == Manner::Wait;
        self.slots.insert(attempt, Slot::Asking(Arc::clone(&host)));
        Some(Some(host))
    }

    fn entry(&mut self, host: &Host) -> Option<&mut Entry> {
        self.hosts.iter_mut().find(|entry| entry.host.id == host.id)
    }

    /// Takes an attempt's slot. Whoever asks for it may still be told that it has the lock, and gives it
    /// back then: until that is over, the session is asked for no other of the family.
    fn undo(&mut self, attempt: Attempt) -> Option<Slot> {
        let slot = self.slots.remove(&attempt)?;
        if let Slot::Asking(host) | Slot::Undone(host) = &slot {
            self.slots.insert(attempt, Slot::Undone(Arc::clone(host)));
        }
        Some(slot)
    }

    /// The session does not have the lock.
    fn free(&mut self, host: &Host, key: Key) {
        if let Some(entry) = self.entry(host) {
            entry.families.remove(&advisory::family(key));
            entry.waiting = false;
        }
        self.trim(host);
    }

    /// Closes a session that holds nothing, if it is used no more or there are enough of them.
    fn trim(&mut self, host: &Host) {
        let idle = self.hosts.iter().filter(|entry| entry.is_idle()).count();
        if idle > IDLE || host.session.is_broken() {
            self.hosts.retain(|entry| entry.host.id != host.id || !entry.is_empty());
        }
    }

    fn is_waiting(&self, host: &Host) -> bool {
        self.hosts.iter().any(|entry| entry.host.id == host.id && entry.waiting)
    }

    /// Forgets a session. Returns whom to tell.
    fn remove(&mut self, id: u64) -> Vec<(Nonce, Notices)> {
        self.hosts.retain(|entry| entry.host.id != id);
        let gone = self.slots.extract_if(|_, slot| match slot {
            Slot::Held(Holding { host, .. }) | Slot::Asking(host) | Slot::Undone(host) => {
                host.id == id
            }
            Slot::Begun => false,
        });
        gone.filter_map(|(attempt, slot)| match slot {
            Slot::Held(holding) => Some((attempt.nonce, holding.notices)),
            Slot::Begun | Slot::Asking(_) | Slot::Undone(_) => None,
        })
        .collect()
    }
}

impl Entry {
    fn is_at_hand(&self) -> bool {
        !self.waiting && !self.host.session.is_broken()
    }

    fn is_idle(&self) -> bool {
        self.is_empty() && self.is_at_hand()
    }

    fn is_empty(&self) -> bool {
        self.families.is_empty() && self.asking == 0
    }
}

/// An attempt under way. Dropped before it holds anything, it is undone.
pub(crate) struct Taking<'a> {
    pool: &'a Pool,
    attempt: Attempt,
}

impl Taking<'_> {
    /// A session to ask. `None`: the attempt was undone meanwhile.
    pub(crate) async fn seat(
        &self,
        manner: Manner,
        time_left: Option<Duration>,
    ) -> Result<Option<Seat<'_>>, StoreError> {
        let Self { pool, attempt } = *self;
        let seat = |state: &mut State| state.seat(attempt, manner);
        // Almost always there is room, and then no timer is needed.
        if let Some(host) = seat(&mut pool.state()) {
            return Ok(host.map(|host| Seat { pool, host }));
        }
        // A little less than the machine gives, so that it hears "not sent" rather than nothing.
        let patience = time_left.unwrap_or(PATIENCE).mul_f32(0.9).min(PATIENCE);
        let host = Box::pin(timeout(patience, pool.find(seat))).await.unwrap_or_else(|_| {
            let address = &pool.address;
            Err(StoreError::not_sent(format!("{address}: no connection within {patience:?}")))
        })?;
        Ok(host.map(|host| Seat { pool, host }))
    }

    /// The session does not have it; the attempt may ask again.
    pub(crate) fn stand_up(&self, host: &Host) {
        let mut state = self.pool.state();
        // Undone meanwhile, it has nothing to do with the session any more, and another may be in its place.
        if let Some(slot @ Slot::Asking(_)) = state.slots.get_mut(&self.attempt) {
            *slot = Slot::Begun;
            state.free(host, self.attempt.key);
        }
    }

    /// The session has it. `false`: the attempt was undone meanwhile, or the session has ended.
    pub(crate) fn hold(&self, holding: Holding) -> bool {
        let mut state = self.pool.state();
        if let Some(entry) = state.entry(&holding.host) {
            entry.waiting = false;
        }
        match state.slots.get_mut(&self.attempt) {
            Some(slot @ Slot::Asking(_)) => {
                *slot = Slot::Held(holding);
                true
            }
            Some(Slot::Begun | Slot::Undone(_) | Slot::Held(_)) | None => false,
        }
    }
}

impl Drop for Taking<'_> {
    fn drop(&mut self) {
        let attempt = self.attempt;
        let host = {
            let mut state = self.pool.state();
            match state.slots.remove(&attempt) {
                Some(held @ Slot::Held(_)) => {
                    state.slots.insert(attempt, held);
                    return;
                }
                Some(Slot::Asking(host) | Slot::Undone(host)) => host,
                Some(Slot::Begun) | None => return,
            }
        };
        if let Some(pool) = self.pool.me.upgrade() {
            self.pool.runtime.spawn(async move {
                pool.unlock(&host, attempt.key, PATIENCE).await;
                pool.state().free(&host, attempt.key);
            });
        }
    }
}

/// A session that is asked, until its answer is there or not waited for any more.
pub(crate) struct Seat<'a> {
    pool: &'a Pool,
    pub(crate) host: Arc<Host>,
}

impl Drop for Seat<'_> {
    fn drop(&mut self) {
        let mut state = self.pool.state();
        if let Some(entry) = state.entry(&self.host) {
            entry.asking = entry.asking.saturating_sub(1);
            state.trim(&self.host);
        }
    }
}

/// Tells those who hold something in a session that it has ended.
struct Ends {
    pool: Weak<Pool>,
    id: u64,
}

impl Ears for Ends {
    fn ended(&self) {
        if let Some(pool) = self.pool.upgrade() {
            pool.ended(self.id);
        }
    }
}

impl fmt::Debug for Pool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = self.state();
        f.debug_struct("Pool")
            .field("address", &self.address)
            .field("sessions", &state.hosts.len())
            .field("attempts", &state.slots.len())
            .finish_non_exhaustive()
    }
}
