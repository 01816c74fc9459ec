//! One server, or the primary that Sentinels name, with its current connection.

use std::{
    fmt,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use futures_util::future::{Either, select};
use redis::Cmd;
use tenure_dialects::redis::{Script, settings::SettingsIssue};
use tenure_store::StoreError;
use tenure_support::{Connector, Reconnecting};

use crate::{
    address::Address,
    connection::{Connection, Limits},
    conversation::{Received, Route},
    fallback::Request,
    restarts::KnownRun,
    sentinel::Sentinels,
    session::Session,
    subscriber::Subscriber,
    wakeups::Wakeups,
};

pub(crate) type Server = Reconnecting<ServerConnector>;

pub(crate) struct ServerConnector {
    address: Address,
    sentinels: Option<Arc<Sentinels>>,
    /// `None` unless restarts are checked.
    known_run: Option<Arc<KnownRun>>,
    scripts: &'static [Script],
    wakeups: Arc<Wakeups>,
    /// Whether wake-ups were received through this server, so that a new connection must subscribe.
    listens: AtomicBool,
    connected_before: AtomicBool,
}

impl ServerConnector {
    /// Creates a connector whose connections each load `scripts`.
    pub(crate) fn new(address: Address, scripts: &'static [Script], wakeups: Arc<Wakeups>) -> Self {
        Self {
            address,
            sentinels: None,
            known_run: None,
            scripts,
            wakeups,
            listens: AtomicBool::new(false),
            connected_before: AtomicBool::new(false),
        }
    }

    /// Makes this connector ask `sentinels` for the server's address.
    pub(crate) fn through(self, sentinels: Sentinels) -> Self {
        Self { sentinels: Some(Arc::new(sentinels)), ..self }
    }

    /// Makes this connector's connections hold acquires back after a restart.
    pub(crate) fn checking_restarts(self, known_run: Arc<KnownRun>) -> Self {
        Self { known_run: Some(known_run), ..self }
    }

    /// Returns a connector for another node of the same cluster.
    pub(crate) fn sibling(&self, address: Address) -> Self {
        Self::new(address, self.scripts, Arc::clone(&self.wakeups))
    }

    /// Returns the subscriber of `connection`. The connections that replace it subscribe too.
    pub(crate) fn subscriber<'c>(&self, connection: &'c Connection) -> &'c Subscriber {
        self.listens.store(true, Relaxed);
        &connection.subscriber
    }

    async fn open(&self, address: &Address) -> Result<Connection, StoreError> {
        let diagnose = !self.connected_before.load(Relaxed);
        let session = Session::open(address, None, diagnose).await?;
        self.connected_before.store(true, Relaxed);
        let wakeups = Arc::clone(&self.wakeups);
        Connection::prepare(session, self.scripts, wakeups, self.known_run.clone()).await
    }

    /// Connects to the primary that the Sentinels name, and closes the connection when they replace
    /// it.
    async fn open_primary(&self, sentinels: &Arc<Sentinels>) -> Result<Connection, StoreError> {
        let mut primary = sentinels.primary().await?;
        // A primary that hangs is abandoned as soon as the Sentinels have replaced it.
        let mut connection = loop {
            let address = self.address.at(Some(&primary.host), primary.port);
            let successor = {
                let opening = pin!(self.open(&address));
                let replaced = pin!(sentinels.successor(&primary));
                match select(opening, replaced).await {
                    Either::Left((connection, _)) => break connection?,
                    Either::Right((successor, _)) => successor,
                }
            };
            primary = successor;
        };
        if connection.report.settings.concerns().any(|issue| issue == SettingsIssue::Replica) {
            return Err(StoreError::not_sent(format!(
                "{}: the Sentinels name this server as the primary, but it is a replica: retry when \
                 the failover has finished",
                connection.address()
            )));
        }

        // Close the connection when the Sentinels replace the primary, which may otherwise accept
        // writes for many seconds, or never reply again.
        let sentinels = Arc::clone(sentinels);
        let wakeups = Arc::clone(&self.wakeups);
        let session = Arc::clone(&connection.session);
        connection.tasks.spawn(async move {
            sentinels.successor(&primary).await;
            session.close();
            wakeups.wake_all();
        });
        Ok(connection)
    }
}

impl Connector for ServerConnector {
    type Connection = Connection;

    async fn connect(&self) -> Result<Connection, StoreError> {
        let is_replacement = self.connected_before.load(Relaxed);
        let mut connection = match &self.sentinels {
            Some(sentinels) => self.open_primary(sentinels).await?,
            None => self.open(&self.address).await?,
        };
        if self.listens.load(Relaxed) {
            connection.subscriber.restore();
        }

        // The last connection may have died without an end, as when the server's machine restarts.
        let wakeups = Arc::clone(&self.wakeups);
        let ended = connection.session.ended();
        connection.tasks.spawn(async move {
            if is_replacement {
                wakeups.wake_holders();
            }
            ended.await;
            wakeups.wake_holders();
        });
        Ok(connection)
    }

    fn connect_timeout(&self) -> Duration {
        self.address.connect_timeout
    }

    fn is_healthy(connection: &Connection) -> bool {
        connection.session.is_healthy()
    }
}

impl Route for Server {
    fn address(&self) -> &Address {
        &self.connector().address
    }

    async fn send(&self, command: &Cmd, limits: Limits) -> Result<Received, StoreError> {
        let time_left = limits.time_left;
        let connection = self.get(time_left).await?;
        connection.admit(limits).await?;
        let reply = connection.run(Request { command, asking: false, time_left }).await?;
        Ok(Received { reply, connection })
    }
}

impl fmt::Display for ServerConnector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.address.fmt(f)
    }
}
