use std::{
    fmt,
    ops::ControlFlow,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use redis::{
    AsyncConnectionConfig, Cmd, Pipeline, PushInfo, PushKind, RedisError, Value,
    aio::MultiplexedConnection,
};
use tenure_dialects::redis::{Ask, ErrorReply, Trouble, settings::Concern};
use tenure_store::{StoreError, Unanswered};
use tokio::{
    spawn,
    sync::{Mutex, OnceCell},
    time::{Instant, timeout},
};

use crate::{
    address::Address,
    carrier::Carrier,
    converse::{self, Begun},
    dial::dial,
    failure::{cut_off, line_of, not_connected, refused, trouble_at},
    settings,
    watchers::Watchers,
};

/// How long a request takes at most whose machine sets no limit.
pub(crate) const PATIENCE: Duration = Duration::from_secs(5);

/// A server that has become a replica keeps its connections, and its name may lead to the new primary. So a
/// connection that writes are refused in is left; but no oftener than this, or who waits would dial all the time.
const NEWS: Duration = Duration::from_secs(1);

/// The way to one server: a connection, made when it is first needed and again when it broke.
pub(crate) struct Link {
    way: Way,
    /// Whoever finds no connection has one made while the others wait for this.
    slot: Arc<Mutex<Option<Arc<Connection>>>>,
}

/// What it takes to make a connection.
#[derive(Clone)]
struct Way {
    address: Address,
    watchers: Arc<Watchers>,
    /// A connection here is the one that hears, and so is the next.
    hears: Arc<AtomicBool>,
    /// The first attempt to connect, which the self-check makes, is over.
    dialled: Arc<AtomicBool>,
}

/// A connection that many requests share; each is answered in turn, whether it is still waited for or
/// not.
pub(crate) struct Connection {
    way: Way,
    commands: MultiplexedConnection,
    carrier: Option<Carrier>,
    made: Instant,
    broken: Arc<AtomicBool>,
    new: AtomicBool,
    subscribed: OnceCell<()>,
}

impl Link {
    pub(crate) fn new(address: Address, watchers: Arc<Watchers>) -> Self {
        Self {
            way: Way { address, watchers, hears: Arc::default(), dialled: Arc::default() },
            slot: Arc::default(),
        }
    }

    pub(crate) const fn address(&self) -> &Address {
        &self.way.address
    }

    /// A connection that was whole when last heard of.
    ///
    /// # Errors
    ///
    /// Whatever was to be sent over it has not been sent.
    pub(crate) async fn connection(
        &self,
        time_left: Option<Duration>,
    ) -> Result<Arc<Connection>, StoreError> {
        // Almost always there is one, and then no timer is needed.
        if let Ok(slot) = self.slot.try_lock()
            && let Some(connection) = whole(&slot)
        {
            return Ok(connection);
        }
        // A little less than the machine gives, so that it hears "not sent" rather than nothing.
        let patience = time_left.unwrap_or(PATIENCE).mul_f32(0.9);
        // In a box, or every request would be as large as the making of a connection.
        timeout(patience, Box::pin(self.connected())).await.unwrap_or_else(|_| {
            let address = self.address();
            Err(StoreError::not_sent(format!("{address}: no connection within {patience:?}")))
        })
    }

    /// Whether nothing that is published is heard here, nor is a connection being made.
    pub(crate) fn is_deaf(&self) -> bool {
        let hears = |connection: Arc<Connection>| connection.subscribed.initialized();
        self.slot.try_lock().is_ok_and(|slot| !whole(&slot).is_some_and(hears))
    }

    /// Whether a connection is being made.
    pub(crate) fn is_connecting(&self) -> bool {
        self.slot.try_lock().is_err()
    }

    /// Has a whole conversation. `Ok(Err(_))`: what the server answered is no reply.
    pub(crate) fn converse<'a, A: Ask>(
        &'a self,
        (mut conversation, step): Begun<'a, A>,
        time_left: Duration,
    ) -> impl Future<Output = Result<Result<A::Reply, Trouble>, StoreError>> {
        let mut next = converse::first(step);
        async move {
            loop {
                let command = match next {
                    ControlFlow::Continue(command) => command,
                    ControlFlow::Break(outcome) => return Ok(outcome),
                };
                let connection = self.connection(Some(time_left)).await?;
                let value = connection.ask(&command, Some(time_left)).await?;
                next = converse::next(&mut conversation, &value);
            }
        }
    }

    async fn connected(&self) -> Result<Arc<Connection>, StoreError> {
        let mut slot = Arc::clone(&self.slot).lock_owned().await;
        if let Some(connection) = whole(&slot) {
            return Ok(connection);
        }
        // Whoever asks may have less patience than it takes. The next finds it made.
        let way = self.way.clone();
        let made = spawn(async move {
            let connected = timeout(PATIENCE, way.connect()).await;
            let silent = |_| StoreError::not_sent(format!("{}: no connection", way.address));
            let connection = Arc::new(connected.map_err(silent)??);
            *slot = Some(Arc::clone(&connection));
            Ok(connection)
        });
        made.await.unwrap_or_else(|_| Err(StoreError::not_sent("the runtime ends")))
    }
}

