//! Finds the primary through Sentinels, and notices when they replace it.

use std::{fmt, sync::Arc, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use redis::{Pipeline, Value};
use tenure_store::{ErrorKind, StoreError};
use tenure_support::{Connector, Reconnecting, connecting::just_within};
use tokio::{sync::Notify, time::timeout};

use crate::{
    address::Address,
    failure::{before_request, combine, error_in, server_error_with, timed_out},
    session::{Listener, Session},
    settings::{pairs, text},
};

/// The timeout for one Sentinel's reply, which leaves time to connect to the primary.
const TIMEOUT: Duration = Duration::from_secs(3);
/// How long the other Sentinels may take after the first has answered.
const GRACE: Duration = Duration::from_millis(200);
/// How often each Sentinel is polled. They also announce a switch, but only once the replicas
/// follow, and a message can be lost.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct Sentinels {
    name: String,
    sentinels: Vec<Reconnecting<Sentinel>>,
}

/// One Sentinel's answer.
pub(crate) struct Primary {
    pub(crate) host: String,
    pub(crate) port: u16,
    /// Rises with each failover. `None` if the Sentinel does not reveal it.
    epoch: Option<u64>,
    /// The index of the Sentinel.
    source: usize,
}

struct Sentinel {
    address: Address,
    switched: Arc<Notify>,
}

impl Sentinels {
    pub(crate) fn new(name: &str, addresses: Vec<Address>) -> Self {
        let sentinel = |address| Reconnecting::new(Sentinel { address, switched: Arc::default() });
        Self { name: name.to_owned(), sentinels: addresses.into_iter().map(sentinel).collect() }
    }

    /// Asks all Sentinels, and takes the newest answer. A Sentinel that is cut off from the others
    /// still names the old primary, which may still accept writes.
    pub(crate) async fn primary(&self) -> Result<Primary, StoreError> {
        let answers =
            self.sentinels.iter().enumerate().map(|(at, sentinel)| self.ask(at, sentinel));
        let mut answers: FuturesUnordered<_> = answers.collect();
        let mut errors = Vec::new();
        let mut newest = loop {
            match answers.next().await {
                Some(Ok(primary)) => break primary,
                Some(Err(error)) => errors.push(error),
                None => return Err(combine(&errors)),
            }
        };

        let others = async {
            while let Some(answer) = answers.next().await {
                // A hidden epoch, `None`, is older than any other.
                if let Ok(primary) = answer
                    && primary.epoch > newest.epoch
                {
                    newest = primary;
                }
            }
        };
        let _ = timeout(GRACE, others).await;
        Ok(newest)
    }

    /// Waits until a Sentinel reports that another server has replaced `current`.
    pub(crate) async fn successor(&self, current: &Primary) -> Primary {
        let watches = self.sentinels.iter().enumerate().map(|(at, sentinel)| async move {
            loop {
                let _ = timeout(POLL_INTERVAL, sentinel.connector().switched.notified()).await;
                match self.ask(at, sentinel).await {
                    Ok(primary) if primary.replaces(current) => return primary,
                    Ok(_) | Err(_) => {}
                }
            }
        });
        match watches.collect::<FuturesUnordered<_>>().next().await {
            Some(primary) => primary,
            None => std::future::pending().await,
        }
    }

    /// Asks the Sentinel with the index `source` for the primary.
    async fn ask(
        &self,
        source: usize,
        sentinel: &Reconnecting<Sentinel>,
    ) -> Result<Primary, StoreError> {
        let address = &sentinel.connector().address;
        let name = &self.name;
        // Ask for the epoch before the address, so that a failover between the two queries cannot
        // give the old address the new epoch.
        let mut queries = Pipeline::new();
        queries.cmd("SENTINEL").arg("MASTER").arg(name);
        queries.cmd("SENTINEL").arg("GET-MASTER-ADDR-BY-NAME").arg(name);

        let session = sentinel.get_within(just_within(address.connect_timeout)).await?;
        let replies = timeout(TIMEOUT, session.send_all(&queries, Some(TIMEOUT))).await;
        let replies = replies.unwrap_or_else(|_| Err(timed_out(address, TIMEOUT)));
        let replies = replies.map_err(before_request)?;
        let [state, location] = [0, 1].map(|index| replies.get(index).unwrap_or(&Value::Nil));

        if let Some(line) = error_in(location) {
            if !line.starts_with("ERR unknown command") {
                return Err(before_request(server_error_with(address, &line, None)));
            }
            let advice = "this is not a Sentinel: name the Sentinels' ports, or write redis://";
            let error = server_error_with(address, &line, Some(advice));
            return Err(error.with_kind(ErrorKind::InvalidAddress));
        }

        let place = match location.as_sequence() {
            Some([host, port]) => text(host).zip(text(port).and_then(|port| port.parse().ok())),
            _ => None,
        };
        let Some((host, port)) = place else {
            let text = format!(
                "{address}: the Sentinel monitors no primary named {name:?}: SENTINEL MASTERS lists \
                 the names"
            );
            return Err(StoreError::refused(text).with_kind(ErrorKind::InvalidAddress));
        };
        let epoch = pairs(state).find(|(field, _)| *field == "config-epoch");
        let epoch = epoch.and_then(|(_, epoch)| text(epoch)?.parse().ok());
        Ok(Primary { host: host.to_owned(), port, epoch, source })
    }
}

impl Primary {
    /// Returns whether this answer supersedes `current`. The answer of a lagging Sentinel does not,
    /// unless the epochs are hidden.
    fn replaces(&self, current: &Self) -> bool {
        let is_other_server = self.host != current.host || self.port != current.port;
        let is_newer = match (self.epoch, current.epoch) {
            (Some(epoch), Some(current)) => epoch > current,
            (None, _) | (_, None) => true,
        };
        is_other_server && (is_newer || self.source == current.source)
    }
}

impl Connector for Sentinel {
    type Connection = Session;

    async fn connect(&self) -> Result<Session, StoreError> {
        let switched = Arc::clone(&self.switched);
        let listener: Listener = Arc::new(move || switched.notify_one());
        let session = Session::open(&self.address, Some(&listener), true).await?;
        // Polling covers a user who may not subscribe.
        let _ = session.subscribe(b"+switch-master").await;
        Ok(session)
    }

    fn connect_timeout(&self) -> Duration {
        self.address.connect_timeout
    }

    fn is_healthy(session: &Session) -> bool {
        session.is_healthy()
    }
}

impl fmt::Display for Sentinel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the Sentinel {}", self.address)
    }
}
