use std::{
    fmt,
    future::poll_fn,
    mem,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use futures_core::Stream;
use tenure_core::{Election, ElectionInput, ElectionOutput, Input, OpId, Output, Token};
use tenure_store::{LeaderRecord, StoreError};
use tokio::{
    runtime::Handle,
    time::{Sleep, sleep, timeout},
};

use crate::{
    context::LockContext,
    machine::next_instance,
    process::{fork::Generation, thread},
    sleep::capped,
    store_call,
};

/// A leader, as other clients see it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Leader {
    /// The fencing token of this leadership. Send it with every request to the leader, which can
    /// compare it with its own to detect that the leadership has changed.
    pub token: Token,
    /// The value that the leader published.
    pub value: Vec<u8>,
}

/// A [`Stream`] of an election's leaders, created by
/// [`Election::observe`](crate::Election::observe).
///
/// It yields each new leader and each new value, and `None` when no leader is known. The stream
/// ends only when its store is [closed](crate::Client::close).
///
/// It reads the store about once a second, and only while it is polled. An item may be out of date
/// by the time the caller acts on it; see [`Leader::token`].
pub struct Observer {
    machine: Election,
    context: Arc<LockContext>,
    waits: Waits,
    /// The value of the last leader that was seen.
    value: Vec<u8>,
}

/// The read and the timer that an observer is waiting for. A forked child replaces those of its
/// parent.
struct Waits {
    read: Option<(OpId, Read)>,
    sleep: Option<Pin<Box<Sleep>>>,
    generation: Generation,
}

type Read = Pin<Box<dyn Future<Output = Result<Option<LeaderRecord>, StoreError>> + Send>>;

impl Observer {
    pub(crate) fn new(context: &Arc<LockContext>) -> Self {
        let mut machine = Election::new(context.config, next_instance());
        machine.handle(context.now(), ElectionInput::Observe);
        Self { machine, context: Arc::clone(context), waits: Waits::new(), value: Vec::new() }
    }

    /// Waits for a new leader or a new value. Returns `None` when no leader is known, and about
    /// once a second if the store is closed.
    ///
    /// This method is cancel-safe.
    pub async fn changed(&mut self) -> Option<Leader> {
        poll_fn(|cx| self.poll_changed(cx)).await
    }

    fn poll_changed(&mut self, cx: &mut Context<'_>) -> Poll<Option<Leader>> {
        if self.waits.generation.is_inherited() {
            self.waits = Waits::new();
        }

        // The caller's executor may have no timers.
        let runtime = if self.context.background { thread::runtime().ok() } else { None };
        let _timers = runtime.map(Handle::enter);

        loop {
            let now = self.context.now();
            self.machine.handle(now, Input::Tick.into());
            let due = loop {
                match self.machine.poll() {
                    ElectionOutput::LeaderChanged(leader) => {
                        let token = leader.map(|leader| leader.token);
                        let leader = token.map(|token| Leader { token, value: self.value.clone() });
                        return Poll::Ready(leader);
                    }
                    ElectionOutput::Look { op, respond_by } => {
                        self.waits.read = Some((op, self.read(respond_by.saturating_since(now))));
                    }
                    ElectionOutput::Lease(Output::Wait(due)) => break due,
                    // An observer neither campaigns nor leads.
                    ElectionOutput::Lease(_) | ElectionOutput::Proclaim { .. } => {}
                }
            };

            let received = self.receive(cx);
            if received && self.context.store.is_closed() {
                return Poll::Ready(None);
            }
            if !received {
                let wait = due.map_or(Duration::MAX, |due| due.saturating_since(now));
                let timer = self.waits.sleep.insert(Box::pin(sleep(capped(wait, None))));
                ready!(timer.as_mut().poll(cx));
            }
        }
    }

    fn read(&self, time_left: Duration) -> Read {
        let context = Arc::clone(&self.context);
        Box::pin(async move {
            let Some(leaders) = context.store.leaders() else { return Ok(None) };
            let result = timeout(time_left, leaders.look(&context.name)).await;
            result.unwrap_or_else(|_| Err(store_call::timed_out()))
        })
    }

    /// Passes the store's response to the machine, and returns whether there was one.
    fn receive(&mut self, cx: &mut Context<'_>) -> bool {
        let Some((op, read)) = &mut self.waits.read else { return false };
        let op = *op;
        let Poll::Ready(result) = read.as_mut().poll(cx) else { return false };
        self.waits.read = None;

        let input = match result {
            Ok(Some(LeaderRecord { leader, remaining, value })) => {
                self.value = value;
                ElectionInput::Seen { op, leader: Some(leader), remaining }
            }
            Ok(None) => ElectionInput::Seen { op, leader: None, remaining: None },
            Err(error) => {
                tracing::debug!(lock = %self.context.name, %error, "cannot read the leader");
                Input::Failed { op, failure: error.failure() }.into()
            }
        };
        self.machine.handle(self.context.now(), input);
        true
    }
}

impl Stream for Observer {
    type Item = Option<Leader>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let leader = ready!(self.poll_changed(cx));
        if self.context.store.is_closed() { Poll::Ready(None) } else { Poll::Ready(Some(leader)) }
    }
}

impl fmt::Debug for Observer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Observer").field("lock", &self.context.name).finish_non_exhaustive()
    }
}

impl Waits {
    fn new() -> Self {
        Self { read: None, sleep: None, generation: Generation::current() }
    }
}

impl Drop for Waits {
    fn drop(&mut self) {
        if self.generation.is_inherited() {
            mem::forget(self.read.take());
            mem::forget(self.sleep.take());
        }
    }
}
