use core::{fmt, mem::MaybeUninit};

use tenure_core::{
    Assurance, Basis, DenyReason, Event, Failure, Held, Input, Instant, Lease, LeaseConfig,
    LeaseConfigBuilder, LossReason, Output, Refusal, Reply, Reserver, Token, Wait, Waiting,
};

use super::{
    action::Action,
    connection::Connection,
    error::{HAS_RESTART_CHECK, UsageError},
    options::Options,
    request::{check_entropy, check_name},
    reserving::Reserving,
    state::State,
};
use crate::redis::restart::RunId;

/// An exclusive lock with its own [`Connection`].
///
/// After every call that changes it, [`poll`](Self::poll) until [`Action::Wait`]. Read the clock for
/// each call: an event loop's cached time stands still while the work runs, and hides an expiry.
///
/// Its events are those of a [`Lease`], except that a release which finds the lease gone gives
/// [`Event::Lost`]. After [`Event::Closed`] it can be acquired again, on the same socket, and
/// [under another name](Self::acquire_named).
///
/// `N` holds the name, and `T` the login and the prefix. They may differ if the [`Options`] have a login.
pub struct Lock<N, T = N> {
    name: N,
    lease: Lease,
    connection: Connection<T>,
    state: State,
    reserving: Reserving,
    /// The setting of [`set_wake_ups`](Self::set_wake_ups).
    has_wake_ups: bool,
}

impl<N: AsRef<[u8]>, T: AsRef<[u8]>> Lock<N, T> {
    /// Creates a lock. The configuration's waiting mode and assurance are overridden: waiters poll,
    /// and leases have a TTL. Renewals and releases are retried after a refusal.
    ///
    /// # Errors
    ///
    /// [`UsageError`] if the name or the configuration is invalid.
    pub fn new(
        name: N,
        config: LeaseConfigBuilder,
        options: Options<T, N>,
    ) -> Result<Self, UsageError> {
        check_name(name.as_ref(), options.namespace())?;
        Ok(Self::idle(name, build(config)?, options.for_name()))
    }

    #[inline(always)] // Lets the compiler write each field to its final place.
    fn idle(name: N, config: LeaseConfig, options: Options<T>) -> Self {
        Self {
            name,
            lease: Lease::new(config, 1),
            connection: Connection::new(options),
            state: State::Idle { is_gone: false },
            reserving: Reserving::Off,
            has_wake_ups: false,
        }
    }

    /// Changes the lease's timings between two acquires. For the C library; not a stable API.
    #[doc(hidden)]
    pub fn reconfigure(
        &mut self,
        change: impl FnOnce(LeaseConfigBuilder) -> LeaseConfigBuilder,
    ) -> Result<(), UsageError> {
        self.check_idle()?;
        let config = change((*self.lease.config()).into()).build().map_err(UsageError::Config)?;
        self.connection.set_step_timeout(config.attempt_timeout());
        let highest = self.lease.highest_token();
        self.lease = Lease::new(config, 1);
        if let Some(token) = highest {
            self.lease.remember(token);
        }
        Ok(())
    }

    /// Sets whether a release wakes this lock while it waits. The default is `false`, with which
    /// two other clients that alternate can starve it. With `true`, it also reserves the next grant
    /// once it has waited for 0.4 s, and respects the reservations of others.
    ///
    /// The lock subscribes to its [channel](crate::redis::Namespace::channel_of) on its own socket, and
    /// only while it waits. It still polls, and only polls if the server refuses RESP3 or `SUBSCRIBE`.
    /// A socket from before the first `true` is replaced. If the server refuses `UNSUBSCRIBE`, the socket
    /// stays subscribed, and is replaced at the next acquire of another name.
    ///
    /// # Errors
    ///
    /// [`UsageError::Busy`] from an acquire until its [`Event::Closed`].
    pub fn set_wake_ups(&mut self, enabled: bool) -> Result<(), UsageError> {
        self.check_idle()?;
        self.has_wake_ups = enabled;
        if enabled {
            self.connection.use_resp3();
        }
        Ok(())
    }

