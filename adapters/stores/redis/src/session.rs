//! A logged-in connection to a Redis server or a Sentinel.

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use redis::{
    AsyncConnectionConfig, Cmd, Pipeline, ProtocolVersion, PushInfo, PushKind, RedisConnectionInfo,
    RedisError, RedisResult, Value, aio::MultiplexedConnection, cmd,
};
use tenure_dialects::redis::{DialectError, fallback::Unavailable};
use tenure_store::{ErrorKind, Secret, StoreError, Unanswered};
use tenure_support::{timeouts, tls};

use crate::{
    address::{Address, Login},
    failure::{
        before_request, connection_lost, dialect_error, error_in, reply_of, server_error,
        server_error_with,
    },
    io_task::IoTask,
    transport::{self, CA_OPTION, Stream},
};

/// A callback for each published message.
pub(crate) type Listener = Arc<dyn Fn() + Send + Sync>;

/// A connection that many requests share. Replies arrive in order, also for cancelled requests.
pub(crate) struct Session {
    address: Address,
    /// The login that the server accepted.
    login: Login,
    commands: MultiplexedConnection,
    io: IoTask,
    broken: Arc<AtomicBool>,
    /// Set by an impossible reply, after which no reply can be trusted to be the request's own.
    is_garbled: Arc<AtomicBool>,
    resp3: bool,
}

impl Session {
    /// Connects and logs in. With `diagnose`, an unexplained failure costs another connection, to
    /// find out whether the port expects TLS.
    pub(crate) async fn open(
        address: &Address,
        listener: Option<&Listener>,
        diagnose: bool,
    ) -> Result<Self, StoreError> {
        let address = &address.with_current_passwords();
        let rejected = |error: &StoreError| error.kind() == ErrorKind::Authentication;
        let first = Self::open_as(address, &address.login, listener, diagnose).await;
        let (Err(error), Some(second)) = (&first, &address.second_login) else { return first };
        if !rejected(error) {
            return first;
        }
        match Self::open_as(address, second, listener, false).await {
            // "Wrong password" is a more useful error than "password required".
            Err(error) if rejected(&error) && second.password.is_none() => first,
            second => second,
        }
    }

    /// Connects with one login, over RESP3 if the server has `HELLO` and otherwise over RESP2.
    async fn open_as(
        address: &Address,
        login: &Login,
        listener: Option<&Listener>,
        diagnose: bool,
    ) -> Result<Self, StoreError> {
        let settings = settings_for(login, ProtocolVersion::RESP3);
        let stream = transport::open(address).await?;
        let error = match Self::start(address, login, stream, settings, listener).await {
            Ok(session) => return Ok(session),
            Err(error) => error,
        };

        // Valkey asks for a login before it looks a command up, so it replies NOAUTH to an unknown
        // one.
        let lacks_hello = |line: &str| {
            Unavailable::read(line.as_bytes()) == Some(Unavailable::Hello)
                || login.password.is_some() && line.starts_with("NOAUTH")
        };
        match reply_of(&error) {
            Some(line) if !lacks_hello(&line) => Err(login_error(address, login, &line)),
            None if error.kind() != redis::ErrorKind::RESP3NotSupported => {
                Err(handshake_error(address, &error, diagnose).await)
            }
            Some(_) | None => Self::open_resp2(address, login).await.map_err(before_request),
        }
    }

    /// Logs in with `AUTH`. The client library would do that too, but it discards the server's
    /// error.
    async fn open_resp2(address: &Address, login: &Login) -> Result<Self, StoreError> {
        let stream = transport::open(address).await?;
        let settings = settings_for(&Login::default(), ProtocolVersion::RESP2);
        let session = Self::start(address, login, stream, settings, None).await;
        let session = session.map_err(|error| connection_lost(address, &error))?;

        let mut command = cmd(if login.password.is_some() { "AUTH" } else { "PING" });
        if let Some(password) = &login.password {
            command.arg(login.user.as_ref().map(Secret::expose)).arg(password.expose());
        }
        match error_in(&session.send(&command, None).await?) {
            Some(line) if login.password.is_some() || line.starts_with("NOAUTH") => {
                Err(login_error(address, login, &line))
            }
            Some(_) | None => Ok(session),
        }
    }

