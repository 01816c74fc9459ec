//! Tracks each attempt to acquire a lock: its session, its node in the queue, and its watch.

use std::{
    collections::HashMap,
    fmt, ptr,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tenure_core::{Instant, Nonce, Reply, RequestKind, Token};
use tenure_dialects::zookeeper::{
    Answer, Attempt, Conversation, Layout, LockPath, NodePath, Session as SessionId, Step, leader,
    start, start_shared,
};
use tenure_store::{Notices, StoreError};
use tenure_support::{locked, timeouts::WatchCheck};
use tokio::task::AbortHandle;
use zookeeper_client::OneshotWatcher;

use crate::{
    connection::Response,
    failure::{from_dialect, unanswered, with_node},
    session::Session,
};

/// The attempts that wait for a lock or hold one, by nonce.
#[derive(Default)]
pub(crate) struct Attempts {
    records: Mutex<Records>,
}

type Records = HashMap<Nonce, Record>;

/// What an acquire asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    Exclusive,
    Shared,
}

impl Mode {
    /// Starts the dialect's conversation for `request`, as a writer or as a reader.
    pub(crate) fn start(
        self,
        layout: Layout,
        lock: &LockPath,
        session: SessionId,
        attempt: Attempt,
        request: RequestKind,
    ) -> (Conversation, Step) {
        match self {
            Self::Exclusive => start(layout, lock, session, attempt, request),
            Self::Shared => start_shared(layout, lock, session, attempt, request),
        }
    }
}

/// What the store knows about one attempt.
struct Record {
    session: Arc<Session>,
    lock: LockPath,
    mode: Mode,
    attempt: Attempt,
    notices: Notices,
    watch: Option<Watch>,
    /// When the attempt's state machine last made a request.
    last_request: Instant,
    /// Whether the attempt's node is being deleted, so that only a release may send operations.
    releasing: bool,
    /// Whether an `Enqueue` has succeeded before any reconnect, which makes the attempt a holder or
    /// a waiter.
    confirmed: bool,
}

impl Record {
    fn is_in(&self, session: &Session) -> bool {
        ptr::eq(&*self.session, session)
    }
}

/// The result of a request.
pub(crate) struct Outcome {
    pub(crate) reply: Reply,
    /// When the TTL started, if that was before the request.
    pub(crate) as_of: Option<Instant>,
    /// The watch on the predecessor's node.
    pub(crate) watcher: Option<OneshotWatcher>,
    /// Whether there is no predecessor to watch, so that the waiter should claim at once.
    pub(crate) woken: bool,
}

impl Attempts {
    /// Returns the attempt's session.
    pub(crate) fn session_of(&self, nonce: Nonce) -> Option<Arc<Session>> {
        Some(Arc::clone(&self.records().get(&nonce)?.session))
    }

    /// Registers an attempt, or resumes it. In a new session its state is unresolved, because the
    /// previous session may have left a node.
    pub(crate) fn begin(
        &self,
        nonce: Nonce,
        session: &Arc<Session>,
        lock: LockPath,
        mode: Mode,
        notices: &Notices,
        now: Instant,
    ) -> Attempt {
        let mut records = self.records();
        let record = records.entry(nonce).or_insert_with(|| Record {
            session: Arc::clone(session),
            lock,
            mode,
            attempt: Attempt::Fresh,
            notices: notices.clone(),
            watch: None,
            last_request: now,
            releasing: false,
            confirmed: false,
        });
        record.last_request = now;
        record.releasing = false;
        if !record.is_in(session) {
            record.session = Arc::clone(session);
            record.attempt = Attempt::Unresolved;
            record.confirmed = false;
        }
        record.attempt
    }