    /// Sets [`Options::counter_tokens`] between two acquires. For the C library; not a stable API.
    #[doc(hidden)]
    pub fn set_counter_tokens(&mut self, enabled: bool) -> Result<(), UsageError> {
        self.check_idle()?;
        self.connection.wake_ups().handshake.options.clock_tokens = !enabled;
        Ok(())
    }

    /// Sets [`Options::allow_eviction`] between two acquires. For the C library; not a stable API.
    #[doc(hidden)]
    pub fn set_allow_eviction(&mut self, enabled: bool) -> Result<(), UsageError> {
        self.check_idle()?;
        self.connection.set_allow_eviction(enabled);
        Ok(())
    }

    /// See [`Connection::set_password`].
    pub fn set_password(&mut self, password: T) {
        self.connection.set_password(password);
    }

    /// Starts to acquire the lock that was named in [`new`](Self::new).
    /// `entropy` must be random bytes that no other call on any host gets.
    ///
    /// As a safeguard, the nonces that are sent also depend on the client ID that Redis gave the
    /// acquire's first socket. Do not rely on that: IDs restart with Redis, and a proxy may hide them.
    ///
    /// # Errors
    ///
    /// [`UsageError::ZeroEntropy`], and [`UsageError::Busy`] until the [`Event::Closed`] of the previous
    /// acquire. Every other failure is an [`Event::Denied`].
    pub fn acquire(
        &mut self,
        now: Instant,
        entropy: [u8; 16],
        wait: Wait,
    ) -> Result<(), UsageError> {
        self.start(now, None, entropy, wait)
    }

    /// Like [`acquire`](Self::acquire), but for the lock `name`, which is copied. The socket stays, so
    /// a free lock costs one request to acquire and one to release.
    ///
    /// # Errors
    ///
    /// Those of `acquire`, and [`UsageError`] if the name is invalid.
    pub fn acquire_named(
        &mut self,
        now: Instant,
        name: impl AsRef<[u8]>,
        entropy: [u8; 16],
        wait: Wait,
    ) -> Result<(), UsageError> {
        self.start(now, Some(name.as_ref()), entropy, wait)
    }

    const fn check_idle(&self) -> Result<(), UsageError> {
        if self.state.is_idle() { Ok(()) } else { Err(UsageError::Busy) }
    }

    fn start(
        &mut self,
        now: Instant,
        name: Option<&[u8]>,
        entropy: [u8; 16],
        wait: Wait,
    ) -> Result<(), UsageError> {
        let name = name.unwrap_or_else(|| self.name.as_ref());
        self.connection.check_name(name)?;
        check_entropy(entropy)?;
        self.check_idle()?;

        self.connection.set_name(name);
        self.connection.renew_salt();
        self.reserving = if self.has_wake_ups {
            Reserving::new(Reserver::with_wake_ups(now, entropy, wait))
        } else {
            Reserving::Off
        };
        self.state = State::Waiting { has_withdrawn: false };
        self.lease.handle(now, Input::Acquire { entropy, wait });
        Ok(())
    }

    /// Releases the lock, or stops waiting for it. Poll until [`Event::Closed`] to complete that. It
    /// does nothing if the lease has already ended.
    ///
    /// If the server is down, `Closed` can take a TTL. After one attempt timeout, close the socket and
    /// drop the lock instead.
    pub fn release(&mut self, now: Instant) {
        // The lease must learn first that nothing was sent, or it would connect only to release.
        let was_unsent = self.connection.withdraw();
        if let State::Waiting { has_withdrawn, .. } = &mut self.state {
            *has_withdrawn |= was_unsent;
        }
        self.advance(now);
        self.lease.handle(now, Input::Release);
    }

    /// Returns the token and the deadline if the lease is valid at `now`, which it still is during the
    /// grace period.
    pub fn held(&self, now: Instant) -> Option<Held> {
        self.lease.held(now)
    }

