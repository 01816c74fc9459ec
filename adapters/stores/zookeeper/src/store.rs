//! The ZooKeeper store: connecting, and executing the requests of locks.

use std::{sync::Arc, time::Duration};

use tenure_core::{Nonce, Reply, RequestKind, Waiting};
use tenure_dialects::zookeeper::{
    Attempt, HeartbeatTracker, LockPath, Session as SessionId, Step, start,
};
use tenure_store::{
    Admin, Answer, Call, ConnectError, Executing, Fences, Grant, Guarantees, Inspecting,
    Inspection, Leaders, LockName, LockStatus, Profile, Store, StoreError,
};
use tenure_support::{
    admission::{AcquireLimit, BackgroundLimit},
    connecting, race_connect, timeouts,
};
use zookeeper_client::Error;

use crate::{
    address::Address,
    attempts::{Attempts, Mode},
    clock::now,
    failure::{failed, with_node},
    holder::{self, Holder},
    open::open,
    reach::Opened,
    self_check::{SetUp, assess, check_one_server, check_permissions, count_voters},
    session::Session,
    sessions::{DEFAULT_TTL, Sessions},
    survey::Survey,
};

/// How long a server may be silent before the next one is asked for its settings as well.
const SURVEY_STAGGER: Duration = Duration::from_millis(250);

/// The least time that the self-check allows each of its further connections.
const PROBE_TIME: Duration = Duration::from_secs(1);

/// The most acquires in flight, and the most requests that belong to no lease. The server answers a
/// session's requests in order.
const MAX_IN_FLIGHT: usize = 128;

/// Locks in ZooKeeper. Cheap to clone; all clones share their sessions.
#[derive(Clone, Debug)]
pub struct ZooKeeperStore(pub(crate) Arc<Shared>, Mode);

/// The state that all clones of a store share, whether they take exclusive or shared locks.
#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) sessions: Arc<Sessions>,
    pub(crate) attempts: Arc<Attempts>,
    acquires: AcquireLimit,
    background: BackgroundLimit,
    guarantees: Guarantees,
    scope: String,
}

impl ZooKeeperStore {
    /// Connects, checks the servers' settings, and creates the chroot if it is missing.
    ///
    /// The URL is `zookeeper://user:password@host:2181,host2:2181/chroot`; the login and the chroot
    /// are optional. `zookeepers://` uses TLS, and installs ring as the process-wide
    /// rustls provider if the program has set none. The sessions run on the calling tokio runtime.
    /// The options are:
    ///
    /// - `layout=kazoo`, `layout=latch` or `layout=curator-rw`: name nodes like kazoo's locks,
    ///   Curator's `LeaderLatch` or its `InterProcessReadWriteLock`.
    ///
    /// - `auth=sasl`: log in with SASL (DIGEST-MD5) instead of the `digest` scheme.
    ///
    /// - `acl=open` or `acl=creator`: let everyone, or only their creator, access new nodes.
    ///
    /// - `tickTime=2000`: the servers' `tickTime` in milliseconds, if they do not reveal it.
    ///
    /// - `ca=FILE`, `cert=FILE`, `key=FILE`: the CA, and a client certificate, for TLS.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] for a malformed URL. [`ConnectError::Unreachable`] if no server
    /// responds in time or the login is refused. [`ConnectError::Unsafe`] if no lock can be
    /// taken there, or the URL names several standalone servers.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let address = Address::parse(url)?;
        let started = tokio::time::Instant::now();
        let limit = address.connect_timeout;
        let server = address.to_string();
        let opened = open(&address, DEFAULT_TTL, limit).await;
        let opened = opened.map_err(ConnectError::Unreachable)?;

