use core::{
    cell::RefCell,
    future::poll_fn,
    task::{Context, Poll},
};

use embassy_sync::waitqueue::WakerRegistration;
use tenure_core::{
    DenyReason, Event, Failure, Held, Input, Instant, Lease, LeaseConfig, LossReason, OpId, Output,
    RequestKind, Token, Wait,
};

use crate::clock;

/// One lock: its machine, what that has told, and who wants to know.
pub(crate) struct Slot<'a> {
    pub(crate) name: &'a str,
    state: RefCell<State>,
}

pub(crate) struct State {
    lease: Lease,
    pub(crate) told: Told,
    /// Nothing is owed to the store any more.
    closed: bool,
    /// The highest token seen, if a grant was not above it.
    pub(crate) went_back: Option<Token>,
    holder: WakerRegistration,
    runner: WakerRegistration,
}

/// The last that the machine has told of how the lease stands.
#[derive(Clone, Copy)]
pub(crate) enum Told {
    Nothing,
    Acquired(Token),
    Stopping,
    Lost(LossReason),
    Released { confirmed: bool, found_gone: bool },
    Denied(DenyReason),
}

/// What a machine wants next.
pub(crate) enum Want {
    Request(Request),
    Wait(Option<Instant>),
}

#[derive(Clone, Copy)]
pub(crate) struct Request {
    pub(crate) op: OpId,
    pub(crate) kind: RequestKind,
    pub(crate) respond_by: Instant,
}

impl Request {
    pub(crate) const fn failed(&self, failure: Failure) -> Input {
        Input::Failed { op: self.op, failure }
    }

    /// Earlier than `respond_by`, from when on the machine takes the request for sent.
    pub(crate) fn connect_by(&self) -> Instant {
        let respond_by = self.respond_by.as_micros();
        let left = respond_by.saturating_sub(clock::now().as_micros());
        Instant::from_micros(respond_by - left / 8)
    }
}

impl<'a> Slot<'a> {
    pub(crate) fn new(name: &'a str, config: LeaseConfig, instance: u32) -> Self {
        let state = State {
            lease: Lease::new(config, instance),
            told: Told::Nothing,
            closed: true,
            went_back: None,
            holder: WakerRegistration::new(),
            runner: WakerRegistration::new(),
        };
        Self { name, state: RefCell::new(state) }
    }

    /// Begins to acquire, once nothing is owed of the last time.
    pub(crate) async fn acquire(&self, entropy: [u8; 16], wait: Wait) {
        self.until(|state| state.closed.then_some(())).await;
        let mut state = self.state.borrow_mut();
        (state.told, state.closed, state.went_back) = (Told::Nothing, false, None);
        drop(state);
        self.handle(Input::Acquire { entropy, wait });
    }

    pub(crate) fn handle(&self, input: Input) {
        let state = &mut *self.state.borrow_mut();
        state.lease.handle(clock::now(), input);
        state.runner.wake();
    }

    /// For the holder: waits until `check` finds something.
    pub(crate) async fn until<T>(&self, check: impl Fn(&State) -> Option<T>) -> T {
        poll_fn(|cx| self.poll_until(cx, &check)).await
    }

    pub(crate) fn poll_until<T>(
        &self,
        cx: &mut Context<'_>,
        check: impl Fn(&State) -> Option<T>,
    ) -> Poll<T> {
        let state = &mut *self.state.borrow_mut();
        // The runner may have been dropped, so the holder advances the machine and has its own alarm.
        let want = state.advance(false);
        if let Some(found) = check(state) {
            return Poll::Ready(found);
        }
        state.holder.register(cx.waker());
        if let Want::Wait(Some(due)) = want {
            clock::wake_at(cx, due);
        }
        Poll::Pending
    }

    pub(crate) fn read<T>(&self, read: impl Fn(&State) -> T) -> T {
        read(&self.state.borrow())
    }

    /// For the runner: tells the holder what there is to tell, and says what the machine wants. While the
    /// line is busy that is no request.
    pub(crate) fn poll(&self, cx: &Context<'_>, line_is_free: bool) -> Want {
        let state = &mut *self.state.borrow_mut();
        state.runner.register(cx.waker());
        state.advance(line_is_free)
    }
}

impl State {
    /// Applies the time and the events, and takes the next request only if the line is free.
    fn advance(&mut self, line_is_free: bool) -> Want {
        self.lease.handle(clock::now(), Input::Tick);
        loop {
            // A request that was polled counts as sent. So a copy is asked first.
            let mut ahead = self.lease.clone();
            match ahead.poll() {
                Output::Request { .. } if !line_is_free => loop {
                    if let Output::Wait(due) = ahead.poll() {
                        return Want::Wait(due);
                    }
                },
                Output::Request { op, kind, respond_by } => {
                    self.lease = ahead;
                    return Want::Request(Request { op, kind, respond_by });
                }
                Output::Event { event, .. } => {
                    self.lease = ahead;
                    self.tell(event);
                }
                Output::Wait(due) => {
                    self.lease = ahead;
                    return Want::Wait(due);
                }
            }
        }
    }

    pub(crate) fn held(&self) -> Option<Held> {
        self.lease.held(clock::now())
    }

    /// Why the lease is not held. The clock may know before the machine was told the time.
    pub(crate) fn loss(&self) -> Option<LossReason> {
        if let Told::Lost(reason) = self.told {
            return Some(reason);
        }
        self.held().is_none().then_some(LossReason::Expired)
    }

    fn tell(&mut self, event: Event) {
        match event {
            Event::Acquired { token, .. } => self.told = Told::Acquired(token),
            Event::Stopping { .. } => self.told = Told::Stopping,
            Event::Lost { reason } => self.told = Told::Lost(reason),
            Event::Released { confirmed } => {
                let found_gone = self.lease.release_found_gone();
                self.told = Told::Released { confirmed, found_gone };
            }
            Event::Denied { reason } => self.told = Told::Denied(reason),
            Event::TokenWentBack { seen, .. } => self.went_back = Some(seen),
            Event::Closed => self.closed = true,
            Event::AtRisk | Event::Recovered { .. } | _ => {}
        }
        self.holder.wake();
    }
}
