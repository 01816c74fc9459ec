//! The Redis store: connecting, and passing each request to the module that executes it.

use std::{fmt, sync::Arc, time::Duration};

use tenure_core::Waiting;
use tenure_dialects::redis::{self as dialect, DialectError, Layout, Observation, Script};
use tenure_store::{
    Admin, Call, ConnectError, Executing, Fairness, Fences, Guarantees, Inspecting, Inspection,
    Leaders, LockName, Permits, Profile, Sharing, Store, StoreError, TicketScope, Tickets,
};
use tenure_support::{connecting, race_connect, timeouts};
use tokio::time::Instant;

use crate::{
    address::{Address, Endpoint},
    client::Client,
    connection::Connection,
    conversation::Route as _,
    failure::{combine, connect_error, dialect_error},
    holders::HolderRecords,
    key_options::KeyOptions,
    nodes::Nodes,
    queue,
    renewals::Renewals,
    restarts::KnownRun,
    self_check,
    sentinel::Sentinels,
    server::{Server, ServerConnector},
    shared::SharedView,
    url::Url,
    wakeups::Wakeups,
};

/// The scripts that locks use.
const SCRIPTS: &[Script] = &[
    Script::ACQUIRE,
    Script::WAITER,
    Script::RENEW,
    Script::RENEW_MANY,
    Script::RELEASE,
    Script::BATCH,
    Script::QUEUE,
    Script::INSPECT,
];

/// The delay before the next of several cluster nodes in a URL is tried as well.
const CONNECT_STAGGER: Duration = Duration::from_millis(250);

/// The least time that the other nodes of a cluster have for their self-check.
const NODE_TIMEOUT: Duration = Duration::from_millis(1_800);

/// A store on one Redis or Valkey server, on the primary that Sentinels name, or on a cluster.
/// Clones share their connections.
#[derive(Clone)]
pub struct RedisStore(Arc<Shared>);

struct Shared {
    client: Arc<Client>,
    /// `None` unless the first connection showed a single server.
    renewals: Option<Arc<Renewals>>,
    guarantees: Guarantees,
    scope: String,
    /// This store's ID in queues, with `?queue=fair`.
    queue_id: Option<dialect::queue::Client>,
}

impl RedisStore {
    /// Connects to the server and checks its settings. Must be called within a tokio runtime.
    ///
    /// `url` is `redis://user:password@host:6379/0`, `rediss://…` for TLS,
    /// `redis+sentinel://host:26379,host:26379/NAME/0`, or `unix:///path/to/socket`. Percent-encode
    /// `%`, `@`, `:`, `/`, `?` and `#` in a login. Without a password in it, `REDISCLI_AUTH` is
    /// used.
    ///
    /// | Option | Effect |
    /// |---|---|
    /// | `queue=fair` | Waiters acquire a lock in FIFO order. Without it they race, which is cheaper when contention is rare. |
    /// | `prefix=TEXT` | Every key and channel starts with `TEXT`. The locks are separate from those under any other prefix, or none. |
    /// | `tokens=counter` | Tokens count from 1, if every client of the database and prefix gives the option, and go back after a loss of data. Without it, a token is at least the server's time in microseconds, which stays below 2^53 until the year 2255. |
    /// | `allow_eviction=true` | Acquires are not refused on a server that has a `volatile-*` policy and a memory limit, although it can evict a held lock. |
    ///
    /// # Errors
    ///
    /// - [`ConnectError::Invalid`] if the URL is malformed, or has an unsupported option that
    ///   concerns encryption or which lock is taken.
    /// - [`ConnectError::Unreachable`] if the server refuses the login or does not answer in time.
    /// - [`ConnectError::Unsafe`] if it or another node of its cluster may evict the token
    ///   counter or is Garnet, or if a `redis://` URL names a Sentinel, or a replica outside a
    ///   cluster.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let Url { servers, sentinels, keys, fair, findings } = Url::parse(url)?;
        let limit = servers.first().map_or(connecting::TIMEOUT, |it| it.connect_timeout);
        let started = Instant::now();
        let queue_id = if fair { Some(queue::new_id()?) } else { None };
        let wakeups = Arc::new(Wakeups::new(keys.clone(), queue_id));
        let connecting = connect_to_any(&servers, &sentinels, &keys, &wakeups, limit);
        let (server, connection) = connecting.await?;

        let layout = connection.report.settings.layout();
        if servers.len() > 1 && layout != Layout::Cluster {
            return Err(ConnectError::Invalid(format!(
                "the URL names several hosts, but {} is not in a cluster: name only the primary, or \
                 write redis+sentinel://HOST,HOST/NAME for Sentinels or redlock://HOST,HOST,HOST for \
                 independent servers",
                server.address()
            )));
        }

        // Derive the guarantees from the server, the rest of its cluster, and the URL's options.
        let mut guarantees = self_check::guarantees_of(&connection)?;
        let nodes = Arc::new(Nodes::new(Arc::clone(&server)));
        let mut place = server.address().scope();
        if layout == Layout::Cluster {
            let known = timeouts::reply(server.address(), nodes.join_cluster(&connection)).await;
            let known = known.map_err(ConnectError::Unreachable)?;
            let limit = connecting::time_for_others(started, NODE_TIMEOUT);
            self_check::check_cluster(&known, limit, &mut guarantees).await?;
            place = format!("the cluster of {}", server.address());
        }
        if !sentinels.is_empty() {
            self_check::allow_for_sentinels(&mut guarantees);
        }
        self_check::check_tokens(&connection.report, keys.has_clock_tokens(), &mut guarantees);
        if fair {
            guarantees.fairness = Fairness::Fifo;
            guarantees.sharing = Sharing::Queued;
        } else {
            guarantees.sharing = Sharing::Turnstile;
        }
        guarantees.findings.extend(findings);

