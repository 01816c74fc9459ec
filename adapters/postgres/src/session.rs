use std::{
    error::Error as _,
    fmt,
    future::poll_fn,
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::{
    StreamExt as _, TryStreamExt as _, future::try_join_all, stream::FuturesUnordered,
};
use tenure_dialects::sql::{Conversation, Statement, Step};
use tenure_store::StoreError;
use tokio::{
    sync::{Mutex, watch},
    task::AbortHandle,
    time::{Instant, sleep, timeout},
};
use tokio_postgres::{
    AsyncMessage, Client, Connection, Error, Row, Socket, error::SqlState, tls::MakeTlsConnect,
};
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::{
    address::Address,
    converse::{Channel, converse},
    failure::not_connected,
    parameter::Parameter,
};

/// How long a request takes at most whose machine sets no limit.
pub(crate) const PATIENCE: Duration = Duration::from_secs(5);

/// How long the server waits at most for a row in a session that others share, and that answers nobody
/// else meanwhile. A row is locked for as long as a commit takes.
pub(crate) const ROW_PATIENCE: Duration = Duration::from_millis(500);

/// How long a host may say nothing before the next one is tried as well.
const TURN: Duration = Duration::from_secs(1);

/// A server that takes no writes: the name may lead to the primary by now, so a session in which it says so
/// is left. But no oftener than this, or who waits would connect all the time.
const NEWS: Duration = Duration::from_secs(1);

/// One connection. Statements go out as they come and are answered in turn, whether the answer is still
/// waited for or not. Dropped, it is closed at once, whatever is under way.
pub(crate) struct Session {
    address: Address,
    client: Client,
    prepared: Vec<(&'static str, tokio_postgres::Statement)>,
    opened: Instant,
    broken: Arc<AtomicBool>,
    carrier: AbortHandle,
    notifications: watch::Receiver<String>,
    /// Present if statements are sent one at a time. `true`: a reply may still be outstanding.
    in_flight: Option<Mutex<bool>>,
}

/// What a session tells unasked.
pub(crate) trait Ears: Send + Sync + 'static {
    /// A notification came.
    fn told(&self, _payload: &str) {}

    /// The session has ended.
    fn ended(&self) {}
}

/// Nobody listens.
impl Ears for () {}

impl Session {
    /// Connects and logs in.
    ///
    /// # Errors
    ///
    /// Whatever was to be sent in it has not been sent.
    pub(crate) async fn open(address: &Address, ears: impl Ears) -> Result<Self, StoreError> {
        let (client, mut connection) = dial(address).await?;
        let (opened, broken) = (Instant::now(), Arc::new(AtomicBool::new(false)));
        let (heard, notifications) = watch::channel(String::new());
        let carrier = tokio::spawn({
            let broken = Arc::clone(&broken);
            async move {
                while let Some(Ok(message)) = poll_fn(|cx| connection.poll_message(cx)).await {
                    if let AsyncMessage::Notification(told) = message {
                        ears.told(told.payload());
                        heard.send_modify(|last| told.payload().clone_into(last));
                    }
                }
                broken.store(true, Ordering::Relaxed);
                ears.ended();
            }
        })
        .abort_handle();
        let (address, prepared) = (address.clone(), Vec::new());
        Ok(Self {
            address,
            client,
            prepared,
            opened,
            broken,
            carrier,
            notifications,
            in_flight: None,
        })
    }

    /// Prepares `statements`. The session must be pinned to its backend.
    pub(crate) async fn prepare(&mut self, statements: &[&'static str]) -> Result<(), StoreError> {
        let prepare = |text: &&'static str| {
            let (text, client) = (*text, &self.client);
            async move { Ok((text, client.prepare(text).await?)) }
        };
        let prepared = try_join_all(statements.iter().map(prepare)).await;
        self.prepared = prepared.map_err(|error| not_connected(&self.address, &error))?;
        Ok(())
    }

    /// Sends one statement at a time from now on. A pooler that sees the reply to one statement
    /// and only a part of the next may give that part's backend to another client.
    pub(crate) fn stop_pipelining(&mut self) {
        self.in_flight = Some(Mutex::new(true));
    }

    async fn rows_alone(
        &self,
        in_flight: &Mutex<bool>,
        statement: &Statement<'_>,
    ) -> Result<Vec<Row>, Error> {
        let mut in_flight = in_flight.lock().await;
        if *in_flight {
            // Waits for the reply to a cancelled request, with a message that cannot be split.
            self.client.batch_execute("").await?;
        }
        *in_flight = true;
        let rows = self.client.ask(statement).await;
        *in_flight = rows.is_err();
        rows
    }

    /// Has a whole conversation.
    ///
    /// # Errors
    ///
    /// [`StoreError`]; once a statement was sent and not answered, the session will not be used again.
    pub(crate) async fn converse<'a, C: Conversation<'a>>(
        &self,
        asked: (C, Step<'a, C::Reply>),
    ) -> Result<C::Reply, StoreError> {
        converse(&self.address, self, asked).await
    }

    /// To the end, since a commit may still fail after its row came.
    async fn rows(&self, statement: &Statement<'_>) -> Result<Vec<Row>, Error> {
        if let Some(in_flight) = &self.in_flight {
            return Box::pin(self.rows_alone(in_flight, statement)).await;
        }
        let known = self.prepared.iter().find(|(text, _)| *text == statement.text());
        let Some((_, prepared)) = known else {
            return self.client.ask(statement).await;
        };
        let values = statement.values().map(Parameter);
        self.client.query_raw(prepared, values).await?.try_collect().await
    }

    /// Returns a receiver of the latest notification's payload.
    pub(crate) fn notifications(&self) -> watch::Receiver<String> {
        self.notifications.clone()
    }

    pub(crate) const fn address(&self) -> &Address {
        &self.address
    }

    /// The client library's own, for what is no request of a machine.
    pub(crate) const fn client(&self) -> &Client {
        &self.client
    }

    /// Closes it now, whatever is under way. The server may go on with a statement that waits; see
    /// [`cancel`](Self::cancel).
    pub(crate) fn close(&self) {
        self.give_up();
        self.carrier.abort();
    }

    /// Asks the server, over a connection of its own, to stop what it does for this session.
    pub(crate) fn cancel(&self) -> impl Future<Output = ()> + Send + 'static {
        let token = self.client.cancel_token();
        let tls = self.address.tls.connector();
        async move {
            // What is then still under way ends when the server finds the connection closed.
            let _ = timeout(PATIENCE, token.cancel_query(tls)).await;
        }
    }

    pub(crate) fn give_up(&self) {
        self.broken.store(true, Ordering::Relaxed);
    }

    /// Gives it up in a while, since its server takes no writes.
    pub(crate) fn give_up_soon(&self) {
        let broken = Arc::clone(&self.broken);
        tokio::spawn(async move {
            sleep(NEWS).await;
            broken.store(true, Ordering::Relaxed);
        });
    }

    pub(crate) fn is_broken(&self) -> bool {
        self.broken.load(Ordering::Relaxed) || self.client.is_closed()
    }
}

impl Channel for Session {
    async fn ask(&self, statement: &Statement<'_>) -> Result<Vec<Row>, Error> {
        let answered = self.rows(statement).await;
        if let Err(error) = &answered
            && error.code().is_none_or(|code| {
                *code == STALE_PLAN || (*code == READ_ONLY && self.opened.elapsed() > NEWS)
            })
        {
            self.give_up();
        }
        answered
    }
}

/// A connection to the first host that gives one. The next one's turn comes when one has failed, and also when
/// none has answered for a while: a host that is gone, or stands still, says nothing.
async fn dial(address: &Address) -> Result<Dialled, StoreError> {
    let mut failed = StoreError::not_sent(format!("{address}: no host"));
    let mut read_only = false;
    let mut dialling = FuturesUnordered::new();
    let mut hosts = address.hosts().peekable();
    loop {
        dialling.extend(hosts.next().map(|(place, host)| async move {
            let dialled = host.connect(address.tls.connector()).await;
            dialled.inspect(|_| address.answered(place))
        }));
        let patience = if hosts.peek().is_none() { PATIENCE } else { TURN };
        match timeout(patience, dialling.next()).await {
            Ok(Some(Ok(dialled))) => return Ok(dialled),
            Ok(Some(Err(error))) => {
                read_only |= takes_no_writes(&error);
                failed = not_connected(address, &error);
            }
            Ok(None) => {
                if read_only {
                    // Who waits would else connect all the time.
                    sleep(NEWS).await;
                }
                return Err(failed);
            }
            Err(_) => {}
        }
    }
}

/// Whether a host was left since the address wants one that takes writes: the client library says so in these words.
fn takes_no_writes(error: &Error) -> bool {
    let cause = error.source().and_then(|cause| cause.downcast_ref::<io::Error>());
    cause.is_some_and(|cause| cause.kind() == io::ErrorKind::PermissionDenied)
}

type Dialled = (Client, Connection<Socket, <MakeRustlsConnect as MakeTlsConnect<Socket>>::Stream>);

/// A table was changed, and the statements that were prepared do not fit it any more.
const STALE_PLAN: SqlState = SqlState::FEATURE_NOT_SUPPORTED;

pub(crate) const READ_ONLY: SqlState = SqlState::READ_ONLY_SQL_TRANSACTION;

impl Drop for Session {
    fn drop(&mut self) {
        // The library would wait for the answers that are out, and one may be waiting for a lock.
        self.carrier.abort();
    }
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session")
            .field("address", &self.address)
            .field("broken", &self.is_broken())
            .finish_non_exhaustive()
    }
}
