use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use mssql_tds::{
    connection::tds_client::TdsClient,
    connection_provider::tds_connection_provider::TdsConnectionProvider,
    message::parameters::rpc_parameters::RpcParameter,
};
use tenure_core::Failure;
use tenure_dialects::{
    sql::{Conversation, ErrorCode, Statement, Step},
    sqlserver,
};
use tenure_store::StoreError;
use tokio::{
    sync::{mpsc, oneshot},
    task::AbortHandle,
    time::{Instant, timeout},
};

use crate::{
    address::Address,
    converse::{Channel, Hearing, Said, converse, values},
    failure::{cut_off, not_connected},
};

/// How long a request takes at most whose machine sets no limit.
pub(crate) const PATIENCE: Duration = Duration::from_secs(5);

/// How long a connection is idle before it is asked whether it still stands. The client library tells
/// of no end that it did not run into.
const PULSE: Duration = Duration::from_secs(2);

/// The database takes no writes here, or no queries: this is a secondary replica. The server's name may lead to
/// the primary one by now, and a connection that is older than [`NEWS`] is used no more.
const SECONDARY: [ErrorCode; 4] = [
    ErrorCode::number(3906),
    ErrorCode::number(976),
    ErrorCode::number(978),
    ErrorCode::number(979),
];
const NOT_PINNED: ErrorCode = ErrorCode::number(50_019);
const NEWS: Duration = Duration::from_secs(1);

/// One connection. Statements go out one after the other, in the order in which they came, and are
/// executed to the end whether the answer is still waited for or not. One that is not answered in time
/// ends it. Dropped, it is closed at once, whatever is under way.
pub(crate) struct Session {
    address: Address,
    orders: mpsc::UnboundedSender<Order>,
    state: Arc<State>,
    carrier: AbortHandle,
}

struct State {
    opened: Instant,
    broken: AtomicBool,
    /// How many statements are out, or in line.
    pending: AtomicUsize,
}

struct Order {
    text: &'static str,
    values: Vec<RpcParameter>,
    patience: Duration,
    reply: oneshot::Sender<Result<Said, String>>,
}

impl Session {
    /// `guest` lives as long as the connection.
    ///
    /// # Errors
    ///
    /// Whatever was to be sent in it has not been sent.
    pub(crate) async fn open(
        address: &Address,
        guest: impl Send + 'static,
    ) -> Result<Self, StoreError> {
        let client = open(address).await.map_err(|error| not_connected(address, &error))?;
        let (orders, arrivals) = mpsc::unbounded_channel();
        let (opened, broken, pending) =
            (Instant::now(), AtomicBool::default(), AtomicUsize::default());
        let state = Arc::new(State { opened, broken, pending });
        let carrier = tokio::spawn({
            let state = Arc::clone(&state);
            async move {
                carry(client, arrivals, &state).await;
                state.broken.store(true, Ordering::Relaxed);
                drop(guest);
            }
        })
        .abort_handle();
        Ok(Self { address: address.clone(), orders, state, carrier })
    }

    /// Has a whole conversation, for a machine that waits as long as `time_left` says.
    pub(crate) async fn converse<'a, C: Conversation<'a>>(
        &self,
        asked: (C, Step<'a, C::Reply>),
        time_left: Option<Duration>,
    ) -> Result<C::Reply, StoreError> {
        // A grant is listened for past a caller's limit, to be given back (S7).
        let patience = shorter(time_left.max(Some(PATIENCE)));
        converse(&self.address, &mut Asking { session: self, patience }, asked).await
    }

    /// Closes it now, whatever is under way.
    pub(crate) fn close(&self) {
        self.state.broken.store(true, Ordering::Relaxed);
        self.carrier.abort();
    }

    pub(crate) fn is_broken(&self) -> bool {
        self.state.broken.load(Ordering::Relaxed)
    }

    pub(crate) fn pending(&self) -> usize {
        self.state.pending.load(Ordering::Relaxed)
    }
}

struct Asking<'a> {
    session: &'a Session,
    patience: Duration,
}