        let probe_time = connecting::time_for_others(started, PROBE_TIME);
        let rest = limit.saturating_sub(started.elapsed()).max(timeouts::DEFAULT + 2 * probe_time);
        connecting::within(&server, rest, Self::check(address, opened, probe_time)).await
    }

    /// Runs the self-check in the session `opened`, and builds the store.
    async fn check(
        address: Address,
        opened: Opened,
        probe_time: Duration,
    ) -> Result<Self, ConnectError> {
        let client = &opened.client;
        check_permissions(client, address.acls).await?;
        let voters = count_voters(client).await?;
        // A standalone server's configuration lists no voters.
        if voters == Some(0) {
            check_one_server(client, &address, probe_time).await?;
        }
        let scope = address.scope();
        let survey = survey(&address, probe_time).await;
        let SetUp { guarantees, tick } = assess(survey, address.tick, voters);

        let attempts = Arc::<Attempts>::default();
        let sessions = Arc::new(Sessions::new(address, Arc::clone(&attempts), tick));
        sessions.insert(DEFAULT_TTL, opened);
        let acquires = AcquireLimit::new(MAX_IN_FLIGHT);
        let background = BackgroundLimit::new(MAX_IN_FLIGHT);
        let shared = Shared { sessions, attempts, acquires, background, guarantees, scope };
        Ok(Self(Arc::new(shared), Mode::Exclusive))
    }

    /// Returns a session for requests that belong to no lock.
    pub(crate) async fn session(&self) -> Result<Arc<Session>, StoreError> {
        self.0.any_session().await
    }
}

/// Returns the settings of the first server that responds.
async fn survey(address: &Address, limit: Duration) -> Survey {
    if address.is_tls() {
        return Survey::default();
    }
    let surveys = address.hosts().map(|(host, port)| async move {
        let survey = Survey::of(&host, port, limit).await;
        if survey == Survey::default() { Err(()) } else { Ok(survey) }
    });
    race_connect(surveys.collect::<Vec<_>>(), SURVEY_STAGGER).await.unwrap_or_default()
}

impl Shared {
    async fn execute(&self, mode: Mode, call: Call<'_>) -> Result<Answer, StoreError> {
        let _admitted = self.acquires.admit(&call, self.sessions.address()).await?;
        let nonce = call.request.nonce();
        let lock = LockPath::of(call.lock.as_bytes());
        let limit = timeouts::before_sending(call.time_left);

        // Find the attempt's session and state. Only an enqueue creates them.
        let known = match call.request {
            RequestKind::Enqueue { term, .. } => {
                let session = self.session(mode, lock, nonce, term, limit).await?;
                // Connect first, so that a request that is never sent leaves no record.
                session.connection().ready(limit).await?;
                let attempt = self.attempts.begin(nonce, &session, lock, mode, call.notices, now());
                Some((session, attempt))
            }
            RequestKind::Release { .. } => self.attempts.begin_release(nonce, now()),
            RequestKind::Unwatch { .. } => {
                self.attempts.unwatch(nonce);
                None
            }
            RequestKind::Acquire { .. }
            | RequestKind::Claim { .. }
            | RequestKind::Renew { .. }
            | RequestKind::Watch { .. }
            | RequestKind::Disconnect { .. }
            | _ => self.attempts.touch(nonce, now()),
        };
        let Some((session, attempt)) = known else {
            return self.answer_unknown(lock, call.request);
        };

        session.connection().ready(limit).await?;
        if let RequestKind::Claim { term, .. } = call.request
            && self.attempts.watch_replaces_poll(nonce, term)
        {
            return Ok(Reply::NotYet { retry_after: None }.into());
        }

        let layout = self.sessions.address().layout;
        let conversation =
            mode.start(layout, &lock, session.connection().session(), attempt, call.request);
        let outcome = self.attempts.run(&session, conversation).await?;

        if let RequestKind::Enqueue { .. } = call.request {
            self.attempts.confirm_entry(nonce, &session)?;
        }
        if let Some(watcher) = outcome.watcher {
            self.attempts.watch(nonce, watcher);
        }
        if let Reply::NotYet { .. } = outcome.reply {
            self.attempts.confirm_watch(nonce);
        }
        if outcome.woken {
            self.attempts.unwatch(nonce);
            call.notices.hint();
        }
        Ok(match outcome.as_of {
            Some(as_of) => Answer::shared(outcome.reply, as_of),
            None => outcome.reply.into(),
        })
    }

