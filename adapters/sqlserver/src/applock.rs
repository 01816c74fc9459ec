use std::{
    collections::{HashMap, VecDeque},
    fmt,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use tenure_core::{Failure, Nonce, Reply, RequestKind, Waiting};
use tenure_dialects::sqlserver::applock::{self, Sight};
use tenure_store::{
    Call, ConnectError, Executing, Fences, Guarantees, Inspecting, Inspection, LockName, Notices,
    Profile, Store, StoreError, Tenancy,
};
use tokio::{
    spawn,
    sync::{Mutex as AsyncMutex, oneshot},
    time::timeout,
};

use crate::{
    address::Address,
    failure::unknown_state,
    lease::within_patience,
    link::{Link, locked},
    self_check::self_check,
    session::{Session, opened_within, shorter},
};

/// `sp_getapplock` locks with fencing tokens. Clones are cheap.
///
/// Any client that locks the same [`AppLock`](tenure_dialects::sqlserver::AppLock) name in the same
/// database contends for the lock. A lock has no TTL: all clones hold their locks in one session,
/// and lose them together when it ends.
#[derive(Clone)]
pub struct SqlServerAppLockStore(Arc<Shared>);

struct Shared {
    address: Address,
    guarantees: Guarantees,
    scope: String,
    /// The last one; it may be over.
    holder: Arc<Mutex<Arc<Holder>>>,
    /// Only one is opened at a time.
    opening: Arc<AsyncMutex<()>>,
    /// For what is about no lock of ours.
    link: Link,
}

impl SqlServerAppLockStore {
    /// Connects and checks the database's settings.
    ///
    /// The URL is `sqlserver+applock://user:password@host:1433/database`. The options and
    /// requirements are those of [`SqlServerStore::connect`](crate::SqlServerStore::connect).
    ///
    /// # Errors
    ///
    /// Those of [`SqlServerStore::connect`](crate::SqlServerStore::connect).
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let address = Address::parse(url)?;
        within_patience(&address, Self::connect_to(address.clone())).await
    }

    async fn connect_to(address: Address) -> Result<Self, ConnectError> {
        let link = Link::new(address.clone());
        let guarantees = self_check(&link, Tenancy::Session).await?;
        let holder = Holder::open(&address).await.map_err(ConnectError::Unreachable)?;
        let (holder, opening) = (Arc::new(Mutex::new(Arc::new(holder))), Arc::default());
        let scope = address.scope();
        Ok(Self(Arc::new(Shared { address, guarantees, scope, holder, opening, link })))
    }
}

impl Shared {
    async fn execute(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        if let RequestKind::Acquire { .. } = call.request {
            return self.standing_holder(call.time_left).await?.acquire(&call).await;
        }
        // If it is not the one of the grant any more, it has no lock of that nonce.
        let holder = self.holder();
        if holder.session.is_broken() {
            let ends = matches!(call.request, RequestKind::Disconnect { .. });
            return Ok(if ends { Reply::Released } else { Reply::Gone });
        }
        holder.give_up(call.lock, call.request.nonce());
        let asked = holder.ask(call.lock, call.request);
        if let RequestKind::Disconnect { .. } = call.request {
            if !matches!(timeout(shorter(call.time_left), asked).await, Ok(Ok(_))) {
                holder.session.close();
            }
            return Ok(Reply::Released);
        }
        asked.await
    }

    fn holder(&self) -> Arc<Holder> {
        Arc::clone(&locked(&self.holder))
    }

    async fn standing_holder(
        &self,
        time_left: Option<Duration>,
    ) -> Result<Arc<Holder>, StoreError> {
        let holder = self.holder();
        if !holder.session.is_broken() {
            return Ok(holder);
        }
        opened_within(&self.address, time_left, self.opened()).await
    }

    async fn opened(&self) -> Result<Arc<Holder>, StoreError> {
        let opening = Arc::clone(&self.opening).lock_owned().await;
        let holder = self.holder();
        if !holder.session.is_broken() {
            return Ok(holder);
        }
        // Whoever asks may have less patience than it takes. The next finds it open.
        let (address, last) = (self.address.clone(), Arc::clone(&self.holder));
        let opened = spawn(async move {
            let opened = Holder::open(&address);
            let holder = Arc::new(opened_within(&address, None, opened).await?);
            *locked(&last) = Arc::clone(&holder);
            drop(opening);
            Ok(holder)
        });
        opened.await.unwrap_or_else(|_| Err(StoreError::not_sent("the runtime ends")))
    }

    async fn inspect(&self, lock: &LockName) -> Result<Inspection, StoreError> {
        match self.link.converse(applock::inspect(lock.as_bytes()), None).await? {
            Sight::Held { token, .. } => {
                Ok(Inspection::Held { token, remaining: None, holder: None })
            }
            Sight::Free => Ok(Inspection::Free),
            _ => Err(unknown_state()),
        }
    }
}

