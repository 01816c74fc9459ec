use std::{
    borrow::Cow,
    fmt, io,
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use mysql_async::{Conn, Error, Opts, OptsBuilder, Value, prelude::Queryable as _};
use tenure_core::Failure;
use tenure_dialects::{
    mysql,
    sql::{Conversation, ErrorCode, Step},
};
use tenure_store::{ConnectError, Guarantees, StoreError, Tenancy};
use tokio::{
    net::lookup_host,
    sync::{mpsc, oneshot},
    task::{AbortHandle, JoinSet},
    time::{Instant, timeout},
};

use crate::{
    address::Address,
    converse::{Channel, Said, converse},
    failure::{cut_off, not_connected},
    self_check::{assess, gather},
};

/// How long a request takes at most whose machine sets no limit.
pub(crate) const PATIENCE: Duration = Duration::from_secs(5);

/// How long a connection is idle before it is asked whether it still stands. The client library tells
/// of no end that it did not run into, and the server ends what is silent.
const PULSE: Duration = Duration::from_secs(2);
const _: () = assert!(PULSE.as_secs() + PATIENCE.as_secs() < mysql::SILENCE.as_secs());

/// The server takes no writes: it is a replica, or has become one. Then its name may lead to another by now, and a
/// connection that is older than [`NEWS`] is used no more.
const READ_ONLY: [ErrorCode; 3] =
    [ErrorCode::number(1290), ErrorCode::number(1836), ErrorCode::number(1048)];
const NEWS: Duration = Duration::from_secs(1);

/// How long an address may say nothing before the next one of the same host is tried as well.
const TURN: Duration = Duration::from_secs(1);

/// One connection. Statements go out one after the other, in the order in which they came, and are
/// executed to the end whether the answer is still waited for or not. Dropped, it is closed at once,
/// whatever is under way.
pub(crate) struct Session {
    /// The connection ID from the handshake.
    pub(crate) id: u32,
    pub(crate) guarantees: Guarantees,
    pub(crate) address: Address,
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
    text: Cow<'static, str>,
    values: Vec<Value>,
    reply: oneshot::Sender<Result<Said, Error>>,
}

impl Session {
    /// Opens a connection, checks the server behind it, and prepares `statements`. `ended` is
    /// called when the connection ends by itself.
    ///
    /// Every connection is checked, because a host name may lead to a different server each time.
    pub(crate) async fn open(
        address: &Address,
        tenancy: Tenancy,
        statements: &[&'static str],
        ended: impl FnOnce() + Send + 'static,
    ) -> Result<Self, ConnectError> {
        let unreachable = |error| ConnectError::Unreachable(not_connected(address, &error));
        let mut connection = open(address).await.map_err(unreachable)?;
        let settings = Box::pin(gather(&mut connection)).await.map_err(unreachable)?;
        let (id, guarantees) = (connection.id(), assess(&settings, tenancy)?);
        for statement in statements {
            connection.prep(*statement).await.map_err(unreachable)?;
        }
        let (orders, arrivals) = mpsc::unbounded_channel();
        let (opened, broken, pending) =
            (Instant::now(), AtomicBool::default(), AtomicUsize::default());
        let state = Arc::new(State { opened, broken, pending });
        let carrier = tokio::spawn({
            let state = Arc::clone(&state);
            async move {
                carry(connection, arrivals, &state).await;
                state.broken.store(true, Ordering::Relaxed);
                ended();
            }
        })
        .abort_handle();
        Ok(Self { id, guarantees, address: address.clone(), orders, state, carrier })
    }

    /// Has a whole conversation.
    pub(crate) async fn converse<'a, C: Conversation<'a, Reply = R>, R>(
        &self,
        asked: (C, Step<'a, R>),
    ) -> Result<R, StoreError> {
        converse(&self.address, &mut &*self, asked).await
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

impl Channel for &Session {
    async fn query(
        &mut self,
        text: Cow<'static, str>,
        values: Vec<Value>,
    ) -> Result<Said, StoreError> {
        let (reply, answer) = oneshot::channel();
        let order = Order { text, values, reply };
        self.state.pending.fetch_add(1, Ordering::Relaxed);
        if self.orders.send(order).is_err() {
            return Err(StoreError::not_sent(format!(
                "{}: the connection has ended",
                self.address
            )));
        }
        match answer.await {
            Ok(Ok(said)) => Ok(said),
            Ok(Err(error)) => Err(cut_off(&self.address, &error)),
            Err(_) => Err(cut_off(&self.address, &"the connection was closed")),
        }
    }
}

/// The connection itself, for what is no request of a machine.
pub(crate) async fn open(address: &Address) -> Result<Conn, Error> {
    // In a box, or every request would be as large as the opening of a connection.
    let mut connection = Box::pin(connect(address.opts())).await?;
    connection.query_drop(mysql::SESSION).await?;
    Ok(connection)
}

async fn connect(opts: Opts) -> Result<Conn, Error> {
    if opts.socket().is_some() {
        return Conn::new(opts).await;
    }
    let places = lookup_host((opts.ip_or_hostname(), opts.tcp_port())).await?;
    let ips: Vec<_> = places.map(|place| place.ip()).collect();
    dial(&opts, &ips).await
}

/// A connection to the first of these addresses that gives one. The next one's turn comes when one has failed, and
/// also when none has answered for a while: the client library would wait for the first, which may be dark.
async fn dial(opts: &Opts, ips: &[IpAddr]) -> Result<Conn, Error> {
    let mut failed = io::Error::from(io::ErrorKind::AddrNotAvailable).into();
    let (mut ips, mut dialling) = (ips.iter(), JoinSet::new());
    loop {
        if let Some(ip) = ips.next() {
            let there = OptsBuilder::from_opts(opts.clone()).resolved_ips(Some([*ip]));
            dialling.spawn(Conn::new(there));
        }
        let patience = if ips.as_slice().is_empty() { PATIENCE } else { TURN };
        match timeout(patience, dialling.join_next()).await {
            Ok(Some(Ok(Err(error @ Error::Io(_))))) => failed = error,
            Ok(Some(Ok(answered))) => return answered,
            Ok(Some(Err(_)) | None) => return Err(failed),
            Err(_) => {}
        }
    }
}

/// A connection, or "not sent": in a little less than the machine gives, so that it does not hear nothing.
pub(crate) async fn opened_within<T>(
    address: &Address,
    time_left: Option<Duration>,
    opening: impl Future<Output = Result<T, StoreError>>,
) -> Result<T, StoreError> {
    let patience = time_left.unwrap_or(PATIENCE).mul_f32(0.9);
    timeout(patience, opening).await.unwrap_or_else(|_| {
        Err(StoreError::not_sent(format!("{address}: no connection within {patience:?}")))
    })
}

/// Until the connection ends, or nobody can order anything any more.
async fn carry(mut connection: Conn, mut orders: mpsc::UnboundedReceiver<Order>, state: &State) {
    loop {
        match timeout(PULSE, orders.recv()).await {
            Ok(None) => return,
            Ok(Some(order)) => {
                let goes_on = execute(&mut connection, order, state).await;
                state.pending.fetch_sub(1, Ordering::Relaxed);
                if !goes_on {
                    return;
                }
            }
            Err(_) => {
                if !matches!(timeout(PATIENCE, connection.ping()).await, Ok(Ok(()))) {
                    return;
                }
            }
        }
    }
}

/// Returns whether the connection goes on.
async fn execute(
    connection: &mut Conn,
    Order { text, values, reply }: Order,
    state: &State,
) -> bool {
    if reply.is_closed() {
        return true; // Nobody wants it any more, and it was never sent.
    }
    let said = Said::hear(connection, &text, values).await;
    if let Ok(Said::Error(code)) = &said
        && READ_ONLY.contains(code)
        && state.opened.elapsed() > NEWS
    {
        state.broken.store(true, Ordering::Relaxed);
    }
    let goes_on = match &said {
        Ok(Said::Error(code)) => mysql::error(*code).failure() != Failure::Unknown,
        Ok(Said::Rows(_) | Said::Done { .. }) => true,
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

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use tenure_asking::soon;
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn an_address_that_says_nothing_keeps_nobody_from_the_next() {
        let [dark, next] = [1, 2].map(|host| Ipv4Addr::new(127, 0, 0, host));
        let silent = TcpListener::bind((dark, 0)).await.unwrap();
        let port = silent.local_addr().unwrap().port();
        let second = TcpListener::bind((next, port)).await.unwrap();
        let opts = OptsBuilder::default().tcp_port(port).into();
        let ips: [IpAddr; 2] = [dark.into(), next.into()];
        tokio::select! {
            _ = dial(&opts, &ips) => panic!("neither gives a connection"),
            reached = soon(second.accept()) => drop(reached.unwrap()),
        }
    }
}