    /// Returns the session for an `Enqueue`. After a reconnect, only a holder or a waiter stays in
    /// its session.
    async fn session(
        &self,
        mode: Mode,
        lock: LockPath,
        nonce: Nonce,
        term: Duration,
        limit: Duration,
    ) -> Result<Arc<Session>, StoreError> {
        let started = now();
        if let Some(session) =
            self.attempts.session_of(nonce).filter(|it| !it.connection().is_over())
        {
            if session.connection().is_first() || self.attempts.is_confirmed(nonce) {
                return Ok(session);
            }
            session.connection().ready(limit).await?;
            self.leave_session(mode, lock, nonce).await?;
        }
        self.sessions.for_ttl(term, limit.saturating_sub(now().saturating_since(started))).await
    }

    /// Removes what an interrupted attempt has left in its session, which other locks may keep
    /// alive.
    ///
    /// This cannot free a grant (S47): none was reported for that node, and the attempt creates
    /// its next one only after the server has answered.
    async fn leave_session(
        &self,
        mode: Mode,
        lock: LockPath,
        nonce: Nonce,
    ) -> Result<(), StoreError> {
        let Some((session, attempt)) = self.attempts.begin_release(nonce, now()) else {
            return Ok(());
        };
        let layout = self.sessions.address().layout;
        let id = session.connection().session();
        let release = mode.start(layout, &lock, id, attempt, RequestKind::Release { nonce });
        self.attempts.run(&session, release).await.map(drop)
    }

    pub(crate) async fn any_session(&self) -> Result<Arc<Session>, StoreError> {
        let session = self.sessions.any().await?;
        session.connection().ready(timeouts::DEFAULT).await?;
        Ok(session)
    }

    /// Answers for an unknown attempt, which has no node, without contacting the server.
    fn answer_unknown(&self, lock: LockPath, request: RequestKind) -> Result<Answer, StoreError> {
        let no_session = SessionId { id: 0, term: Duration::ZERO };
        let layout = self.sessions.address().layout;
        match start(layout, &lock, no_session, Attempt::Fresh, request).1 {
            Step::Done(Ok(reply)) => Ok(reply.into()),
            Step::Done(Err(error)) => Err(StoreError::new(error.failure(), error)),
            Step::Send(_) => Err(StoreError::not_sent("this attempt is unknown")),
        }
    }

    async fn inspect(&self, lock: &LockName) -> Result<Inspection, StoreError> {
        let LockStatus { shared, mut grants, .. } = self.holders(lock).await?;
        if shared {
            return Ok(Inspection::Shared { readers: grants });
        }
        Ok(grants.pop().map_or(Inspection::Free, |Grant { token, remaining, holder, .. }| {
            Inspection::Held { token, remaining, holder }
        }))
    }

    pub(crate) async fn holders(&self, lock: &LockName) -> Result<LockStatus, StoreError> {
        let path = LockPath::of(lock.as_bytes());
        let session = self.any_session().await?;
        let found = self
            .with_timeout(path.as_str(), Holder::find(session.connection().client(), &path))
            .await?;
        Ok(holder::status(lock.clone(), &found))
    }

    /// Runs a request about `node`, or nodes below it, that no state machine times. It must send
    /// nothing before it is polled, unlike the client's own futures.
    pub(crate) async fn with_timeout<T>(
        &self,
        node: &str,
        request: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, StoreError> {
        let address = self.sessions.address();
        timeouts::reply(address, async {
            let _admitted = self.background.admit(address).await?;
            request.await.map_err(|error| with_node(failed(address, &error), Some(node)))
        })
        .await
    }
}

impl Store for ZooKeeperStore {
    fn profile(&self) -> Profile {
        Profile::new(Waiting::Queue, HeartbeatTracker::allowance(self.0.sessions.tick()))
    }

    fn guarantees(&self) -> &Guarantees {
        &self.0.guarantees
    }

    fn scope(&self) -> Option<&str> {
        Some(&self.0.scope)
    }

    fn instance(&self) -> usize {
        Arc::as_ptr(&self.0).addr()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(self.0.execute(self.1, call))
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        Box::pin(self.0.inspect(lock))
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(self)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        (self.1 == Mode::Exclusive).then_some(self)
    }

    fn shared(&self) -> Option<Arc<dyn Store>> {
        Some(Arc::new(Self(Arc::clone(&self.0), Mode::Shared)))
    }

    fn admin(&self) -> Option<&dyn Admin> {
        Some(&*self.0)
    }
}