/// The session that locks are held in: for the server, it is their holder.
struct Holder {
    session: Session,
    /// The server's ID of the session. Each acquire checks that it runs in this one.
    id: i64,
    holdings: Arc<Holdings>,
    /// Those who want a lock. An acquire takes a commit, so the session is sent one at a time: behind a crowd of them,
    /// whoever has a lock would get no answer in time.
    line: Mutex<VecDeque<Acquire>>,
    acquiring: AsyncMutex<()>,
}

struct Acquire {
    lock: LockName,
    request: RequestKind,
    notices: Notices,
    reply: oneshot::Sender<Result<Reply, StoreError>>,
}

impl Holder {
    /// # Errors
    ///
    /// No connection could be had.
    async fn open(address: &Address) -> Result<Self, StoreError> {
        let holdings = Arc::<Holdings>::default();
        let session = Session::open(address, End(Arc::clone(&holdings))).await?;
        let id = session.converse(applock::pin(), None).await.map_err(|error| {
            match error.failure() {
                Failure::Refused { .. } => error,
                Failure::NotSent | Failure::Unknown | _ => StoreError::not_sent(error),
            }
        })?;
        Ok(Self { session, id, holdings, line: Mutex::default(), acquiring: AsyncMutex::default() })
    }

    async fn acquire(self: Arc<Self>, call: &Call<'_>) -> Result<Reply, StoreError> {
        let (reply, answer) = oneshot::channel();
        let (lock, notices) = (call.lock.clone(), call.notices.clone());
        locked(&self.line).push_back(Acquire { lock, request: call.request, notices, reply });
        spawn(async move {
            let _turn = self.acquiring.lock().await;
            // A turn for each that came into line, though perhaps not its own.
            let next = locked(&self.line).pop_front();
            if let Some(acquire) = next {
                self.grant(acquire).await;
            }
        });
        answer.await.unwrap_or_else(|_| Err(StoreError::unknown("the runtime ends")))
    }

    /// Goes on if nobody waits for it any more, and then gives back what was granted to nobody.
    async fn grant(&self, Acquire { lock, request, notices, reply }: Acquire) {
        if reply.is_closed() {
            return;
        }
        let answer = self.ask(&lock, request).await;
        let nonce = request.nonce();
        if let Ok(Reply::Granted { .. }) = answer {
            self.holdings.keep(nonce, notices);
        }
        if let Err(Ok(Reply::Granted { .. })) = reply.send(answer) {
            let release = RequestKind::Release { nonce };
            if self.ask(&lock, release).await.is_err() {
                self.session.close();
            }
        }
    }

    /// Whoever releases what it still waits for wants it no more.
    fn give_up(&self, lock: &LockName, nonce: Nonce) {
        let mut line = locked(&self.line);
        let own = |acquire: &Acquire| acquire.request.nonce() == nonce && acquire.lock == *lock;
        let given_up = line.iter().position(own);
        if let Some(acquire) = given_up.and_then(|place| line.remove(place)) {
            let _ = acquire.reply.send(Err(StoreError::not_sent("it was given up")));
        }
    }

    /// However soon its machine gives up: others have locks in this session, and that it does not answer
    /// one of them is no reason yet to end it.
    async fn ask(&self, lock: &LockName, request: RequestKind) -> Result<Reply, StoreError> {
        let asked = applock::start_pinned(lock.as_bytes(), request, self.id);
        let reply = self.session.converse(asked, None).await?;
        if let Reply::Released | Reply::Gone = reply {
            self.holdings.forget(request.nonce());
        }
        Ok(reply)
    }
}

/// Who has something in a session; `None` once it is over.
struct Holdings(Mutex<Option<HashMap<Nonce, Notices>>>);

impl Default for Holdings {
    fn default() -> Self {
        Self(Mutex::new(Some(HashMap::new())))
    }
}

impl Holdings {
    fn keep(&self, nonce: Nonce, notices: Notices) {
        match &mut *self.lock() {
            Some(holdings) => drop(holdings.insert(nonce, notices)),
            None => notices.session_lost(nonce),
        }
    }

    fn forget(&self, nonce: Nonce) {
        if let Some(holdings) = &mut *self.lock() {
            holdings.remove(&nonce);
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<HashMap<Nonce, Notices>>> {
        locked(&self.0)
    }
}

/// Tells everybody who has something in a session of its end.
struct End(Arc<Holdings>);

impl Drop for End {
    fn drop(&mut self) {
        let holdings = self.0.lock().take();
        holdings.into_iter().flatten().for_each(|(nonce, notices)| notices.session_lost(nonce));
    }
}

impl Store for SqlServerAppLockStore {
    fn profile(&self) -> Profile {
        Profile::new(Waiting::Poll, Duration::from_millis(1))
    }

    fn guarantees(&self) -> &Guarantees {
        &self.0.guarantees
    }

    fn scope(&self) -> Option<&str> {
        Some(&self.0.scope)
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move { self.0.execute(call).await.map(Into::into) })
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        Box::pin(self.0.inspect(lock))
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(&self.0.link)
    }
}

impl fmt::Debug for SqlServerAppLockStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SqlServerAppLockStore")
            .field("address", &self.0.address)
            .field("guarantees", &self.0.guarantees)
            .finish_non_exhaustive()
    }
}