    /// Records that the attempt's `Enqueue` has succeeded in `session`.
    ///
    /// # Errors
    ///
    /// A reconnect came first, so the TTL in the reply may be too long. The retry uses a new
    /// session.
    pub(crate) fn confirm_entry(&self, nonce: Nonce, session: &Session) -> Result<(), StoreError> {
        let connection = session.connection();
        match self.records().get_mut(&nonce) {
            Some(record)
                if record.is_in(session) && (record.confirmed || connection.is_first()) =>
            {
                record.confirmed = true;
                Ok(())
            }
            Some(_) | None => Err(StoreError::unknown(format!(
                "{}: the connection was lost while the attempt joined the queue",
                connection.server()
            ))),
        }
    }

    /// Returns whether the attempt is a holder or a waiter.
    pub(crate) fn is_confirmed(&self, nonce: Nonce) -> bool {
        self.records().get(&nonce).is_some_and(|record| record.confirmed)
    }

    /// Records that the attempt is still in use, and returns its session and state.
    pub(crate) fn touch(&self, nonce: Nonce, now: Instant) -> Option<(Arc<Session>, Attempt)> {
        let mut records = self.records();
        let record = records.get_mut(&nonce)?;
        record.last_request = now;
        Some((Arc::clone(&record.session), record.attempt))
    }

    /// Returns a holder's session and node, or `None` if it no longer has that grant.
    pub(crate) fn holder_node(
        &self,
        layout: Layout,
        nonce: Nonce,
        granted: Token,
    ) -> Option<(Arc<Session>, NodePath)> {
        let records = self.records();
        let record = records.get(&nonce).filter(|record| !record.releasing)?;
        let Attempt::Placed { number, token, .. } = record.attempt else { return None };
        let node = match record.mode {
            Mode::Exclusive => leader::place(layout, &record.lock, nonce, number),
            Mode::Shared => leader::reader_place(layout, &record.lock, nonce, number),
        };
        (token == granted).then(|| (Arc::clone(&record.session), node))
    }

    /// Marks the attempt as releasing, cancels its watch, and returns its session and state.
    pub(crate) fn begin_release(
        &self,
        nonce: Nonce,
        now: Instant,
    ) -> Option<(Arc<Session>, Attempt)> {
        let mut records = self.records();
        let record = records.get_mut(&nonce)?;
        record.last_request = now;
        record.releasing = true;
        record.watch = None;
        Some((Arc::clone(&record.session), record.attempt))
    }

    /// Wakes the waiter when `watcher` fires.
    pub(crate) fn watch(&self, nonce: Nonce, watcher: OneshotWatcher) {
        if let Some(record) = self.records().get_mut(&nonce) {
            let notices = record.notices.clone();
            let fired = Arc::new(AtomicBool::new(false));
            let flag = Arc::clone(&fired);
            let task = tokio::spawn(async move {
                watcher.changed().await;
                flag.store(true, Ordering::Release);
                notices.hint();
            });
            record.watch =
                Some(Watch { task: task.abort_handle(), fired, check: WatchCheck::default() });
        }
    }

    /// Returns whether the attempt can skip a poll, because its watch would have reported any
    /// change.
    pub(crate) fn watch_replaces_poll(&self, nonce: Nonce, ttl: Duration) -> bool {
        let records = self.records();
        let watch = records.get(&nonce).and_then(|record| record.watch.as_ref());
        watch.is_some_and(|watch| !watch.fired.load(Ordering::Acquire) && !watch.check.is_due(ttl))
    }

    /// Records that a poll has found the attempt still waiting.
    pub(crate) fn confirm_watch(&self, nonce: Nonce) {
        if let Some(Record { watch: Some(watch), .. }) = self.records().get_mut(&nonce) {
            watch.check = WatchCheck::default();
        }
    }

    pub(crate) fn unwatch(&self, nonce: Nonce) {
        if let Some(record) = self.records().get_mut(&nonce) {
            record.watch = None;
        }
    }

    /// Marks the attempts without a request for a whole TTL as releasing, and returns them. Their
    /// deadlines have passed.
    pub(crate) fn mark_abandoned(
        &self,
        session: SessionId,
        now: Instant,
    ) -> Vec<(Nonce, LockPath, Mode, Attempt)> {
        let abandoned = |record: &Record| {
            record.session.connection().session().id == session.id
                && now.saturating_since(record.last_request) > session.term
        };
        let mut records = self.records();
        let abandoned = records.iter_mut().filter(|(_, record)| abandoned(record));
        let mut marked = Vec::new();
        for (&nonce, record) in abandoned {
            record.releasing = true;
            marked.push((nonce, record.lock, record.mode, record.attempt));
        }
        marked
    }