impl Channel for Asking<'_> {
    async fn ask(&mut self, statement: &Statement<'_>) -> Result<Said, StoreError> {
        let Session { address, orders, state, .. } = self.session;
        let (reply, answer) = oneshot::channel();
        let (text, patience) = (statement.text(), self.patience);
        let order = Order { text, values: values(statement), patience, reply };
        state.pending.fetch_add(1, Ordering::Relaxed);
        if orders.send(order).is_err() {
            return Err(StoreError::not_sent(format!("{address}: the connection has ended")));
        }
        match answer.await {
            Ok(Ok(said)) => Ok(said),
            Ok(Err(words)) => Err(cut_off(address, &words)),
            Err(_) => Err(cut_off(address, &"the connection was closed")),
        }
    }
}

/// The connection itself, for what is no request of a machine.
pub(crate) fn open(address: &Address) -> Hearing<'_, TdsClient> {
    Box::pin(async move {
        let (provider, source) = (TdsConnectionProvider::new(), address.data_source());
        let mut client = provider.create_client(address.context(), &source, None).await?;
        batch(&mut client, sqlserver::SESSION).await?;
        Ok(client)
    })
}

/// Sends what is not to be undone by the end of an `sp_executesql`.
pub(crate) fn batch<'a>(client: &'a mut TdsClient, text: &'a str) -> Hearing<'a, ()> {
    Box::pin(async move {
        client.execute(text.to_owned(), ()).await?;
        client.close_query().await
    })
}

/// A connection, or "not sent": in a little less than the machine gives, so that it does not hear nothing.
pub(crate) async fn opened_within<T>(
    address: &Address,
    time_left: Option<Duration>,
    opening: impl Future<Output = Result<T, StoreError>>,
) -> Result<T, StoreError> {
    let patience = shorter(time_left);
    timeout(patience, opening).await.unwrap_or_else(|_| {
        Err(StoreError::not_sent(format!("{address}: no connection within {patience:?}")))
    })
}

pub(crate) fn shorter(time_left: Option<Duration>) -> Duration {
    time_left.unwrap_or(PATIENCE).mul_f32(0.9)
}

/// Until the connection ends, or nobody can order anything any more.
async fn carry(mut client: TdsClient, mut orders: mpsc::UnboundedReceiver<Order>, state: &State) {
    loop {
        match timeout(PULSE, orders.recv()).await {
            Ok(None) => return,
            Ok(Some(order)) => {
                let goes_on = execute(&mut client, order, state).await;
                state.pending.fetch_sub(1, Ordering::Relaxed);
                if !goes_on {
                    return;
                }
            }
            Err(_) => {
                let pulse = Said::hear(&mut client, "SELECT 1;", Vec::new());
                if !matches!(timeout(PATIENCE, pulse).await, Ok(Ok(Said::Row(_)))) {
                    return;
                }
            }
        }
    }
}

/// Returns whether the connection goes on.
async fn execute(client: &mut TdsClient, order: Order, state: &State) -> bool {
    let Order { text, values, patience, reply } = order;
    if reply.is_closed() {
        return true; // Nobody wants it any more, and it was never sent.
    }
    let said = match timeout(patience, Said::hear(client, text, values)).await {
        Ok(said) => said.map_err(|error| error.to_string()),
        Err(_) => Err(format!("none within {patience:?}")),
    };
    if let Ok(Said::Error(code)) = &said
        && SECONDARY.contains(code)
        && state.opened.elapsed() > NEWS
    {
        state.broken.store(true, Ordering::Relaxed);
    }
    let goes_on = match &said {
        // A proxy has reset or replaced the session, so its locks are gone.
        Ok(Said::Error(NOT_PINNED)) => false,
        Ok(Said::Error(code)) => sqlserver::error(*code).failure() != Failure::Unknown,
        Ok(Said::Row(_) | Said::Done) => true,
        Err(_) => false,
    };
    let _ = reply.send(said);
    goes_on
}

impl Drop for Session {
    fn drop(&mut self) {
        self.carrier.abort();
    }
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session")
            .field("address", &self.address)
            .field("broken", &self.is_broken())
            .field("pending", &self.pending())
            .finish_non_exhaustive()
    }
}