impl Way {
    async fn connect(&self) -> Result<Connection, StoreError> {
        let broken = Arc::new(AtomicBool::new(false));
        let hears = Hears { broken: Arc::clone(&broken), watchers: Arc::clone(&self.watchers) };
        // How long an answer may take is the machine's affair, which drops the future.
        let config = AsyncConnectionConfig::new()
            .set_connection_timeout(None)
            .set_response_timeout(None)
            .set_push_sender(move |push| hears.hear(&push));
        let again = self.dialled.swap(true, Ordering::Relaxed);
        let dialled = dial(self.address.connection_info(), config).await;
        let (commands, carrier) = dialled.map_err(|error| not_connected(&self.address, &error))?;
        let connection = Connection {
            way: self.clone(),
            commands,
            carrier,
            made: Instant::now(),
            broken,
            new: AtomicBool::new(true),
            subscribed: OnceCell::new(),
        };
        if again {
            connection.check_eviction().await?;
        }
        if self.hears.load(Ordering::Relaxed) && !self.watchers.is_empty() {
            // Who may not subscribe any more polls.
            let _ = connection.subscribe().await;
            self.watchers.wake_all();
        }
        Ok(connection)
    }
}

fn whole(slot: &Option<Arc<Connection>>) -> Option<Arc<Connection>> {
    slot.as_ref().filter(|connection| !connection.is_broken()).map(Arc::clone)
}

impl Connection {
    pub(crate) const fn address(&self) -> &Address {
        &self.way.address
    }

    /// Refuses a server that may evict the token counter: after a restart or a failover, the same
    /// address can lead to other settings.
    async fn check_eviction(&self) -> Result<(), StoreError> {
        let replies = self.ask_all(&settings::queries()).await.map_err(StoreError::not_sent)?;
        let (settings, _) =
            settings::read(&replies).map_err(|trouble| trouble_at(self.address(), trouble))?;
        let evicts = |concern: &Concern| {
            matches!(concern, Concern::EvictsCounter(_) | Concern::UnknownEviction)
        };
        settings.concerns().find(evicts).map_or(Ok(()), |concern| {
            Err(StoreError::not_sent(format!("{}: {}", self.address(), concern.text())))
        })
    }

    /// Sends one command and waits for its answer, an error reply being one.
    ///
    /// # Errors
    ///
    /// The server may have executed the command; the connection will not be used again.
    pub(crate) async fn ask(
        &self,
        command: &Cmd,
        time_left: Option<Duration>,
    ) -> Result<Value, StoreError> {
        let unanswered = self.unanswered(time_left);
        let mut commands = self.commands.clone();
        let asked = pin!(commands.send_packed_command(command));
        let answer = match &self.carrier {
            Some(carrier) => carrier.carry(asked).await,
            None => asked.await,
        };
        unanswered.over();
        let answer = answer.map_err(|error| self.cut_off(&error))?;
        if let Value::ServerError(error) = &answer
            && ErrorReply::read(line_of(error).as_bytes()).code() == "READONLY"
            && self.made.elapsed() > NEWS
        {
            self.give_up();
        }
        Ok(answer)
    }

    /// Sends one command to a node of a cluster that does not have its slot yet, as
    /// [`ask`](Self::ask) does.
    pub(crate) async fn ask_ahead(
        &self,
        command: &Cmd,
        time_left: Option<Duration>,
    ) -> Result<Value, StoreError> {
        let unanswered = self.unanswered(time_left);
        let mut both = Pipeline::with_capacity(2);
        both.cmd("ASKING").add_command(command.clone());
        let answers = self.ask_all(&both).await;
        unanswered.over();
        Ok(answers?.pop().unwrap_or(Value::Nil))
    }

    /// Sends many commands at once and waits for all their answers.
    ///
    /// # Errors
    ///
    /// As [`ask`](Self::ask).
    pub(crate) async fn ask_all(&self, commands: &Pipeline) -> Result<Vec<Value>, StoreError> {
        let answers = self.commands.clone().send_packed_commands(commands, 0, commands.len()).await;
        answers.map_err(|error| self.cut_off(&error))
    }

    /// Whether nobody has asked this before.
    pub(crate) fn is_new(&self) -> bool {
        self.new.swap(false, Ordering::Relaxed)
    }

    /// Subscribes to the wake-ups, once.
    pub(crate) async fn subscribe(&self) -> Result<(), StoreError> {
        let subscribe = || async {
            self.commands.clone().subscribe(self.way.watchers.channel()).await?;
            self.way.hears.store(true, Ordering::Relaxed);
            Ok(())
        };
        self.subscribed.get_or_try_init(subscribe).await.copied().map_err(|error| {
            refused(&self.way.address, &error).unwrap_or_else(|| self.cut_off(&error))
        })
    }

    fn unanswered(&self, time_left: Option<Duration>) -> Unanswered<impl FnOnce()> {
        Unanswered::new(time_left.unwrap_or(PATIENCE), || self.give_up())
    }

    fn cut_off(&self, error: &RedisError) -> StoreError {
        self.give_up();
        cut_off(&self.way.address, error)
    }

    fn give_up(&self) {
        self.broken.store(true, Ordering::Relaxed);
    }

    fn is_broken(&self) -> bool {
        self.broken.load(Ordering::Relaxed)
    }
}

/// What the server says unasked.
struct Hears {
    broken: Arc<AtomicBool>,
    watchers: Arc<Watchers>,
}

impl Hears {
    fn hear(&self, push: &PushInfo) -> Result<(), ()> {
        match (&push.kind, push.data.as_slice()) {
            (PushKind::Disconnection, _) => self.broken.store(true, Ordering::Relaxed),
            (PushKind::Message, [Value::BulkString(channel), Value::BulkString(payload)])
                if channel == self.watchers.channel() =>
            {
                self.watchers.wake(payload);
            }
            _ => {}
        }
        Ok(())
    }
}

impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Link").field("address", self.address()).finish_non_exhaustive()
    }
}