    /// Removes the attempts of a session that has ended, and notifies them.
    pub(crate) fn session_ended(&self, session: i64) {
        let ended: Vec<_> = self
            .records()
            .extract_if(|_, record| record.session.connection().session().id == session)
            .collect();
        // The callbacks run arbitrary code, so the mutex is not held.
        for (nonce, record) in &ended {
            record.notices.session_lost(*nonce);
        }
    }

    /// Sends a request's operations until it is done. The future may be dropped at any time.
    ///
    /// # Errors
    ///
    /// No response arrived, or the server refused an operation.
    pub(crate) async fn run(
        &self,
        session: &Session,
        (mut conversation, mut step): (Conversation, Step),
    ) -> Result<Outcome, StoreError> {
        let server = session.connection().server();
        let mut as_of = None;
        let mut watcher = None;
        let mut refused = None;
        let result = loop {
            let operation = match &step {
                Step::Send(operation) => operation,
                Step::Done(result) => break *result,
            };
            let sending = {
                // Sending under the mutex orders a release after the operations that it must undo.
                let mut records = self.records();
                if !save_progress(&mut records, session, &conversation) {
                    let text = "the attempt was cancelled or restarted meanwhile";
                    return Err(StoreError::unknown(format!("{server}: {text}")));
                }
                session.send(operation)
            };
            let response = sending.await.map_err(|error| unanswered(&server, &error))?;
            step = match response {
                Response::Created { number, stat, as_of: ttl_start } => {
                    as_of = ttl_start;
                    conversation.next(Answer::created(number, stat))
                }
                Response::Children(children) => {
                    let children: Vec<&str> = children.iter().map(String::as_str).collect();
                    conversation.next(Answer::Children(&children))
                }
                Response::Exists(stat) => conversation.next(Answer::Exists(stat)),
                Response::Watched(stat, watched) => {
                    watcher = stat.is_some().then_some(watched);
                    conversation.next(Answer::Exists(stat))
                }
                Response::Checked { as_of: ttl_start } => {
                    as_of = ttl_start;
                    conversation.next(Answer::Done)
                }
                Response::Done => conversation.next(Answer::Done),
                Response::Refused(code) => {
                    refused = Some(operation.path().to_owned());
                    conversation.next(Answer::Error(code))
                }
            };
        };

        finish(&mut self.records(), session, &conversation);
        let reply =
            result.map_err(|error| with_node(from_dialect(&server, error), refused.as_deref()))?;
        Ok(Outcome { reply, as_of, watcher, woken: conversation.woken() })
    }

    fn records(&self) -> MutexGuard<'_, Records> {
        locked(&self.records)
    }
}

/// Saves the attempt's state. Returns `false` if the request was superseded and must stop.
fn save_progress(records: &mut Records, session: &Session, conversation: &Conversation) -> bool {
    let is_release = matches!(conversation.request(), RequestKind::Release { .. });
    match records.get_mut(&conversation.request().nonce()) {
        Some(record) if is_release == record.releasing && record.is_in(session) => {
            record.attempt = conversation.attempt();
            true
        }
        Some(_) => false,
        None => is_release,
    }
}

/// Saves the attempt's final state, and removes its record if it has no node.
fn finish(records: &mut Records, session: &Session, conversation: &Conversation) {
    if save_progress(records, session, conversation) && conversation.attempt() == Attempt::Fresh {
        records.remove(&conversation.request().nonce());
    }
}

/// A watch on the entry that an attempt waits for.
struct Watch {
    task: AbortHandle,
    fired: Arc<AtomicBool>,
    check: WatchCheck,
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl fmt::Debug for Attempts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Attempts({})", self.records().len())
    }
}
