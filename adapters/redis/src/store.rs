use std::{fmt, ops::ControlFlow, sync::Arc, time::Duration};

use tenure_core::{Nonce, Reply, RequestKind, Waiting};
use tenure_dialects::redis::{self as dialect, Ask, Layout, Script, Sight, Trouble, queue::Client};
use tenure_store::{
    Answer, Call, ConnectError, Executing, Fairness, Fences, Finding, Guarantees, Inspecting,
    Inspection, Leaders, LockName, Profile, Store, StoreError,
};
use tokio::{spawn, time::timeout};

use crate::{
    address::Address,
    converse::{self, Begun},
    failure::{no_answer, trouble_at},
    link::PATIENCE,
    nodes::Nodes,
    queue,
    renewals::Renewals,
    self_check::{check_cluster, self_check},
    url::Url,
    watchers::{Watchers, Watching},
};

/// What a lock needs.
const SCRIPTS: [Script; 6] = [
    Script::ACQUIRE,
    Script::RENEW,
    Script::RENEW_MANY,
    Script::RELEASE,
    Script::QUEUE,
    Script::INSPECT,
];

/// A store on one Redis or Valkey server, or on a cluster. Clones share their connections.
#[derive(Clone)]
pub struct RedisStore(pub(crate) Arc<Shared>);

pub(crate) struct Shared {
    pub(crate) nodes: Nodes,
    /// Of a server that stands alone.
    renewals: Option<Arc<Renewals>>,
    pub(crate) layout: Layout,
    guarantees: Guarantees,
    scope: String,
    pub(crate) watchers: Arc<Watchers>,
    /// Who we are in the queues, where locks have them.
    pub(crate) client: Option<Client>,
}

impl RedisStore {
    /// Connects to the server and checks its settings. Must be called within a tokio runtime.
    ///
    /// `url` is `redis://user:password@host:6379/0`, `rediss://…` for TLS, or
    /// `unix:///path/to/socket`. Percent-encode `%`, `@`, `:`, `/`, `?` and `#` in a login.
    ///
    /// With `?queue=fair`, waiters acquire a lock in FIFO order. Without it they race, which is
    /// cheaper when contention is rare.
    ///
    /// # Errors
    ///
    /// - [`ConnectError::Invalid`] if the URL is malformed, or has an unsupported option that
    ///   concerns encryption or which lock is taken.
    /// - [`ConnectError::Unreachable`] if the server refuses the login or does not answer in 5 s.
    /// - [`ConnectError::Unsafe`] if it or another node of its cluster may evict the token
    ///   counter, or if it is a Sentinel, or a replica outside a cluster.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let url = Url::parse(url)?;
        let address = Address::new(&url)?;
        let shown = address.to_string();
        let client = if url.fair { Some(queue::client()?) } else { None };
        let checked = timeout(PATIENCE, Self::connect_to(address, client, url.findings)).await;
        checked.unwrap_or_else(|_| {
            let error = format!("{shown}: no answer within {PATIENCE:?}");
            Err(ConnectError::Unreachable(StoreError::not_sent(error)))
        })
    }

    async fn connect_to(
        address: Address,
        client: Option<Client>,
        ignored_options: Vec<Finding>,
    ) -> Result<Self, ConnectError> {
        let watchers = Arc::new(Watchers::new(client));
        let nodes = Nodes::new(address, Arc::clone(&watchers));
        let connection = nodes.entry().connection(None).await.map_err(ConnectError::Unreachable)?;
        let (layout, mut guarantees, _) = self_check(&connection, &SCRIPTS).await?;
        if layout == Layout::Cluster {
            let known = nodes.meet(&connection).await.map_err(ConnectError::Unreachable)?;
            check_cluster(&known, &SCRIPTS, &mut guarantees).await?;
        }
        if client.is_some() {
            guarantees.fairness = Fairness::Fifo;
        }
        guarantees.findings.extend(ignored_options);
        let scope = match layout {
            Layout::Cluster => format!("the cluster of {}", nodes.address()),
            Layout::Standalone | _ => nodes.address().scope(),
        };
        let renewals =
            (layout == Layout::Standalone).then(|| Arc::new(Renewals::new(nodes.entry())));
        Ok(Self(Arc::new(Shared { nodes, renewals, layout, guarantees, scope, watchers, client })))
    }
}