        let scope = keys.scope(place);
        wakeups.scope.get_or_init(|| scope.clone());
        // A ticket names all hosts, because the one that answers first differs between clients.
        let mut addresses: Vec<_> = servers.iter().map(ToString::to_string).collect();
        addresses.sort();
        let ticket_scope = TicketScope {
            kind: "redis",
            database: server.address().database.to_string(),
            namespace: keys.prefix().to_owned(),
            address: addresses.join(","),
        };
        let is_single_server = connection.report.settings.is_single_server();
        let renewals = is_single_server.then(|| Arc::new(Renewals { server, keys: keys.clone() }));
        let holders = HolderRecords::new(Arc::clone(&nodes), keys.clone());
        let acquires = Client::acquire_limit(layout);
        let client =
            Arc::new(Client { nodes, layout, keys, wakeups, holders, ticket_scope, acquires });
        Ok(Self(Arc::new(Shared { client, renewals, guarantees, scope, queue_id })))
    }

    pub(crate) fn client(&self) -> &Client {
        &self.0.client
    }

    async fn inspect_lock(&self, lock: &LockName) -> Result<Inspection, StoreError> {
        match self.client().run_once(dialect::inspect(lock.as_bytes())).await? {
            Observation::Free => Ok(Inspection::Free),
            Observation::Held { token, remaining, .. } => {
                // A lock that readers hold looks like a holder without a token. It is reported that
                // way if this user may not read the server's time.
                if token.is_none()
                    && let Ok((status, _)) = Box::pin(self.client().holders.read(lock)).await
                {
                    if status.shared {
                        return Ok(Inspection::Shared { readers: status.grants });
                    }
                    if !status.is_held() {
                        return Ok(Inspection::Free);
                    }
                }
                Ok(Inspection::Held { token, remaining, holder: None })
            }
            _ => Err(dialect_error(self.client().nodes.address(), DialectError::Garbled, None)),
        }
    }
}

/// Connects to whichever of `servers` answers first.
async fn connect_to_any(
    servers: &[Address],
    sentinels: &[Address],
    keys: &KeyOptions,
    wakeups: &Arc<Wakeups>,
    limit: Duration,
) -> Result<(Arc<Server>, Arc<Connection>), ConnectError> {
    let attempts = servers.iter().map(|address| {
        let mut connector = ServerConnector::new(address.clone(), SCRIPTS, Arc::clone(wakeups));
        if let Endpoint::Primary(name) = &address.endpoint {
            connector = connector.through(Sentinels::new(name, sentinels.to_vec()));
        } else {
            connector = connector.checking_restarts(KnownRun::new(keys.clone()));
        }
        let server = Arc::new(Server::new(connector));
        async move { server.get_within(limit).await.map(|connection| (server, connection)) }
    });
    let connected = race_connect(attempts.collect::<Vec<_>>(), CONNECT_STAGGER).await;
    connected.map_err(|errors| connect_error(combine(&errors)))
}

impl Store for RedisStore {
    fn profile(&self) -> Profile {
        let waiting =
            if self.0.queue_id.is_some() { Waiting::Queue } else { Waiting::PollAndWatch };
        let mut profile = Profile::new(waiting, Duration::from_millis(1));
        profile.has_reserved_names = true;
        profile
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
        let client = self.client();
        match self.0.queue_id {
            Some(id) => client.forgetting_holder(call, queue::execute(client, id, call)),
            None => client.forgetting_holder(call, client.execute(call)),
        }
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        Box::pin(self.inspect_lock(lock))
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(self)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        Some(self)
    }

    fn shared(&self) -> Option<Arc<dyn Store>> {
        let base = Arc::new(self.clone());
        let client = Arc::clone(&self.0.client);
        Some(Arc::new(SharedView { base, client }))
    }

    /// A fair queue keeps its order only if waiters join the queues of the slots.
    fn permits(&self) -> Option<&dyn Permits> {
        let client = self.client();
        (client.layout == Layout::Standalone && self.0.queue_id.is_none()).then_some(client as _)
    }

    fn tickets(&self) -> Option<&dyn Tickets> {
        Some(self.client())
    }

    fn admin(&self) -> Option<&dyn Admin> {
        Some(self.client())
    }

    fn renewals(&self) -> Option<Arc<dyn tenure_store::Renewals>> {
        self.0.renewals.clone().map(|renewals| renewals as _)
    }
}

impl fmt::Debug for RedisStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Shared { client, guarantees, .. } = &*self.0;
        f.debug_struct("RedisStore")
            .field("nodes", &client.nodes)
            .field("layout", &client.layout)
            .field("guarantees", guarantees)
            .field("waiters", &client.wakeups.releases)
            .field("queued", &client.wakeups.hand_offs)
            .finish_non_exhaustive()
    }
}
