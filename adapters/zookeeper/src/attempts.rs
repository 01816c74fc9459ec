use std::{
    collections::HashMap,
    fmt,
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
    failure::{from_trouble, unanswered, with_node},
    session::Session,
};

/// What is under way or held, by nonce.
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

struct Record {
    session: Arc<Session>,
    lock: LockPath,
    mode: Mode,
    attempt: Attempt,
    notices: Notices,
    watch: Option<Watch>,
    /// When its machine last asked for it.
    asked: Instant,
    /// It is to be removed. Nothing is taken for it any more.
    given_up: bool,
}

/// What came of a conversation.
pub(crate) struct Outcome {
    pub(crate) reply: Reply,
    /// What the term counts from, if that is earlier than the request.
    pub(crate) as_of: Option<Instant>,
    /// Resolves when it is worth asking again.
    pub(crate) watcher: Option<OneshotWatcher>,
    /// It is worth asking again now.
    pub(crate) woken: bool,
}

impl Attempts {
    /// The session that `nonce` has a record in.
    pub(crate) fn session_of(&self, nonce: Nonce) -> Option<Arc<Session>> {
        Some(Arc::clone(&self.records().get(&nonce)?.session))
    }

    /// Begins a record, or goes on with one. What another session may have left counts as unresolved.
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
            asked: now,
            given_up: false,
        });
        (record.asked, record.given_up) = (now, false);
        if !Arc::ptr_eq(&record.session, session) {
            record.session = Arc::clone(session);
            record.attempt = Attempt::Unresolved;
        }
        record.attempt
    }

    /// What is known of an attempt that its machine asks for.
    pub(crate) fn known(&self, nonce: Nonce, now: Instant) -> Option<(Arc<Session>, Attempt)> {
        let mut records = self.records();
        let record = records.get_mut(&nonce)?;
        record.asked = now;
        Some((Arc::clone(&record.session), record.attempt))
    }

    /// The node of a holder's place, and the session that it lives in. `None` if it has none any more.
    pub(crate) fn place(
        &self,
        layout: Layout,
        nonce: Nonce,
        granted: Token,
    ) -> Option<(Arc<Session>, NodePath)> {
        let records = self.records();
        let record = records.get(&nonce).filter(|record| !record.given_up)?;
        let Attempt::Placed { number, token, .. } = record.attempt else { return None };
        let place = match record.mode {
            Mode::Exclusive => leader::place(layout, &record.lock, nonce, number),
            Mode::Shared => leader::reader_place(layout, &record.lock, nonce, number),
        };
        (token == granted).then(|| (Arc::clone(&record.session), place))
    }

    /// The same, of an attempt that is to be undone.
    pub(crate) fn give_up(&self, nonce: Nonce, now: Instant) -> Option<(Arc<Session>, Attempt)> {
        let mut records = self.records();
        let record = records.get_mut(&nonce)?;
        (record.asked, record.given_up) = (now, true);
        record.watch = None;
        Some((Arc::clone(&record.session), record.attempt))
    }

    /// Hints the attempt when `watcher` sees something.
    pub(crate) fn watch(&self, nonce: Nonce, watcher: OneshotWatcher) {
        if let Some(record) = self.records().get_mut(&nonce) {
            let notices = record.notices.clone();
            let fired = Arc::new(AtomicBool::new(false));
            let fires = Arc::clone(&fired);
            let task = tokio::spawn(async move {
                watcher.changed().await;
                fires.store(true, Ordering::Release);
                notices.hint();
            });
            record.watch =
                Some(Watch { task: task.abort_handle(), fired, check: WatchCheck::default() });
        }
    }

    /// Returns whether the attempt can skip a poll, because its watch would have reported any change.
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

    /// What is still there although its machine has not asked for it in a whole term: by then its
    /// deadline has passed, whether or not it was given up.
    pub(crate) fn overdue(
        &self,
        session: SessionId,
        now: Instant,
    ) -> Vec<(Nonce, LockPath, Mode, Attempt)> {
        let overdue = |record: &Record| {
            record.session.connection().session().id == session.id
                && now.saturating_since(record.asked) > session.term
        };
        let mut records = self.records();
        let overdue = records.iter_mut().filter(|(_, record)| overdue(record));
        let given_up = overdue.map(|(&nonce, record)| {
            record.given_up = true;
            (nonce, record.lock, record.mode, record.attempt)
        });
        given_up.collect()
    }

    /// The session is over, and all that lived in it.
    pub(crate) fn end_of(&self, session: i64) {
        let ended: Vec<_> = self
            .records()
            .extract_if(|_, record| record.session.connection().session().id == session)
            .collect();
        // Outside of the lock: what a notice sets off is not ours.
        ended.iter().for_each(|(nonce, record)| record.notices.session_lost(*nonce));
    }

    /// Holds a conversation about an attempt, to its end. May be dropped at any time.
    ///
    /// # Errors
    ///
    /// No answer came, or the server would not.
    pub(crate) async fn run(
        &self,
        session: &Session,
        (mut conversation, mut step): (Conversation, Step),
    ) -> Result<Outcome, StoreError> {
        let place = session.connection().place();
        let (mut as_of, mut watcher, mut refused) = (None, None, None);
        let result = loop {
            let operation = match &step {
                Step::Send(operation) => operation,
                Step::Done(result) => break *result,
            };
            let sending = {
                // Under the lock, so that a release is sent after all that it must undo.
                let mut records = self.records();
                if !note(&mut records, &conversation) {
                    let text = "the attempt was cancelled or restarted meanwhile";
                    return Err(StoreError::unknown(format!("{place}: {text}")));
                }
                session.send(operation)
            };
            let response = sending.await.map_err(|error| unanswered(&place, &error))?;
            step = match response {
                Response::Created { number, stat, as_of: counted } => {
                    as_of = counted;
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
                Response::Checked { as_of: counted } => {
                    as_of = counted;
                    conversation.next(Answer::Done)
                }
                Response::Done => conversation.next(Answer::Done),
                Response::Refused(code) => {
                    refused = Some(operation.path().to_owned());
                    conversation.next(Answer::Error(code))
                }
            };
        };
        settle(&mut self.records(), &conversation);
        let reply = result
            .map_err(|trouble| with_node(from_trouble(&place, trouble), refused.as_deref()))?;
        Ok(Outcome { reply, as_of, watcher, woken: conversation.woken() })
    }

    fn records(&self) -> MutexGuard<'_, Records> {
        locked(&self.records)
    }
}

/// Keeps what is known before more is sent. Whether that may be.
fn note(records: &mut Records, conversation: &Conversation) -> bool {
    let is_release = matches!(conversation.request(), RequestKind::Release { .. });
    match records.get_mut(&conversation.request().nonce()) {
        Some(record) if is_release == record.given_up => {
            record.attempt = conversation.attempt();
            true
        }
        Some(_) => false,
        None => is_release,
    }
}

/// Keeps what is known at the end.
fn settle(records: &mut Records, conversation: &Conversation) {
    if note(records, conversation) && conversation.attempt() == Attempt::Fresh {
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