    /// Runs the client library's handshake on `stream`, and starts the I/O task.
    async fn start(
        address: &Address,
        login: &Login,
        stream: Stream,
        settings: RedisConnectionInfo,
        listener: Option<&Listener>,
    ) -> RedisResult<Self> {
        let broken = Arc::new(AtomicBool::new(false));
        let resp3 = settings.protocol() == ProtocolVersion::RESP3;
        // Turn off the library's timeouts. The state machine times each request, and drops its
        // future.
        let mut config =
            AsyncConnectionConfig::new().set_connection_timeout(None).set_response_timeout(None);
        if resp3 {
            let listener = listener.cloned();
            let broken = Arc::clone(&broken);
            config = config.set_push_sender(move |push: PushInfo| {
                match (&push.kind, &listener) {
                    (PushKind::Disconnection, _) => broken.store(true, Ordering::Relaxed),
                    (PushKind::Message, Some(listener)) => listener(),
                    _ => {}
                }
                Ok::<(), ()>(())
            });
        }

        let is_garbled = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&is_garbled);
        let started = match stream {
            Stream::Tcp(stream) => IoTask::start_tcp(stream, flag, &settings, config).await,
            Stream::Other(stream) => IoTask::start(stream, flag, &settings, config).await,
        };
        if is_garbled.load(Ordering::Acquire) {
            // The library has only seen the stream end.
            return Err((redis::ErrorKind::Parse, "impossible reply").into());
        }

        let (commands, io) = started?;
        let address = address.clone();
        let login = login.clone();
        Ok(Self { address, login, commands, io, broken, is_garbled, resp3 })
    }

    pub(crate) const fn address(&self) -> &Address {
        &self.address
    }

    pub(crate) const fn is_resp3(&self) -> bool {
        self.resp3
    }

    /// Returns the settings for another connection that logs in like this one.
    pub(crate) fn current_settings(&self) -> RedisConnectionInfo {
        let protocol = if self.resp3 { ProtocolVersion::RESP3 } else { ProtocolVersion::RESP2 };
        settings_for(&self.login.with_current_password(), protocol)
    }

    /// Sends one command and returns its reply, which may be an error reply.
    ///
    /// # Errors
    ///
    /// The server may have executed the command. The session is no longer healthy.
    pub(crate) async fn send(
        &self,
        command: &Cmd,
        time_left: Option<Duration>,
    ) -> Result<Value, StoreError> {
        let guard = self.timeout_guard(time_left);
        let mut commands = self.commands.clone();
        let reply = self.io.run(pin!(commands.send_packed_command(command))).await;
        guard.over();
        self.check_replies()?;
        reply.map_err(|error| self.lost(&error))
    }

    /// Like [`send`](Self::send), for several commands in one round trip.
    pub(crate) async fn send_all(
        &self,
        pipeline: &Pipeline,
        time_left: Option<Duration>,
    ) -> Result<Vec<Value>, StoreError> {
        let guard = self.timeout_guard(time_left);
        let replies = self.commands.clone().send_packed_commands(pipeline, 0, pipeline.len()).await;
        guard.over();
        self.check_replies()?;
        replies.map_err(|error| self.lost(&error))
    }

    /// Subscribes on a Sentinel. A server that keeps locks uses a
    /// [`Subscriber`](crate::subscriber::Subscriber) instead.
    pub(crate) async fn subscribe(&self, channel: &[u8]) -> Result<(), StoreError> {
        if !self.resp3 {
            let address = &self.address;
            return Err(StoreError::refused(format!("{address}: wake-ups need the command HELLO")));
        }
        self.commands.clone().subscribe(channel).await.map_err(|error| match reply_of(&error) {
            Some(line) => server_error(&self.address, &line),
            None => self.lost(&error),
        })
    }

    pub(crate) fn is_healthy(&self) -> bool {
        !self.broken.load(Ordering::Relaxed)
            && !self.is_garbled.load(Ordering::Acquire)
            && !self.io.has_ended()
    }

    /// Returns a future that completes when the connection has closed.
    pub(crate) fn ended(&self) -> impl Future<Output = ()> + use<> {
        self.io.ended()
    }

    /// Fails once a reply was impossible. A reply that has been read may then be another request's.
    pub(crate) fn check_replies(&self) -> Result<(), StoreError> {
        if self.is_garbled.load(Ordering::Acquire) {
            return Err(self.close_as_garbled());
        }
        Ok(())
    }

    /// Hangs up after an impossible reply, and returns the error of every request that is in
    /// progress.
    pub(crate) fn close_as_garbled(&self) -> StoreError {
        self.is_garbled.store(true, Ordering::Release);
        self.close();
        dialect_error(&self.address, DialectError::Garbled, None)
    }

    /// Hangs up if the dialect has found a reply impossible.
    pub(crate) fn close_if_garbled(&self, error: DialectError) {
        if error == DialectError::Garbled {
            self.close_as_garbled();
        }
    }

    /// Keeps new requests away. Those in flight may still get their replies.
    pub(crate) fn retire(&self) {
        self.broken.store(true, Ordering::Relaxed);
    }

    /// Hangs up, which fails the requests in flight.
    pub(crate) fn close(&self) {
        self.retire();
        self.io.stop();
    }

    /// Returns a guard that retires the session if it is dropped after a request has timed out.
    pub(crate) fn timeout_guard(&self, time_left: Option<Duration>) -> Unanswered<impl FnOnce()> {
        Unanswered::new(time_left.unwrap_or(timeouts::DEFAULT), || self.retire())
    }

    fn lost(&self, error: &RedisError) -> StoreError {
        self.retire();
        connection_lost(&self.address, error)
    }
}