    /// Returns whether the grace period has begun at `now`, or the lease is not held. Call it before
    /// each step of the work. It is correct even if the lock has not been polled.
    pub fn should_stop(&self, now: Instant) -> bool {
        let Some(Held { basis: Basis::Term { until }, .. }) = self.held(now) else { return true };
        until.saturating_since(now) <= self.lease.config().grace()
    }

    /// Returns whether a renewal or the release has found the lease gone, even if the release is still
    /// unanswered. For `tenure-lite`; not a stable API.
    #[doc(hidden)]
    pub const fn found_gone(&self) -> bool {
        self.state.is_gone() || self.lease.release_found_gone()
    }

    /// Returns whether a renewal is in flight, or waits for a socket. For `tenure-lite`; not a stable API.
    #[doc(hidden)]
    pub const fn is_renewing(&self) -> bool {
        self.connection.is_renewing()
    }

    /// See [`Lease::remember`]. For `tenure-lite`; not a stable API.
    #[doc(hidden)]
    pub fn remember(&mut self, token: Token) {
        self.lease.remember(token);
    }

    /// Returns the server's run at the last check for a restart. For `tenure-lite`; not a stable API.
    #[doc(hidden)]
    pub fn known_run(&mut self) -> Option<RunId> {
        self.connection.restart_check().known_run()
    }

    /// Takes the [`known_run`](Self::known_run) of an earlier lock. For `tenure-lite`; not a stable API.
    #[doc(hidden)]
    pub const fn remember_run(&mut self, run: RunId) {
        self.connection.restart_check().remember(run);
    }

    /// Returns the cause of the last refusal, once. For `tenure-lite`; not a stable API.
    #[doc(hidden)]
    pub const fn take_refusal(&mut self) -> Option<Refusal> {
        self.connection.refusal.take()
    }

    /// Returns the lease, to adjust its wait. For `tenure-lite`; not a stable API.
    #[doc(hidden)]
    pub const fn lease(&mut self) -> &mut Lease {
        &mut self.lease
    }

    /// See [`Connection::connected`].
    pub fn connected(&mut self, now: Instant, connection: u32) {
        self.connection.connected(now, connection);
        self.advance(now);
    }

    /// See [`Connection::received`]. Such a reply renews the lease, until the grace period begins.
    pub fn received(&mut self, now: Instant, connection: u32, bytes: &[u8]) {
        self.connection.received(now, connection, bytes);
        self.advance(now);
    }

    /// See [`Connection::closed`].
    pub fn closed(&mut self, now: Instant, connection: u32) {
        self.connection.closed(now, connection);
        self.advance(now);
    }