impl Shared {
    async fn execute(self: &Arc<Self>, call: Call<'_>) -> Result<Answer, StoreError> {
        self.listen_again();
        if let RequestKind::Watch { nonce } = call.request {
            return Ok(self.watch(&call, nonce).await?.into());
        }
        if let RequestKind::Unwatch { nonce } = call.request {
            self.watchers.remove(call.lock.as_bytes(), nonce);
        }
        let lock = call.lock.as_bytes();
        let start = || dialect::start(self.layout, lock, call.request);
        Ok(self.converse(lock, start, call.time_left).await?.into())
    }

    /// The subscription is the connection's; only who to wake is the lock's. In a cluster every node
    /// passes on what is published at any.
    async fn watch(&self, call: &Call<'_>, nonce: Nonce) -> Result<Reply, StoreError> {
        let Call { lock, notices, .. } = *call;
        let watching = Watching::begin(&self.watchers, lock.as_bytes(), nonce, notices);
        self.nodes.listen(call.time_left).await?;
        watching.keep();
        Ok(Reply::Watching)
    }

    /// Who waits in a cluster may ask one node and hear through another, and would not notice that this hung up.
    pub(crate) fn listen_again(self: &Arc<Self>) {
        if self.layout == Layout::Cluster && !self.watchers.is_empty() && self.nodes.is_deaf() {
            let shared = Arc::clone(self);
            spawn(async move { timeout(PATIENCE, shared.nodes.listen(None)).await });
        }
    }

    async fn inspect(&self, lock: &LockName) -> Result<Inspection, StoreError> {
        let lock = lock.as_bytes();
        match self.converse_in_time(lock, dialect::inspect(lock)).await? {
            Sight::Free => Ok(Inspection::Free),
            Sight::Held { token, remaining, .. } => {
                Ok(Inspection::Held { token, remaining, holder: None })
            }
            _ => Err(self.trouble(Trouble::Garbled)),
        }
    }

    /// For who has no machine to set a limit.
    pub(crate) async fn converse_in_time<'a, A: Ask>(
        &self,
        key: &[u8],
        begun: Begun<'a, A>,
    ) -> Result<A::Reply, StoreError> {
        let asked = self.converse(key, || begun, Some(PATIENCE));
        let answer = timeout(PATIENCE, asked).await;
        answer.unwrap_or_else(|_| Err(no_answer(self.nodes.address(), PATIENCE)))
    }

    /// The conversation is started in here: it is large, and an argument is copied with every future around it.
    pub(crate) async fn converse<'a, A: Ask>(
        &self,
        key: &[u8],
        start: impl FnOnce() -> Begun<'a, A>,
        time_left: Option<Duration>,
    ) -> Result<A::Reply, StoreError> {
        let (mut conversation, step) = start();
        let mut next = converse::first(step);
        loop {
            let command = match next {
                ControlFlow::Continue(command) => command,
                ControlFlow::Break(outcome) => {
                    return outcome.map_err(|trouble| self.trouble(trouble));
                }
            };
            let value = self.nodes.ask(key, &command, time_left).await?;
            next = converse::next(&mut conversation, &value);
        }
    }

    fn trouble(&self, trouble: Trouble) -> StoreError {
        trouble_at(self.nodes.address(), trouble)
    }
}

impl Store for RedisStore {
    fn profile(&self) -> Profile {
        let waiting = if self.0.client.is_some() { Waiting::Queue } else { Waiting::PollAndWatch };
        Profile::new(waiting, Duration::from_millis(1))
    }

    fn guarantees(&self) -> &Guarantees {
        &self.0.guarantees
    }

    fn scope(&self) -> Option<&str> {
        Some(&self.0.scope)
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        match self.0.client {
            Some(client) => Box::pin(self.0.queue(client, call)),
            None => Box::pin(self.0.execute(call)),
        }
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        Box::pin(self.0.inspect(lock))
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(self)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        Some(self)
    }

    fn renewals(&self) -> Option<Arc<dyn tenure_store::Renewals>> {
        self.0.renewals.clone().map(|renewals| renewals as _)
    }
}

impl fmt::Debug for RedisStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Shared { nodes, layout, guarantees, watchers, .. } = &*self.0;
        f.debug_struct("RedisStore")
            .field("nodes", nodes)
            .field("layout", layout)
            .field("guarantees", guarantees)
            .field("watchers", watchers)
            .finish_non_exhaustive()
    }
}
