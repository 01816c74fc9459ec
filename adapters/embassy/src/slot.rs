//! The state of one lock, called its *slot*, which its handles and the runner share.

use core::{
    cell::{Ref, RefCell, RefMut},
    future::poll_fn,
    task::{Context, Poll},
};

use embassy_sync::waitqueue::WakerRegistration;
use tenure_core::{DenyReason, Event, Failure, Input, LossReason, RequestKind, Token, Wait};

use crate::{
    Error, clock,
    diagnostics::emit,
    machine::{Kind, Machine, Next, Request},
    outcome::loss_text,
    waiters::Waiters,
};

/// The state that a lock's handles share with the runner.
pub(crate) struct Slot<'a, M: ?Sized = dyn Machine> {
    pub(crate) name: &'a str,
    state: RefCell<State<M>>,
}

pub(crate) struct State<M: ?Sized = dyn Machine> {
    pub(crate) status: Status,
    /// Whether the last acquire has ended, including its release.
    pub(crate) is_closed: bool,
    /// The highest token seen before, if the current grant's token is not above it.
    pub(crate) went_back: Option<Token>,
    pub(crate) last_error: Option<Error>,
    waiters: Waiters,
    runner: WakerRegistration,
    pub(crate) machine: M,
}

/// The machine's last event about the current acquire.
#[derive(Clone, Copy)]
pub(crate) enum Status {
    Waiting,
    Acquired(Token),
    Stopping,
    Lost(LossReason),
    Released { confirmed: bool, found_gone: bool },
    Denied(DenyReason),
}

impl<'a, M> Slot<'a, M> {
    pub(crate) fn new(name: &'a str, machine: M) -> Self {
        let state = State {
            status: Status::Waiting,
            is_closed: true,
            went_back: None,
            last_error: None,
            waiters: Waiters::default(),
            runner: WakerRegistration::new(),
            machine,
        };
        Self { name, state: RefCell::new(state) }
    }
}

impl<M: ?Sized> Slot<'_, M> {
    pub(crate) fn state(&self) -> Ref<'_, State<M>> {
        self.state.borrow()
    }

    /// Returns the state for a change, and wakes the runner and all waiters.
    pub(crate) fn change(&self) -> RefMut<'_, State<M>> {
        let mut state = self.state.borrow_mut();
        state.runner.wake();
        state.waiters.wake();
        state
    }
}

/// The methods that locks, guards and observers use.
impl Slot<'_> {
    /// Starts to acquire, once the previous acquire has ended.
    pub(crate) async fn acquire(&self, entropy: [u8; 16], wait: Wait) {
        self.until(|state| state.is_closed.then_some(())).await;

        let mut state = self.change();
        state.status = Status::Waiting;
        state.is_closed = false;
        state.went_back = None;
        state.machine.handle(Input::Acquire { entropy, wait });
    }

    pub(crate) fn release(&self) {
        self.change().machine.handle(Input::Release);
    }

    /// Waits until `check` returns `Some`, and returns that value.
    pub(crate) fn until<T>(&self, check: impl Fn(&State) -> Option<T>) -> impl Future<Output = T> {
        poll_fn(move |cx| self.poll_until(cx, &check))
    }

    /// Advances the machine, and returns `Ready` if `check` returns `Some`.
    pub(crate) fn poll_until<T>(
        &self,
        cx: &mut Context<'_>,
        check: impl Fn(&State) -> Option<T>,
    ) -> Poll<T> {
        // The runner may have been dropped, so a waiter advances the machine and has its own alarm.
        self.state.borrow_mut().advance(self.name, cx, false);
        if let Some(found) = check(&self.state()) {
            return Poll::Ready(found);
        }
        self.state.borrow_mut().waiters.register(cx);
        Poll::Pending
    }
}

/// The methods that the runner uses.
impl Slot<'_> {
    /// Advances the machine, and takes its next request if the runner `can_send` it.
    pub(crate) fn poll(&self, cx: &mut Context<'_>, can_send: bool) -> Option<Request> {
        let mut state = self.state.borrow_mut();
        state.runner.register(cx.waker());
        state.advance(self.name, cx, can_send)
    }

    /// See [`Machine::read`].
    pub(crate) fn read(&self, request: &Request, text: &[u8], is_whole: bool) -> bool {
        let mut state = self.change();
        // The release that follows a failure must not hide its cause.
        if !matches!(request.kind, Kind::Lease(RequestKind::Release { .. }) | Kind::ReadLeader) {
            state.last_error = None;
        }
        state.machine.read(request, text, is_whole)
    }

    /// Records the error of a failed request, and passes the failure to the machine.
    pub(crate) fn fail(&self, request: &Request, failure: Failure, error: Error) {
        let mut state = self.change();
        state.last_error = match request.kind {
            Kind::ReadLeader => state.last_error,
            Kind::Lease(RequestKind::Release { .. }) => state.last_error.or(Some(error)),
            Kind::Lease(_) | Kind::Publish(_) => Some(error),
        };
        state.machine.fail(request, failure, error);
    }
}

impl State {
    /// Applies the time and the events. Returns a request, or else sets the task's alarm.
    fn advance(&mut self, name: &str, cx: &mut Context<'_>, can_send: bool) -> Option<Request> {
        self.machine.handle(Input::Tick);
        let due = loop {
            if !can_send && let Some(due) = self.machine.postponed() {
                break due;
            }
            match self.machine.poll() {
                Next::Request(request) => return Some(request),
                Next::Event(event) => self.record(name, event),
                Next::Wait(due) => break due,
            }
        };
        clock::wake_at(cx, due);
        None
    }

    /// Returns why the lease is not held. The clock may show a loss before the machine reports it.
    pub(crate) fn loss(&self) -> Option<LossReason> {
        if let Status::Lost(reason) = self.status {
            return Some(reason);
        }
        self.machine.held().is_none().then_some(LossReason::Expired)
    }

    /// Updates the status after an event, and wakes the waiters.
    fn record(&mut self, name: &str, event: Event) {
        let log_loss = |reason| emit!(warn, "lock {}: lost: {}", name, loss_text(reason));
        match event {
            Event::Acquired { token, .. } => self.status = Status::Acquired(token),
            Event::Stopping { .. } => self.status = Status::Stopping,
            Event::Lost { reason } => {
                log_loss(reason);
                self.status = Status::Lost(reason);
            }
            Event::Released { confirmed } => {
                let found_gone = self.machine.release_found_gone();
                if found_gone {
                    log_loss(LossReason::Gone);
                }
                self.status = Status::Released { confirmed, found_gone };
            }
            Event::Denied { reason } => self.status = Status::Denied(reason),
            Event::TokenWentBack { seen, .. } => self.went_back = Some(seen),
            Event::Closed => self.is_closed = true,
            Event::AtRisk | Event::Recovered { .. } | _ => {}
        }
        self.waiters.wake();
    }
}