    /// Returns the next action.
    pub fn poll(&mut self, now: Instant) -> Action<'_, Event> {
        let alarm = loop {
            self.advance(now);
            if self.connection.has_notice() {
                break None;
            }

            if self.finish_closing(now) {
                return Action::Event(Event::Closed);
            }

            let output = self.postponed().unwrap_or_else(|| self.lease.poll());
            let has_withdrawn = matches!(self.state, State::Waiting { has_withdrawn: true });
            if let Output::Event { event, .. } = &output {
                self.follow(event);
            }

            match output {
                Output::Event { event: Event::Released { .. }, .. } if self.found_gone() => {
                    return Action::Event(Event::Lost { reason: LossReason::Gone });
                }
                Output::Event { event: Event::Denied { .. }, .. } if has_withdrawn => {
                    return Action::Event(Event::Denied { reason: DenyReason::Cancelled });
                }
                Output::Event { event: Event::Closed, .. } => {}
                Output::Event { event, .. } => return Action::Event(event),
                Output::Request { op, kind, respond_by } => {
                    let seniority = self.reserving.send(now, kind, self.connection.is_subscribed());
                    if self.connection.start(now, op, kind, seniority, respond_by).is_err() {
                        self.lease.handle(now, Input::Failed { op, failure: Failure::NotSent });
                    }
                }
                Output::Wait(alarm) => break alarm,
            }
        };
        self.connection.next_action(alarm)
    }

    /// Moves to the stage that an event of the lease begins, if it begins one.
    const fn follow(&mut self, event: &Event) {
        if let Event::Acquired { .. } = event {
            self.state = State::Granted { is_gone: false };
            self.reserving = Reserving::Off;
        } else if let Event::Denied { .. } = event {
            self.state = State::Denied;
        } else if let Event::Closed = event {
            self.state = State::Closing { is_gone: self.state.is_gone() };
        } else {
            return;
        }
        self.connection.wake_ups().is_wanted = false;
    }

    /// Ends the reservation of a lease that has closed. Returns whether the lock has become idle, for
    /// which the subscription must have ended too.
    fn finish_closing(&mut self, now: Instant) -> bool {
        let State::Closing { is_gone } = self.state else { return false };
        self.reserving.cancel(now, self.lease.config().attempt_timeout(), &mut self.connection);

        let is_cancelling =
            matches!(self.reserving, Reserving::Cancelling) && self.connection.is_busy();
        let is_unsubscribing = self.connection.must_change_subscription()
            || self.connection.is_changing_subscription();
        if is_cancelling || is_unsubscribing {
            return false;
        }
        self.state = State::Idle { is_gone };
        true
    }

    fn advance(&mut self, now: Instant) {
        self.connection.advance(now);
        let was_renewing = self.connection.is_renewing();
        let input = self.connection.take_outcome().map_or(Input::Tick, |outcome| outcome.input);
        if was_renewing
            && let Input::Reply { reply: Reply::Gone, .. } = input
            && let State::Granted { is_gone } = &mut self.state
        {
            *is_gone = true;
        }
        self.lease.handle_reply_first(now, input);
        // The server may have restarted, and forgotten the lease.
        if HAS_RESTART_CHECK && self.connection.must_close() {
            self.lease.renew_soon();
        }

        let wake_ups = self.connection.wake_ups();
        let is_busy = matches!(input, Input::Reply { reply: Reply::Busy { .. }, .. });
        if is_busy && self.has_wake_ups && matches!(self.state, State::Waiting { .. }) {
            wake_ups.is_wanted = true;
        }
        if wake_ups.take_hint() {
            self.lease.handle(now, Input::Hint);
        }
    }

    /// Returns the lease's wait if its next output is a request that the connection cannot take yet.
    /// It polls a copy, because a request counts as sent once it is polled.
    #[inline(never)] // Keeps the copy off the stack while a command is encoded.
    fn postponed(&self) -> Option<Output> {
        if !self.connection.is_busy() && !self.connection.is_changing_subscription() {
            return None;
        }
        let mut copy = self.lease.clone();
        let Output::Request { .. } = copy.poll() else { return None };
        loop {
            if let wait @ Output::Wait(_) = copy.poll() {
                return Some(wait);
            }
        }
    }
}

impl<T: AsRef<[u8]>> Lock<T> {
    /// Like [`new`](Self::new), but needs less stack than the size of a lock. It changes `place` only if
    /// it succeeds. For the C library; not a stable API.
    #[doc(hidden)]
    pub fn new_in(
        place: &mut MaybeUninit<Self>,
        name: &[u8],
        config: LeaseConfigBuilder,
        options: Options<&[u8]>,
        copy: impl Fn(&[u8]) -> T,
    ) -> Result<(), UsageError> {
        check_name(name, options.namespace())?;
        let lock = place.write(Self::idle(copy(name), build(config)?, Options::new()));
        lock.connection.wake_ups().handshake.options.copy_from(options, copy);
        Ok(())
    }
}

fn build(config: LeaseConfigBuilder) -> Result<LeaseConfig, UsageError> {
    let config = config.waiting(Waiting::Poll).assurance(Assurance::Term).retry_refusals(true);
    config.build().map_err(UsageError::Config)
}

impl<N: AsRef<[u8]>, T: AsRef<[u8]>> fmt::Debug for Lock<N, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = if self.state.is_idle() { self.name.as_ref() } else { self.connection.name() };
        f.debug_struct("Lock")
            .field("name", &format_args!("\"{}\"", name.escape_ascii()))
            .field("connection", &self.connection)
            .finish_non_exhaustive()
    }
}