fn settings_for(login: &Login, protocol: ProtocolVersion) -> RedisConnectionInfo {
    // With only one command in the handshake, the library reports the error of a server that
    // replies and hangs up, as a full one does.
    let mut settings =
        RedisConnectionInfo::default().set_protocol(protocol).set_skip_set_lib_name();
    if let Some(user) = &login.user {
        settings = settings.set_username(user.expose());
    }
    if let Some(password) = &login.password {
        settings = settings.set_password(password.expose());
    }
    settings
}

fn login_error(address: &Address, login: &Login, line: &str) -> StoreError {
    const WRONG: &str = "the server does not accept this user and password";
    let advice = match (line.split(' ').next(), login.variable) {
        (Some("NOAUTH" | "WRONGPASS"), _) if login.for_sentinel => Some(
            "the Sentinel requires a valid login of its own: give it with the URL options \
             sentinel_password and, if needed, sentinel_username"
                .to_owned(),
        ),
        (Some("NOAUTH"), _) if login.user.is_some() => Some(
            "the server requires a password, and the text before the @ was taken for a user name: \
             write redis://:PASSWORD@host or redis://USER:PASSWORD@host"
                .to_owned(),
        ),
        (Some("WRONGPASS"), Some(variable)) => {
            Some(format!("{WRONG}: correct {variable}, or put the password in the address"))
        }
        (Some("WRONGPASS"), None) => {
            Some(format!("{WRONG}: check both, and in a URL write a % in them as %25"))
        }
        _ => None,
    };
    before_request(server_error_with(address, line, advice.as_deref()))
}

/// Explains a login that got no error reply.
async fn handshake_error(address: &Address, error: &RedisError, diagnose: bool) -> StoreError {
    // With TLS 1.3, a rejected client certificate shows only at the first read.
    if let Some(error) = tls::handshake_failure(address, error, CA_OPTION) {
        return error;
    }
    let expects_tls = if diagnose { transport::expects_tls(address).await } else { None };
    if expects_tls == Some(true) {
        let text =
            format!("{address}: the server expects TLS: write rediss:// instead of redis://");
        return StoreError::not_sent(text).with_kind(ErrorKind::Tls);
    }
    let hint = if address.tls.is_some() {
        "whether it requires a client certificate (cert=FILE&key=FILE)"
    } else if expects_tls == Some(false) {
        "not that of twemproxy, which is not supported"
    } else {
        "whether it expects TLS (rediss://)"
    };
    // Apart from I/O errors, the library's text may quote what was received.
    let cause = if error.kind() == redis::ErrorKind::Io {
        format!("the server closed the connection during the login ({error})")
    } else {
        "the reply to the login is not in the Redis protocol".to_owned()
    };
    StoreError::not_sent(format!("{address}: {cause}; check that this is a Redis port, and {hint}"))
}
