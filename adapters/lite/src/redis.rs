//! Drives the dialect's sans-IO Redis lock on the application's stream.

use alloc::{boxed::Box, format, string::String};
use core::{
    fmt,
    task::{Context, Poll},
};

use tenure_core::{Event, Held, Instant, Lease, LeaseConfig, Refusal, Token, Wait};
use tenure_dialects::redis::{
    client::{Action, Lock, Options},
    restart::RunId,
};

use crate::{
    error::Error,
    host::Host,
    socket::{Progress, Socket},
    store::{Machine, Step, Store},
    stream::Connect,
};

/// The login, the database, the key prefix, the kind of tokens, and whether eviction is allowed.
pub type RedisOptions = Options<String>;

/// The store of [`Locks::redis`](crate::Locks::redis).
pub struct Redis<C: Connect> {
    connect: C,
    options: RedisOptions,
    /// A password that replaces the one in `options`.
    password: Option<String>,
    lock: Option<Box<Lock<String>>>,
    /// The highest token that has been seen. It is kept when `lock` is dropped.
    highest: Option<Token>,
    /// The server's run that the last dropped `lock` knew, by which the next one notices a restart.
    run: Option<RunId>,
    /// The number that the lock gave to the connection, and its socket.
    socket: Option<(u32, Socket<C>)>,
    /// Why the socket failed, for the lock's next error.
    socket_error: Option<String>,
    /// Whether the socket has not been polled since the previous call, or since the lock last
    /// waited.
    was_idle: bool,
}

impl<C: Connect> Redis<C> {
    pub(crate) const fn new(options: RedisOptions, connect: C) -> Self {
        Self {
            connect,
            options,
            password: None,
            lock: None,
            highest: None,
            run: None,
            socket: None,
            socket_error: None,
            was_idle: false,
        }
    }

    pub(crate) fn set_password(&mut self, password: String) {
        if let Some(lock) = &mut self.lock {
            lock.set_password(password.clone());
        }
        self.password = Some(password);
    }

    /// Creates the sans-IO lock, and gives it the password, the highest token and the server's run
    /// that were kept from the previous one.
    fn new_lock(&self, name: &str, config: LeaseConfig) -> Result<Box<Lock<String>>, Error> {
        let lock = Lock::new(name.into(), config.into(), self.options.clone());
        let mut lock = Box::new(lock.map_err(Error::invalid)?);
        lock.set_wake_ups(true).map_err(Error::invalid)?;
        if let Some(password) = &self.password {
            lock.set_password(password.clone());
        }
        if let Some(token) = self.highest {
            lock.remember(token);
        }
        if let Some(run) = self.run {
            lock.remember_run(run);
        }
        Ok(lock)
    }

    /// Passes one result of the socket to the lock. Returns whether there was one.
    fn poll_socket(&mut self, host: &impl Host, cx: &mut Context<'_>) -> bool {
        let (Some(lock), Some((number, socket))) = (&mut self.lock, &mut self.socket) else {
            return false;
        };
        let mut buffer = [0; 1024];
        let Poll::Ready(progress) = socket.poll(cx, &mut buffer) else { return false };

        let now = host.now();
        match progress {
            Ok(Progress::Connected) => lock.connected(now, *number),
            Ok(Progress::Read(length @ 1..)) => lock.received(now, *number, &buffer[..length]),
            Ok(Progress::Read(0)) | Err(_) => {
                lock.closed(now, *number);
                self.socket = None;
                self.socket_error = progress.err();
            }
        }
        true
    }
}

impl<C: Connect> Store for Redis<C> {}

impl<C: Connect> Machine for Redis<C> {
    fn acquire(
        &mut self,
        host: &impl Host,
        config: LeaseConfig,
        name: &str,
        wait: Wait,
    ) -> Result<(), Error> {
        let lock = match &mut self.lock {
            Some(lock) => lock,
            None => self.lock.insert(self.new_lock(name, config)?),
        };
        self.was_idle = true;
        lock.acquire_named(host.now(), name, host.entropy(), wait).map_err(Error::invalid)
    }

    fn release(&mut self, now: Instant) {
        if let Some(lock) = &mut self.lock {
            lock.release(now);
        }
    }

    fn held(&self, now: Instant) -> Option<Held> {
        self.lock.as_ref()?.held(now)
    }

    fn proof(&self) -> Option<String> {
        None
    }

    fn found_gone(&self) -> bool {
        self.lock.as_ref().is_some_and(|lock| lock.found_gone())
    }

    fn is_renewing(&self) -> bool {
        self.lock.as_ref().is_some_and(|lock| lock.is_renewing())
    }

    fn take_refusal(&mut self) -> Option<Refusal> {
        self.lock.as_mut()?.take_refusal()
    }

    fn lease(&mut self) -> Option<&mut Lease> {
        Some(self.lock.as_mut()?.lease())
    }

    fn step(&mut self, host: &impl Host, cx: &mut Context<'_>) -> Step {
        // Poll the socket first. A reply that has arrived must be handled before its timeout. And
        // if the server has closed the idle socket, a request on it would fail and wait for a
        // retry.
        if self.was_idle {
            self.was_idle = false;
            if self.poll_socket(host, cx) {
                return Step::Continue;
            }
        }

        let Some(lock) = &mut self.lock else { return Step::Wait(None) };
        match lock.poll(host.now()) {
            Action::Connect { connection, .. } => {
                let socket = Socket::Connecting(Box::pin(self.connect.connect()));
                self.socket = Some((connection, socket));
            }
            Action::Send(bytes) => {
                if let Some((_, socket)) = &mut self.socket {
                    socket.send(bytes);
                }
            }
            Action::Close => {
                self.socket = None;
                self.socket_error = None;
            }
            Action::Warning(issue) => host.warn(&issue.text()),
            Action::Error(error) => {
                let detail = self.socket_error.take().map(|cause| format!(": {cause}"));
                return Step::Failed(format!("{error}{}", detail.unwrap_or_default()));
            }
            Action::Event(event) => {
                if let Event::Acquired { token, .. } = event {
                    self.highest = self.highest.max(Some(token));
                }
                return Step::Event(event);
            }
            Action::Wait(until) => {
                let has_progressed = self.poll_socket(host, cx);
                if !has_progressed {
                    self.was_idle = true;
                    return Step::Wait(until);
                }
            }
        }
        Step::Continue
    }

    fn disconnect(&mut self, now: Instant) {
        if let (Some(lock), Some((number, _))) = (&mut self.lock, self.socket.take()) {
            lock.closed(now, number);
            // The server is not at fault, so the error that precedes `Close` is discarded.
            while let Action::Error(_) = lock.poll(now) {}
        }
    }

    fn reset(&mut self) {
        if let Some(mut lock) = self.lock.take() {
            self.run = lock.known_run();
        }
        self.socket = None;
        self.socket_error = None;
    }
}

impl<C: Connect> fmt::Debug for Redis<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Redis").field("options", &self.options).finish_non_exhaustive()
    }
}
